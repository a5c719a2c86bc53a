import Coordination
import Images
import Models
import Studies
import TrialResults

/// The test of an experiment's models on an external test set, divided into chunks of whole patients.
///
/// The chunks do not depend on the machines that classify them, and so neither do the results.
package struct ExternalTestJob: Sendable {
  /// Classifies all chunks. Returns the predictions by experiment, chunk and model.
  package typealias Executor = ([ExternalTestJob]) throws -> [[[ChunkPredictions]]]

  /// A chunk is closed once it has this many images. Classifying them takes about a minute with a large frozen
  /// network, which bounds the work that is lost if a worker dies.
  private static let fullChunkSize = 200

  /// Small test sets are divided into about this many chunks, so that many workers can share them.
  private static let targetChunkCount = 40

  /// One experiment, or those of all its labels, whose models share the images and their frozen layers.
  let experiments: [Experiment]

  package let testSet: ExternalImages

  let models: [TrainedModel]

  /// The trials that have trained `models`, in the same order.
  let records: [TrialRecord]

  /// The indices of the images of each chunk.
  let chunks: [[Int]]

  init(_ experiments: [Experiment], testSet: ExternalImages, models: [TrainedModel], records: [TrialRecord]) {
    precondition(!records.isEmpty && models.count == records.count)
    self.models = models
    self.experiments = experiments
    self.testSet = testSet
    self.records = records
    let images = testSet.images
    // A chunk's result gets a quarter of the maximum payload, as headroom for a last patient with many images.
    let bytesPerImage = records.count * ChunkPredictions.maxBytesPerImage(classCount: images.format.classes.count)
    let batchesPerChunk = max(1, images.count / Self.targetChunkCount / ImageBatch.size)
    let fullSize = images.format.limited(Self.fullChunkSize)
    let size = min(batchesPerChunk * ImageBatch.size, fullSize, MessageLimits.payloadSize / 4 / bytesPerImage)
    var chunks: [[Int]] = []
    for patient in images.imagesByPatient {
      if let last = chunks.indices.last, chunks[last].count < size {
        chunks[last] += patient
      } else {
        chunks.append(patient)
      }
    }
    self.chunks = chunks
  }

  func images(ofChunk index: Int) -> ImageDataset {
    testSet.images.subset(chunks[index])
  }

  /// Classifies the chunks in this process.
  /// - Returns: the predictions by chunk and model.
  package func predictions(progress: (String) throws -> Void) throws -> [[ChunkPredictions]] {
    var finishedCount = 0
    return try chunks.indices.map { index in
      defer { finishedCount += chunks[index].count }
      return try ChunkPredictions.predict(with: models, for: images(ofChunk: index)) {
        try progress("Classifying images: \(finishedCount + $0) of \(testSet.images.count)")
      }
    }
  }
}
