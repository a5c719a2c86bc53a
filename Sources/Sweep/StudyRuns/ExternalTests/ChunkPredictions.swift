import Images
import Models
import Studies
import TrialResults

/// A model's predictions for a chunk of an external test set or, once joined, for the whole set.
package struct ChunkPredictions: Codable, Sendable {
  let logits: ClassLogits?
  let patientDecisions: PatientDecisions?

  /// How far each image is out of distribution; empty if the model has no out-of-distribution detector.
  let oodLevels: [OODLevel]

  /// The overlap of predicted region and mask per image; empty unless the model has a localizer (segmentation head).
  let regionOverlaps: [RegionOverlap]

  /// Runs models on the images of a chunk. Models share the forward pass of a frozen backbone.
  /// - Parameter progress: receives the number of finished images. Its errors stop the work.
  /// - Returns: the predictions of each model.
  static func all(
    of models: [TrainedModel], for images: ImageDataset, progress: (Int) throws -> Void
  ) throws -> [ChunkPredictions] {
    var overlaps = models.map { _ in [RegionOverlap]() }
    var oodLevels = models.map { _ in [OODLevel]() }
    let all = try Predictions.all(of: models, for: BatchedImages(images)) { batch, range, _ in
      for (index, model) in models.enumerated() {
        oodLevels[index] += try model.oodLevels(in: batch)
        overlaps[index] += zip(try model.regions(in: batch) ?? [], range).map { region, image in
          RegionOverlap([region], of: images.subset([image]))
        }
      }
      try progress(range.upperBound)
    }
    return all.enumerated().map { index, predictions in
      ChunkPredictions(
        logits: ClassLogits(of: predictions.images), patientDecisions: PatientDecisions(predictions.patients),
        oodLevels: oodLevels[index], regionOverlaps: overlaps[index])
    }
  }

  /// Returns an upper bound of the bytes that one image adds to the JSON of a model's predictions.
  static func maxBytesPerImage(classCount: Int) -> Int {
    // Each class has a logit for the image and one for its patient, in Base64. The other fields have a fixed size.
    let bytesPerClass = 12
    let otherBytes = 62
    return bytesPerClass * classCount + otherBytes
  }

  /// Returns whether the shapes and ranges match `images`. Logits may be NaN, as those of a diverged model are.
  func isValid(for images: ImageDataset) -> Bool {
    func hasExpectedShape(_ logits: ClassLogits?) -> Bool {
      logits?.imageCount == images.count && logits?.classCount == images.format.classes.count
    }

    guard hasExpectedShape(logits), (patientDecisions != nil) == images.hasPatients else { return false }
    if let patientDecisions, !(hasExpectedShape(patientDecisions.logits) && patientDecisions.isValid) { return false }
    guard oodLevels.isEmpty || oodLevels.count == images.count else { return false }
    guard regionOverlaps.isEmpty || regionOverlaps.count == images.count else { return false }
    return regionOverlaps.flatMap { [$0.dice ?? 0, $0.missingFraction] }.allSatisfy((0...1).contains)
  }
}

extension ChunkPredictions {
  /// Joins the predictions of a model for all chunks, in the order of the images.
  /// - Parameter chunks: for each element of `parts`, the indices of its images in the test set.
  init(joining parts: [ChunkPredictions], of chunks: [[Int]]) {
    let locations = chunks.enumerated()
      .flatMap { part, images in images.enumerated().map { (image: $1, part: part, row: $0) } }
      .sorted { $0.image < $1.image }
    logits = parts.first?.logits.map { first in
      ClassLogits(locations.flatMap { parts[$0.part].logits?[$0.row] ?? [] }, classCount: first.classCount)
    }
    // Without patients, these arrays are empty, so `dropFirst(_:).first` serves as a checked subscript.
    let decisions = parts.map { $0.patientDecisions?.all ?? [] }
    patientDecisions = PatientDecisions(locations.compactMap { decisions[$0.part].dropFirst($0.row).first })
    let hasOODLevels = parts.allSatisfy { !$0.oodLevels.isEmpty }
    oodLevels = hasOODLevels ? locations.map { parts[$0.part].oodLevels[$0.row] } : []
    let hasRegions = parts.allSatisfy { !$0.regionOverlaps.isEmpty }
    regionOverlaps = hasRegions ? locations.map { parts[$0.part].regionOverlaps[$0.row] } : []
  }

  /// The overlap of predicted regions and masks over all images; `nil` unless the model has a localizer.
  var regionOverlap: RegionOverlap? {
    guard let missingFraction = regionOverlaps.map(\.missingFraction).mean else { return nil }
    return RegionOverlap(dice: regionOverlaps.compactMap(\.dice).mean, missingFraction: missingFraction)
  }
}
