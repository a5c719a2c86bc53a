import Images
import Models
import Studies
import TrialResults

/// A model's predictions for a chunk of an external test set.
package struct ChunkPredictions: Codable, Sendable {
  let logits: ClassLogits?
  let patientDecisions: PatientDecisions?

  /// How far each image is out-of-distribution; empty if the model cannot tell.
  let oodLevels: [OODLevel]

  /// The overlaps of predicted regions and masks, one per image; empty unless the model predicts regions.
  let regionOverlaps: [RegionOverlap]

  /// Runs models on the images of some patients, with each frozen layer once per image.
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

  /// The largest size in a result, in bytes per image.
  static func maxSize(classCount: Int) -> Int {
    12 * classCount + 62
  }

  /// Whether a model can have predicted this for some images. One that has diverged predicts NaN.
  func isPossible(for images: ImageDataset) -> Bool {
    func fits(_ all: ClassLogits?) -> Bool {
      all?.imageCount == images.count && all?.classCount == images.format.classes.count
    }

    let fractions: [Double] = regionOverlaps.flatMap { [$0.dice ?? 0, $0.missingFraction] }
    let hasPatients = fits(patientDecisions?.logits) && patientDecisions?.isValid == true
    return fits(logits) && (images.hasPatients ? hasPatients : patientDecisions == nil)
      && [regionOverlaps.count, oodLevels.count].allSatisfy([0, images.count].contains)
      && fractions.allSatisfy { (0...1).contains($0) }
  }
}

extension ChunkPredictions {
  /// Joins the predictions of a model for all chunks, in the order of the images.
  /// - Parameter chunks: the indices of the images of each of `parts`.
  init(joining parts: [ChunkPredictions], of chunks: [[Int]]) {
    let places = chunks.enumerated()
      .flatMap { part, images in images.enumerated().map { (image: $1, part: part, row: $0) } }
      .sorted { $0.image < $1.image }
    logits = parts.first?.logits.map { first in
      ClassLogits(places.flatMap { parts[$0.part].logits?[$0.row] ?? [] }, classCount: first.classCount)
    }
    let decisions = parts.map { $0.patientDecisions?.all ?? [] }
    patientDecisions = PatientDecisions(places.compactMap { decisions[$0.part].dropFirst($0.row).first })
    let hasOODLevels = parts.allSatisfy { !$0.oodLevels.isEmpty }
    oodLevels = hasOODLevels ? places.map { parts[$0.part].oodLevels[$0.row] } : []
    let hasRegions = parts.allSatisfy { !$0.regionOverlaps.isEmpty }
    regionOverlaps = hasRegions ? places.map { parts[$0.part].regionOverlaps[$0.row] } : []
  }

  /// The overlap of predicted regions and masks over all images; `nil` unless the model predicts regions.
  var regionOverlap: RegionOverlap? {
    guard !regionOverlaps.isEmpty else { return nil }
    let coefficients = regionOverlaps.compactMap(\.dice)
    return RegionOverlap(
      dice: coefficients.isEmpty ? nil : coefficients.reduce(0, +) / Double(coefficients.count),
      missingFraction: regionOverlaps.map(\.missingFraction).reduce(0, +) / Double(regionOverlaps.count))
  }
}
