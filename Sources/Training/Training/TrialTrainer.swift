import Autodiff
import Files
import Foundation
import Images
import Kernels
import Networks
import Statistics
import Studies

/// Trains and tests the model of one trial, resuming from its latest checkpoint.
package struct TrialTrainer {
  /// Thrown after the latest state was saved in a checkpoint.
  package struct Cancelled: Error {
    package init() {}
  }

  private let trial: Trial
  private let images: TrialImages
  private let weights: PretrainedWeights?
  private let directory: URL

  /// The directory for the trained weights and the example heatmaps.
  package var artifactDirectory: URL

  package var featureCache = FeatureCache(directory: nil)

  /// Receives the completed fraction, and a phrase such as `epoch 2/4, loss 0.312`.
  package var reportProgress: (Double, String) -> Void = { _, _ in }

  package var isCancelled: () -> Bool = { false }

  /// Receives the file name of each new checkpoint, and of those that existed before.
  package var didSaveCheckpoint: (String) throws -> Void = { _ in }

  package var warn: (String) -> Void = { _ in }
  package var checkpointInterval: Duration = .seconds(30)

  package init(trial: Trial, images: TrialImages, pretrained weights: PretrainedWeights? = nil, directory: URL) {
    self.trial = trial
    self.images = images
    self.weights = weights
    self.directory = directory
    artifactDirectory = directory
  }

  /// Throws `Cancelled`, `FileError`, and the errors of `didSaveCheckpoint` and of the device.
  package func run() throws -> TrialResult {
    let features = StoredFeatures(
      of: images.sets, cache: featureCache, isShared: trial.arm.isPretrained, isCancelled: isCancelled
    ) { [isCancelled, reportProgress] text in
      if isCancelled() { throw Cancelled() }
      if let text { reportProgress(0, text) }
    }
    var runs = try trial.branches.enumerated().map { try makeRun($1, features, isResumable: $0 == 0) }
    var result: TrialResult
    do {
      for index in runs.indices {
        try runs[index].train()
      }
      let start = ContinuousClock.now
      let trainingSeconds = runs.trainingSeconds
      try validateLastEpoch(of: &runs, features)
      var model = try ModelFitting(trial: trial, images: images, features: features).model(from: &runs)
      model.noveltyDetector = try NoveltyFitting(
        trial: trial, images: images, features: features, isCancelled: isCancelled
      ).detector(for: model)
      result = try test(model, features)
      result.testedEpoch = trial.arm.keptEpoch(of: runs[0].state.epochs).map { $0 + 1 }
      let refitSeconds = runs.trainingSeconds - trainingSeconds
      runs[0].state.evaluationSeconds += max((ContinuousClock.now - start) / .seconds(1) - refitSeconds, 0)
    } catch let divergence as Divergence {
      result = TrialResult(divergence: divergence.reason, test: nil, testByClass: [:])
    }
    result.epochs = runs[0].state.epochs
    result.imageDigest = images.digest
    result.trainingSeconds = runs.trainingSeconds
    result.evaluationSeconds = runs.reduce(0) { $0 + $1.state.evaluationSeconds }
    result.featureSeconds = trial.featurePlan != .recomputed ? runs.reduce(0) { $0 + $1.state.featureSeconds } : nil
    return result
  }

  /// - Parameter isResumable: whether the branch has checkpoints. Further branches are heads, which take seconds.
  private func makeRun(_ branch: Trial, _ features: StoredFeatures, isResumable: Bool) throws -> TrainingRun {
    let preparation = try ModelPreparation(
      branch, images: images, pretrained: weights, featureCache: featureCache, features: features)
    var loop = TrainingLoop(
      trial: branch, images: preparation.trialImages, featureCache: featureCache, isCancelled: isCancelled)
    loop.reportProgress = reportProgress
    loop.checkpointInterval = checkpointInterval
    loop.robustAccuracy = { try robustAccuracy(of: TrainedModel(branches: [preparation.branch(with: $0)]), features) }
    if isResumable { loop.save = { try didSaveCheckpoint(try Checkpoints(directory: directory).save($0, of: branch)) } }
    let state = isResumable ? try latestState(of: branch, preparation.weights) : nil
    return TrainingRun(
      preparation: preparation, loop: loop, state: state ?? TrainingState(of: branch, pretrained: preparation.weights),
      reportWarning: warn)
  }

  private func latestState(of branch: Trial, _ weights: PretrainedWeights?) throws -> TrainingState? {
    let checkpoints = Checkpoints(directory: directory)
    let state = try checkpoints.load(branch, pretrained: weights, warn: warn)
    // The previous attempt may have ended before it could report its latest checkpoint.
    for checkpoint in checkpoints.all.reversed() {
      try didSaveCheckpoint(checkpoint.url.lastPathComponent)
    }
    return state
  }

  /// Completes the results of the last epoch with what concerns the model as a whole: its robust accuracy, and the
  /// accuracy of several branches together. If epochs are compared, each has its robust accuracy already.
  private func validateLastEpoch(of runs: inout [TrainingRun], _ features: StoredFeatures) throws {
    guard !trial.arm.comparesEpochs, let last = runs[0].state.epochs.indices.last else { return }
    let model = TrainedModel(branches: runs.map(\.branch))
    if comparesModelsByRobustness {
      runs[0].state.epochs[last].robustAccuracy = try robustAccuracy(of: model, features)
    }
    guard runs.count > 1 else { return }
    let classes = images.validation.classIndices
    let decisions = try Predictions.all(of: [model], for: features.batches(.validation, of: images.sets))[0].images
    let isCorrect = zip(decisions, classes).map { $0.classIndex == $1 }
    runs[0].state.epochs[last].validationAccuracy = Double(isCorrect.count { $0 }) / Double(classes.count)
    runs[0].state.epochs[last].balancedAccuracy = balancedAccuracy(isCorrect, classes: classes)
  }

  /// Whether configurations are chosen by their robust accuracy, which takes long to measure.
  private var comparesModelsByRobustness: Bool {
    // These must not depend on `evaluation`, which is no part of a trial's identity.
    if trial.experiment.minSelectionAccuracy != nil || trial.arm.learningRate.isChosenBySearch { return true }
    return !trial.experiment.evaluation.skipsRobustness && RelatedObjects.unreliability(in: images.sets) == nil
  }

  /// Returns the accuracy on validation images with misleading regions; `nil` if they have no such regions.
  private func robustAccuracy(of model: TrainedModel, _ features: StoredFeatures) throws -> Double? {
    guard images.validation.hasMask.contains(true) else { return nil }
    let decisions = try Predictions.all(of: [model], for: features.batches(.validation, of: images.sets))[0].images
    let test = RobustnessTest(
      model, on: images.validation, decisions: decisions, seed: trial.imageSeed, isCancelled: isCancelled)
    return try test?.withMisleadingRegions().accuracy
  }

  /// Tests the model, and saves it and its example heatmaps.
  private func test(_ model: TrainedModel, _ features: StoredFeatures) throws -> TrialResult {
    let tester = Tester(
      model, classificationLoss: trial.arm.classificationLoss.loss(), evaluation: trial.experiment.evaluation,
      isCancelled: isCancelled)
    let test = features.batches(.test, of: images.sets)
    var result = try tester.run(test, validation: features.batches(.validation, of: images.sets), seed: trial.imageSeed)
    if result.robustness?.robustAccuracy != nil, let reason = RelatedObjects.unreliability(in: images.sets) {
      result.robustness?.limitToUpperBound(because: reason)
    }
    let examples = try tester.examples(of: result, test)
    // Errors of the device are checked first, since the results of a failed device would look like a divergence.
    try DefaultDevice.current?.throwPendingError()
    guard result.hasFiniteLosses else { throw Divergence(reason: "the loss on the test images is not finite") }
    let file = try trial.safetensors(of: model, pretrained: weights).encoded()
    result.modelDigest = blake2b(file)
    try DurableFile.write(file, to: artifactDirectory.appending(path: TrialResult.weightsFileName).path)
    try examples.write(to: artifactDirectory.appending(path: TrialExamples.fileName), format: images.test.format)
    return result
  }
}

extension [TrainingRun] {
  fileprivate var trainingSeconds: Double { reduce(0) { $0 + $1.state.trainingSeconds } }
}
