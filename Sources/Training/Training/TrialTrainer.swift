import Autodiff
import Foundation
import Images
import Kernels
import Networks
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

  /// For the trained weights and the example heatmaps.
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
    let preparation = try ModelPreparation(trial, images: images, pretrained: weights, featureCache: featureCache) {
      if isCancelled() { throw Cancelled() }
      if let text = $0 { reportProgress(0, text) }
    }
    var model = TrainingRun(
      loop: makeLoop(preparation), pretrained: preparation.weights, state: try latestState(preparation.weights),
      reportWarning: warn)
    var result: TrialResult
    do {
      try model.train()
      for mitigation in trial.arm.mitigations {
        try mitigation.implementation.didEndTraining(&model)
      }
      let patientClassifier = try model.trainPatientClassifier()
      result = try test(&model.state, model.loop, patientClassifier)
    } catch let divergence as Divergence {
      result = TrialResult(divergence: divergence.reason, test: nil, testByClass: [:])
    }
    result.epochs = model.state.epochs
    result.imageDigest = images.digest
    result.trainingSeconds = model.state.trainingSeconds
    result.evaluationSeconds = model.state.evaluationSeconds
    result.featureSeconds = trial.hasConstantFeatures ? model.state.featureSeconds : nil
    return result
  }

  private func makeLoop(_ preparation: ModelPreparation) -> TrainingLoop {
    var loop = TrainingLoop(
      trial: trial, images: preparation.trialImages, featureCache: featureCache, isCancelled: isCancelled)
    loop.firstPass = preparation.firstPass
    loop.reportProgress = reportProgress
    loop.checkpointInterval = checkpointInterval
    loop.save = { try didSaveCheckpoint(try Checkpoints(directory: directory).save($0, of: trial)) }
    return loop
  }

  private func latestState(_ weights: PretrainedWeights?) throws -> TrainingState {
    let checkpoints = Checkpoints(directory: directory)
    let state = try checkpoints.load(trial, pretrained: weights, warn: warn)
    // The previous attempt may have ended before it could report its latest checkpoint.
    for checkpoint in checkpoints.all.reversed() {
      try didSaveCheckpoint(checkpoint.url.lastPathComponent)
    }
    return state ?? TrainingState(of: trial, pretrained: weights)
  }

  /// Tests the trained model, and saves its weights and example heatmaps.
  private func test(
    _ state: inout TrainingState, _ loop: TrainingLoop, _ patientClassifier: PatientClassifier?
  ) throws -> TrialResult {
    let parameters = state.bestParameters ?? state.evaluatedParameters
    let validation = try loop.input(.validation, &state, needsHeatmaps: true)
    let test = try loop.input(.test, &state, needsHeatmaps: true)
    let start = ContinuousClock.now
    let tester = Tester(loop.evaluator, parameters, evaluation: trial.experiment.evaluation)
    var result = try tester.run(test, validation: validation, seed: trial.imageSeed)
    if let accuracy = result.robustness?.robustAccuracy, let doubt = RelatedObjects.doubt(about: images.sets) {
      result.robustness?.robustAccuracy = nil
      result.robustness?.maxRobustAccuracy = accuracy
      result.robustness?.doubt = doubt
    }
    var examples = try tester.examples(of: result, test)
    if let maps = try loop.evaluator.regionMaps(test, parameters) {
      result.regionOverlap = RegionOverlap(maps, of: images.test)
      examples.append(TrialExamples(regions: maps, of: images.test))
    }
    if let patientClassifier {
      let input = try loop.input(.test, &state, needsHeatmaps: false)
      let headInputs = try loop.evaluator.headInputs(input, parameters)
      result.patientProbabilities = patientClassifier.probabilities(for: images.test, headInputs: headInputs)
    }
    state.evaluationSeconds += (ContinuousClock.now - start) / .seconds(1)
    // First, since the results of a device that has failed would look like those of a diverged model.
    try DefaultDevice.current?.throwPendingError()
    guard result.hasFiniteLosses else { throw Divergence(reason: "the loss on the test images is not finite") }
    result.testedEpoch = trial.arm.keptEpoch(of: state.epochs).map { $0 + 1 }
    let model = TrainedModel(
      trial, parameters, firstPass: loop.firstPass?.locator, patientClassifier: patientClassifier)
    try model.safetensors.write(to: artifactDirectory.appending(path: TrialResult.weightsFileName))
    try examples.write(to: artifactDirectory.appending(path: TrialExamples.fileName), format: images.test.format)
    return result
  }
}
