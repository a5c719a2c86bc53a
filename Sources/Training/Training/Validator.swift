import Images
import Kernels
import Models
import Statistics
import Studies
import TrialResults

/// Measures the accuracies and the `ValidationScore` of a model on the validation images.
struct Validator {
  let trial: Trial
  let images: TrialImages
  let features: StoredFeatures
  let shared: SharedEvaluation?
  let donors: RobustnessTest.Donors

  /// Whether the robust accuracy is measured, which takes long.
  var measuresRobustness: Bool

  /// Returns an epoch with the results of a model.
  /// - Parameters:
  ///   - heldOut: the model's logits for the validation images.
  ///   - rule: the rule for the accuracies, as on test images. The score leaves out its threshold, which is usually
  ///     fitted to these images, and so makes a model look better than it is.
  func validating(_ epoch: EpochResult, of branches: [Branch], _ heldOut: LabeledLogits, by rule: DecisionRule) throws
    -> EpochResult
  {
    var epoch = epoch
    let classes = heldOut.classes
    let areCorrect = zip(heldOut.logits, classes).map { rule($0).classIndex == $1 }
    let balanced = balancedAccuracy(areCorrect, classes: classes)
    epoch.validationAccuracy = Double(areCorrect.count { $0 }) / Double(areCorrect.count)
    epoch.balancedAccuracy = balanced == epoch.validationAccuracy ? nil : balanced

    var model = TrainedModel(branches: branches)
    model.rule = rule.withPrevalences(of: classes)
    let decisions = heldOut.logits.map { model.rule($0) }
    epoch.robustAccuracy = try robustAccuracy(of: model, decisions: decisions)
    epoch.score = ValidationScore(
      areCorrect: zip(decisions, classes).map { $0.classIndex == $1 }, logits: heldOut.logits, classes: classes,
      patients: images.validation.imagesByPatient, subgroups: images.validation.scoredSubgroups,
      robustAccuracy: trial.experiment.scoresRobustness ? epoch.robustAccuracy : nil)
    return epoch
  }

  private func robustAccuracy(of model: TrainedModel, decisions: [Decision]) throws -> Double? {
    guard measuresRobustness, images.validation.hasMask.contains(true) else { return nil }
    let test = try RobustnessTest(
      EditedImageClassifier(models: [model], isCancelled: features.progress.isCancelled, shared: shared),
      on: features.batches(.validation, of: images.sets), decisions: decisions, donors: donors, seed: trial.imageSeed)
    return try checkingDevice { try test?.withMisleadingRegions().accuracy }
  }
}
