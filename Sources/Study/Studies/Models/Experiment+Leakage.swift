import Datasets
import Documents
import Images

extension Experiment {
  /// Returns a data leakage warning for each weights file that was trained on test or validation images of this
  /// experiment. `test` and `validation` each have one element per fold.
  /// - Throws: `WeightsError` if a weights file that records its training images is missing or has changed.
  package func leakageWarnings(test: [ImageDataset], validation: [ImageDataset]) throws -> [DatasetWarning] {
    return try alternatives.compactMap(\.weights).uniqued().compactMap { file -> DatasetWarning? in
      let trainingHashes = try file.privateImages() ?? file.trainingImages()

      func overlap(with folds: [ImageDataset], noun: String) -> String? {
        let count = folds.reduce(0) { $0 + trainingHashes.indices(in: $1).count }
        let ofPatients = folds.reduce(0) { $0 + trainingHashes.indices(ofPatientsIn: $1).count }
        let total = folds.reduce(0) { $0 + $1.count }
        guard count == 0 else { return "\(count) of the \(total.counted(noun))" }
        return ofPatients > 0 ? "patients with the names or IDs of \(ofPatients) of the \(total.counted(noun))" : nil
      }

      let users = arms.filter { $0.alternatives.contains { $0.weights == file } }
      let armNames = users.map { $0.baseName.isEmpty ? $0.name : $0.baseName }.uniqued()
      let owners = alternatives.allSatisfy({ $0.weights == file }) ? "" : " of \(armNames.list("and"))"
      let weights = "the initial weights \(file.title)\(owners)"
      let remedy = "on images that the weights have never seen, or start from other weights."
      if let images = overlap(with: test, noun: "test image") {
        return DatasetWarning(
          "The results may be far too good: \(weights) have learned from \(images).",
          details: "Models may have memorized these images. Test \(remedy)", canOverturnConclusion: true, topic: .leak)
      }
      guard let images = overlap(with: validation, noun: "validation image") else {
        guard trainingHashes.isIncomplete else { return nil }
        return DatasetWarning(
          "It is unknown whether \(weights) were trained on test images.",
          details: "To have that checked, put the .private file of their export beside them.",
          canOverturnConclusion: true)
      }
      return DatasetWarning(
        "Probabilities may be too confident: \(weights) have learned from \(images).",
        details: "These images are also used to choose thresholds, epochs and settings. Validate \(remedy)",
        canOverturnConclusion: true, topic: .leak)
    }
  }
}
