import Kernels
import Models
import Statistics
import TrialResults

/// A model's decisions on the validation images. They are calibrated, like those on test images. The rule is usually
/// fitted to these images, which makes the accuracy a little optimistic if they are few.
struct Validation {
  let rule: DecisionRule
  let decisions: [Decision]
  let accuracy: Double

  /// The mean accuracy over the classes; `nil` if it equals `accuracy`.
  let balancedAccuracy: Double?

  init(of heldOut: LabeledLogits, by rule: DecisionRule) {
    self.rule = rule
    decisions = heldOut.logits.map { rule($0) }
    let isCorrect = zip(decisions, heldOut.classes).map { $0.classIndex == $1 }
    accuracy = Double(isCorrect.count { $0 }) / Double(isCorrect.count)
    let balanced = TrialResults.balancedAccuracy(isCorrect, classes: heldOut.classes)
    balancedAccuracy = balanced == accuracy ? nil : balanced
  }
}

/// Measures the accuracy on validation images with misleading regions, by which epochs and models may be chosen.
struct RobustValidation {
  let images: TrialImages
  let features: StoredFeatures
  let shared: SharedEvaluation?
  let seed: UInt64

  /// Returns `nil` if the images have no such regions.
  func accuracy(of branches: [Branch], after validation: Validation) throws -> Double? {
    guard images.validation.hasMask.contains(true) else { return nil }
    var model = TrainedModel(branches: branches)
    model.rule = validation.rule
    let test = try RobustnessTest(
      EditedImageClassifier(models: [model], isCancelled: features.progress.isCancelled, shared: shared),
      on: features.batches(.validation, of: images.sets), decisions: validation.decisions, seed: seed)
    return try checkingDevice { try test?.withMisleadingRegions().accuracy }
  }
}
