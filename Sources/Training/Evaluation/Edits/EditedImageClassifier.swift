import Images
import Models
import Parallelism
import Statistics

/// Classifies images that an evaluation makes from validation or test images, such as by exchanging their regions.
package struct EditedImageClassifier {
  /// The models whose mean decides; in a trial, only one.
  let models: [TrainedModel]

  let isCancelled: () -> Bool

  /// What the model shares with the other heads on its frozen layers; `nil` if it runs all layers itself.
  var shared: (any SharedFeatures)?

  package init(
    models: [TrainedModel], isCancelled: @escaping () -> Bool = { false }, shared: (any SharedFeatures)? = nil
  ) {
    self.models = models
    self.isCancelled = isCancelled
    self.shared = shared
  }

  /// Returns the decisions by which unedited images are ranked as `RegionDonors`.
  func rankingDecisions(for batch: ImageBatch) throws -> [Decision] {
    try shared?.probeDecisions(for: batch) ?? Decision.means(of: models.map { try $0.decisions(for: batch) })
  }

  /// Returns the model's decision on each image after its edit.
  /// - Parameter edit: returns the edited image for a position below `count`, as a dataset of its own. Called on
  ///   several threads.
  /// - Throws: `CancellationError`.
  func decisions(count: Int, edit: @escaping (_ position: Int) -> ImageDataset) throws -> [Decision] {
    let networks = models.flatMap(\.networks).map(\.network)
    let batchSize = ImageBatch.size(for: networks)
    let sharedSize = ImageBatch.limited(ImageBatch.maxSize, pixels: networks[0].imageHeight * networks[0].imageWidth)
    // Shared features are computed for a chunk at a time, whose size is the same for all networks.
    let chunkSize = shared == nil ? batchSize : sharedSize
    var decisions: [Decision] = []
    try Prefetcher.forDefaultDevice.forEach(ImageBatch.ranges(count, size: chunkSize)) { chunk in
      chunk.map(edit)
    } body: { chunk, edited in
      let outputs = shared?.outputs(of: edited, position: (chunk.lowerBound, count))
      for range in ImageBatch.ranges(edited.count, size: batchSize) {
        if !decisions.isEmpty, isCancelled() { throw CancellationError() }
        let batch = ImageBatch(Array(edited[range]), stored: outputs?(range))
        decisions += Decision.means(of: try models.map { try $0.decisions(for: batch) }).map(\.finite)
      }
    }
    return decisions
  }
}

/// What all heads on the same frozen layers have in common, so that they are tested on the same edited images.
package protocol SharedFeatures {
  /// Returns the decisions of a plain linear probe on the frozen layers.
  func probeDecisions(for batch: ImageBatch) throws -> [Decision]

  /// Returns what gives the outputs of the frozen layers for a range of some edited images.
  /// - Parameter position: the number of edited images before these, and of all, for reports of the progress.
  func outputs(of edited: [ImageDataset], position: (first: Int, total: Int)) -> (Range<Int>) -> any StoredOutputs
}
