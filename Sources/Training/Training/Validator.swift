import Evaluation
import Images
import Kernels
import Mitigations
import Models
import Networks
import Statistics
import Studies
import TrialResults

/// Measures the accuracies and the `ValidationScore` of a model on the validation images.
struct Validator {
  let trial: Trial
  let images: TrialImages
  let features: StoredFeatures
  let shared: SharedEvaluation?
  let donors: RegionDonors

  /// Whether the robust accuracy is measured, which takes long.
  var measuresRobustness: Bool

  /// The swap test on the validation images; `nil` if the score leaves it out.
  var swapTest: SwapTest?

  init(of trial: Trial, images: TrialImages, pretrained weights: PretrainedWeights?, features: StoredFeatures) {
    self.trial = trial
    self.images = images
    self.features = features
    shared = SharedEvaluation(of: trial, sets: images.sets, pretrained: weights, stored: features)
    measuresRobustness = trial.experiment.comparesModelsByRobustness
    // A demo plants its shortcut.
    let checksRegions = measuresRobustness && trial.experiment.source.customDataset != nil
    donors = RegionDonors(
      features.batches(.training, of: images.sets), selection: checksRegions ? .init(for: images.training) : .typical)
  }

  /// Returns the result of a branch after an epoch, from its logits for the validation images.
  /// - Throws: `Divergence` if the loss is not finite.
  func result(of branch: Branch, logits: [[Float]], training: (loss: Double, accuracy: Double)) throws -> EpochResult {
    let network = branch.network.network
    let loss = Evaluator(network: network, classificationLoss: trial.settings.classificationLoss.loss())
      .score(Array(logits.joined()), of: images.validation).loss
    let heldOut = LabeledLogits(
      logits: logits, classes: images.validation.classIndices,
      offsets: trial.settings.mitigations.calibrationOffsets(of: images.validation))
    // Large finite weights may still overflow in the forward pass.
    guard loss.isFinite else { throw Divergence(reason: "the loss on the validation images is not finite") }
    return try result(
      of: [branch], heldOut, by: heldOut.rule ?? DecisionRule(classCount: network.classCount), validationLoss: loss,
      training: training)
  }

  /// Returns the result of an epoch: its losses, and the accuracies and the score of its model.
  /// - Parameters:
  ///   - heldOut: the model's logits for the validation images.
  ///   - rule: the rule for the accuracies, as on test images. The score leaves out its threshold, which is usually
  ///     fitted to these images, and so makes a model look better than it is.
  func result(
    of branches: [Branch], _ heldOut: LabeledLogits, by rule: DecisionRule, validationLoss: Double,
    training: (loss: Double, accuracy: Double)
  ) throws -> EpochResult {
    let classes = heldOut.classes
    let decided = Outcomes(heldOut.logits.map { rule($0) }, trueClasses: classes)
    let accuracy = decided.accuracy?.value ?? 0
    let balanced = decided.balancedAccuracy?.value

    var model = TrainedModel(branches: branches)
    model.rule = rule.withPrevalences(of: classes)
    var outcomes = Outcomes(heldOut.logits.map { model.rule($0) }, trueClasses: classes)
    if images.validation.format.hasGroupColumn {
      outcomes.groups = images.validation.groupNames
      if !images.validation.patientIndices.isEmpty { outcomes.patients = images.validation.patientIndices }
    }
    let robust = try robustAccuracy(of: model)
    let swapped = try checkingDevice { try swapTest?.accuracy(of: classifier(of: model)) }
    let misled = [trial.experiment.scoreIncludesRobustness ? robust : nil, swapped].compactMap(\.self).min()
    let score = ValidationScore(SelectionMetric(of: trial.experiment), of: outcomes, misledAccuracy: misled)
    return EpochResult(
      trainingLoss: training.loss, trainingAccuracy: training.accuracy, validationLoss: validationLoss,
      validationAccuracy: accuracy, balancedAccuracy: balanced == accuracy ? nil : balanced, robustAccuracy: robust,
      swapAccuracy: swapped, score: score)
  }

  private func classifier(of model: TrainedModel) -> EditedImageClassifier {
    EditedImageClassifier(models: [model], isCancelled: features.progress.isCancelled, shared: shared)
  }

  private func robustAccuracy(of model: TrainedModel) throws -> Double? {
    guard measuresRobustness, images.validation.hasMask.contains(true) else { return nil }
    let test = try RobustnessTest(classifier(of: model), on: images.validation, donors: donors, seed: trial.imageSeed)
    return try checkingDevice { try test?.accuracy() }
  }
}

extension TrainingSettings {
  /// Whether a decision depends on the whole score after each epoch.
  var validatesEachEpoch: Bool { comparesEpochs || firstPrunableEpoch != nil }
}
