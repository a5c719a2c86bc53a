import Images
import Models
import Statistics
import Studies
import TrialResults

/// A model's predictions for a chunk (a subset of the images) of an external test set. Each property has a row per
/// image, or none: it is then an empty array, or `nil` if its type cannot be empty.
package struct ChunkPredictions: Codable, Sendable {
  /// The calibrated logits; no rows only if there are no images.
  let logits: ClassLogits?

  /// The prediction for each image's patient; no rows unless there are patients, and the model classifies them.
  let patientDecisions: PatientDecisions?

  /// How far each image is out of distribution; no rows unless the model has an out-of-distribution detector.
  let oodLevels: [OODLevel]

  /// The overlap (Dice) of the predicted and the true mask; no rows unless the model has a segmentation head.
  let regionOverlaps: [RegionOverlap]

  /// Runs models on the images of a chunk. Models share the forward pass of a frozen backbone.
  /// - Parameter progress: receives the number of finished images. Its errors stop the work.
  /// - Returns: the predictions of each model.
  static func predict(
    with models: [TrainedModel], for images: ImageDataset, progress: (Int) throws -> Void
  ) throws -> [ChunkPredictions] {
    var overlaps = models.map { _ in [RegionOverlap]() }
    var oodLevels = models.map { _ in [OODLevel]() }
    let predictionsByModel = try Predictions.all(of: models, for: BatchedImages(images)) { batch, range, _ in
      for (index, model) in models.enumerated() {
        oodLevels[index] += try model.oodLevels(in: batch)
        overlaps[index] += zip(try model.regions(in: batch) ?? [], range).map { predictedMask, image in
          RegionOverlap([predictedMask], of: images.subset([image]))
        }
      }
      try progress(range.upperBound)
    }
    return predictionsByModel.enumerated().map { index, predictions in
      let patients = models[index].classifiesPatients(of: images.format) ? predictions.patients : []
      return ChunkPredictions(
        logits: ClassLogits(of: predictions.images), patientDecisions: PatientDecisions(patients),
        oodLevels: oodLevels[index], regionOverlaps: overlaps[index])
    }
  }

  /// Returns an upper bound of the bytes that one image adds to the JSON of a model's predictions.
  static func maxBytesPerImage(classCount: Int) -> Int {
    let logits = 6 * classCount  // A Float32 takes 5.3 bytes in Base64.
    let patientDecision = logits + 2  // It also has a one-byte index in Base64.
    let oodLevel = "2,".count
    let regionOverlap = #"{"dice":1.2345678901234567e-05,"missingFraction":1},"#.count
    let margin = 6
    return logits + patientDecision + oodLevel + regionOverlap + margin
  }

  /// Returns whether the shapes and ranges match `images`. Logits may be NaN, as those of a diverged model are.
  func isValid(for images: ImageDataset) -> Bool {
    func hasExpectedShape(_ logits: ClassLogits?) -> Bool {
      logits?.imageCount == images.count && logits?.classCount == images.format.classes.count
    }

    guard hasExpectedShape(logits), patientDecisions == nil || images.hasPatients else { return false }
    if let patientDecisions, !(hasExpectedShape(patientDecisions.logits) && patientDecisions.isValid) { return false }
    guard oodLevels.isEmpty || oodLevels.count == images.count else { return false }
    guard regionOverlaps.isEmpty || regionOverlaps.count == images.count else { return false }
    return regionOverlaps.flatMap { [$0.dice ?? 0, $0.missingFraction] }.allSatisfy((0...1).contains)
  }
}

extension ChunkPredictions {
  /// Joins a model's predictions for all chunks into those for the whole test set.
  /// - Parameter imageIndices: for each chunk, the indices of its images in the test set.
  init(joining chunks: [ChunkPredictions], imageIndices: [[Int]]) {
    /// Returns the rows of all chunks in the order of the test set; none unless every image has one.
    func joined<Row>(_ rows: (ChunkPredictions) -> [Row]) -> [Row] {
      let rowsByChunk = chunks.map(rows)
      guard rowsByChunk.map(\.count) == imageIndices.map(\.count) else { return [] }
      return zip(imageIndices.joined(), rowsByChunk.joined()).sorted { $0.0 < $1.0 }.map { _, row in row }
    }

    let logitRows = joined { $0.logits?.rows ?? [] }
    logits = logitRows.first.map { ClassLogits(Array(logitRows.joined()), classCount: $0.count) }
    patientDecisions = PatientDecisions(joined { $0.patientDecisions?.all ?? [] })
    oodLevels = joined(\.oodLevels)
    regionOverlaps = joined(\.regionOverlaps)
  }

  /// Returns the mean of `regionOverlaps` over some images; `nil` if there are none.
  func meanRegionOverlap(of images: [Int]) -> RegionOverlap? {
    let overlaps = regionOverlaps.isEmpty ? [] : images.map { regionOverlaps[$0] }
    guard let missingFraction = overlaps.map(\.missingFraction).mean else { return nil }
    return RegionOverlap(dice: overlaps.compactMap(\.dice).mean, missingFraction: missingFraction)
  }
}

extension ClassLogits {
  fileprivate var rows: [ArraySlice<Float>] { (0..<imageCount).map { self[$0] } }
}
