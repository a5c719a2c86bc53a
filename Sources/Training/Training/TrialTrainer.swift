import Autodiff
import Foundation
import Images
import Kernels
import Networks
import Statistics
import Studies

/// Trains and tests the model of one trial, resuming from its latest checkpoint.
public struct TrialTrainer {
  /// Thrown after the latest state was saved in a checkpoint.
  public struct Cancelled: Error {
    public init() {}
  }

  private let trial: Trial
  private let images: TrialImages
  private let weights: PretrainedWeights?
  private let directory: URL
  private let network: Network

  /// For the trained weights.
  public var artifactDirectory: URL

  public var featureCache = FeatureCache(directory: nil)

  /// Receives the completed fraction, and a phrase such as `epoch 2/4, loss 0.312`.
  public var reportProgress: (Double, String) -> Void = { _, _ in }

  public var isCancelled: () -> Bool = { false }

  /// Receives the file name of each new checkpoint, and of those that existed before.
  public var didSaveCheckpoint: (String) throws -> Void = { _ in }

  public var warn: (String) -> Void = { _ in }
  package var checkpointInterval: Duration = .seconds(30)
  private var savesCheckpoints = true
  private let retrainsLastLayer: Bool

  public init(trial: Trial, images: TrialImages, pretrained weights: PretrainedWeights? = nil, directory: URL) {
    var trial = trial
    retrainsLastLayer = trial.arm.mitigation?.type == .lastLayerRetraining
    // Until then, the model is trained like one without a mitigation.
    if retrainsLastLayer { trial.arm.mitigation = nil }
    if images.counterexamples != nil {
      trial.experiment.images.training = images.training.count
      trial.experiment.images.validation = images.validation.count
    }
    self.trial = trial
    self.images = images
    self.weights = weights
    self.directory = directory
    artifactDirectory = directory
    network = trial.network
  }

  /// Throws `Cancelled`, `FileError`, and the errors of `didSaveCheckpoint` and of the device.
  public func run() throws -> TrialResult {
    var state = try latestState()
    var result: TrialResult
    do {
      try train(&state)
      if retrainsLastLayer {
        try retrainLastLayer(&state)
      } else if trial.refitsHead {
        try refitHead(&state)
      }
      result = try test(&state)
    } catch let divergence as Divergence {
      result = TrialResult(divergence: divergence.reason, test: nil, testByClass: [:])
    }
    result.epochs = state.epochs
    result.imageDigest = images.digest
    result.trainingSeconds = state.trainingSeconds
    result.evaluationSeconds = state.evaluationSeconds
    result.featureSeconds = trial.hasConstantFeatures ? state.featureSeconds : nil
    return result
  }

  private func latestState() throws -> TrainingState {
    let checkpoints = Checkpoints(directory: directory)
    let state = try checkpoints.load(trial, pretrained: weights, warn: warn)
    // The previous attempt may have ended before it could report its latest checkpoint.
    for checkpoint in checkpoints.all.reversed() {
      try didSaveCheckpoint(checkpoint.url.lastPathComponent)
    }
    return state ?? TrainingState(of: trial, pretrained: weights)
  }

  private func train(_ state: inout TrainingState) throws {
    // A resumed run may need no training images.
    guard !trial.arm.isComplete(after: state.epochs) else { return }
    let needsHeatmaps = trial.arm.mitigation != nil && !trial.hasStoredCounterexamples
    let step = TrainingStep(
      trial: trial, network: network, images: images,
      input: try input(.training, &state, needsHeatmaps: needsHeatmaps))
    let validation = try input(.validation, &state, needsHeatmaps: needsHeatmaps)
    while !trial.arm.isComplete(after: state.epochs) {
      try trainEpoch(&state, step, validation: validation)
      try save(state)
    }
  }

  /// Trains a new head on the training and validation images, as scikit-learn does after a cross-validation.
  private func refitHead(_ state: inout TrainingState) throws {
    var trial = trial
    trial.experiment.images.training += trial.experiment.images.validation
    try replaceHead(&state, training: trial, on: images.sets.trainingWithValidation)
  }

  /// Trains a new head on counterexamples and as many other images.
  private func retrainLastLayer(_ state: inout TrainingState) throws {
    guard var sets = images.counterexamples else { return warn("no counterexamples to train the last layer on") }
    var trial = trial
    if !trial.hasConstantFeatures || trial.arm.trainableLayers != .head {
      // Features of the trained layers are needed only for these images, and not by other trials.
      sets = ImageSets(training: sets.training, validation: sets.training, test: sets.training)
      trial.experiment.weights = nil
      trial.arm.initialWeights = nil
    }
    trial.experiment.weights = trial.weights
    trial.experiment.augmentation = nil
    trial.experiment.images.training = sets.training.count
    trial.learningRate = 2e-2
    trial.arm = Arm(
      name: trial.arm.name, trainableLayers: .head, optimizer: .adamw,
      learningRateSchedule: LearningRateSchedule(warmupRatio: 0.1, decay: .linear), epochs: 200,
      batchSize: sets.training.count)
    // On ten images per class, this is as accurate as logistic regression. With less decay, the random initial weights
    // would still have an effect.
    trial.arm.weightDecay = 1
    trial.arm.classWeights = .balanced
    try replaceHead(&state, training: trial, on: sets)
  }

  private func replaceHead(_ state: inout TrainingState, training trial: Trial, on sets: ImageSets) throws {
    var trainer = TrialTrainer(
      trial: trial, images: TrialImages(sets, separatingCounterexamples: false), pretrained: weights,
      directory: directory)
    trainer.featureCache = featureCache
    trainer.isCancelled = isCancelled
    // An interrupted trial trains this head from the beginning, which takes seconds.
    trainer.savesCheckpoints = false
    var refit = TrainingState(of: trial, pretrained: weights)
    let head = network.headParameterNames.map { ($0, refit.parameters[$0]) }
    refit.parameters = (state.bestParameters ?? state.evaluatedParameters)
      .replacing(Dictionary(uniqueKeysWithValues: head))
    try trainer.train(&refit)
    state.parameters = refit.evaluatedParameters
    state.average = nil
    state.bestParameters = nil
    state.trainingSeconds += refit.trainingSeconds
  }

  /// Tests the trained model and saves its weights.
  private func test(_ state: inout TrainingState) throws -> TrialResult {
    let parameters = state.bestParameters ?? state.evaluatedParameters
    let validation = try input(.validation, &state, needsHeatmaps: true)
    let test = try input(.test, &state, needsHeatmaps: true)
    let start = ContinuousClock.now
    var result = try Tester(evaluator, parameters, evaluation: trial.experiment.evaluation)
      .run(test, validation: validation, seed: trial.imageSeed)
    if let accuracy = result.robustness?.robustAccuracy, RelatedObjects.exist(in: images) {
      let isCorrect = zip(result.trueClasses, result.predictions).map(==)
      let drop = balancedAccuracy(isCorrect, classes: result.trueClasses) - accuracy
      result.robustness?.robustAccuracy = nil
      result.robustness?.doubt = drop > RelatedObjects.minDrop ? .decisiveSurroundings : .relatedObjects
    }
    state.evaluationSeconds += (ContinuousClock.now - start) / .seconds(1)
    try throwDeviceError()
    guard result.hasFiniteLosses else { throw Divergence(reason: "the loss on the test images is not finite") }
    result.testedEpoch = trial.arm.keptEpoch(of: state.epochs).map { $0 + 1 }
    try trial.safetensors(of: parameters)
      .write(to: artifactDirectory.appendingPathComponent(TrialResult.weightsFileName))
    return result
  }

  /// The images of a split, with the outputs of frozen layers if these are the same in every epoch.
  private func input(_ split: DatasetSplit, _ state: inout TrainingState, needsHeatmaps: Bool) throws -> ModelInput {
    guard trial.hasConstantFeatures else { return images.input(split) }
    let start = ContinuousClock.now
    defer { state.featureSeconds += (ContinuousClock.now - start) / .seconds(1) }
    let fraction = Double(state.epochs.count) / Double(trial.arm.epochs)

    func progress(_ text: String?) throws {
      if isCancelled() { throw Cancelled() }
      if let text { reportProgress(fraction, text) }
    }

    let isShared = trial.weights != nil
    let forHead = !needsHeatmaps && trial.arm.trainableLayers == .head
    guard forHead && split == .training && trial.hasStoredCounterexamples else {
      return images.input(
        split,
        features: try featureCache.features(
          of: split, in: images, network: network, parameters: state.parameters, isShared: isShared, forHead: forHead,
          progress: progress))
    }
    let (source, indices) = TrainingStep.counterexamples(for: trial, network: network, images: images)
    let features = try featureCache.features(
      of: source, in: images, network: network, parameters: state.parameters, isShared: isShared, forHead: true,
      progress: progress)
    return images.input(split, features: features.selecting(indices))
  }

  /// Trains for one epoch, or the rest of an interrupted one, and validates the model.
  private func trainEpoch(_ state: inout TrainingState, _ step: TrainingStep, validation: ModelInput) throws {
    var epoch = startEpoch(&state)
    let previouslyCompleted = epoch.progress.completedBatches
    try trainBatches(&epoch, &state, step)
    try checkWeights(state)
    let validationStart = ContinuousClock.now
    do {
      let result = try validate(state, validation, after: epoch.progress)
      state.epochs.append(result)
    } catch let cancelled as Cancelled {
      // With all batches completed, the resumed run starts with the validation.
      if epoch.progress.completedBatches > previouslyCompleted { try saveCheckpoint(&epoch, &state) }
      throw cancelled
    }
    state.currentEpoch = nil
    if trial.arm.keep == .best, trial.arm.keptEpoch(of: state.epochs) == state.epochs.count - 1 {
      state.bestParameters = state.evaluatedParameters
    }
    state.trainingSeconds += (validationStart - epoch.scheduler.start) / .seconds(1)
    state.evaluationSeconds += (ContinuousClock.now - validationStart) / .seconds(1)
  }

  private func startEpoch(_ state: inout TrainingState) -> RunningEpoch {
    let scheduler = CheckpointScheduler(minInterval: checkpointInterval)
    let progress = state.currentEpoch ?? EpochProgress(random: state.random)
    // In an interrupted epoch, this restores the order of the images.
    state.random = progress.random
    let order = state.random.permutation(of: images.training.count)
    let batches = stride(from: 0, to: order.count, by: trial.arm.batchSize).map {
      Array(order[$0..<min(order.count, $0 + trial.arm.batchSize)])
    }
    return RunningEpoch(
      title: "epoch \(state.epochs.count + 1)/\(trial.arm.epochs)", batches: batches, progress: progress,
      scheduler: scheduler)
  }

  private func trainBatches(
    _ epoch: inout RunningEpoch, _ state: inout TrainingState, _ step: TrainingStep
  ) throws {
    let firstIndex = epoch.progress.completedBatches
    let completedEpochs = state.epochs.count
    if firstIndex == 0, let batch = epoch.batches.first {
      epoch.progress.gradientNorms = try step.gradientNorms(state, batch: batch, epoch: completedEpochs)
    }
    for (index, batch) in epoch.batches.enumerated().dropFirst(firstIndex) {
      let isCancelled = isCancelled()
      if index > firstIndex, isCancelled || epoch.scheduler.isDue {
        try readResults(&epoch)
        try saveCheckpoint(&epoch, &state)
      }
      if isCancelled { throw Cancelled() }
      epoch.unreadResults.append(try step.run(&state, batch: batch, epoch: completedEpochs))
      if index.isMultiple(of: 10) {
        let loss = try readResults(&epoch)
        let fraction =
          (Double(completedEpochs) + Double(index) / Double(epoch.batches.count)) / Double(trial.arm.epochs)
        reportProgress(fraction, "\(epoch.title), loss \(String(format: "%.3f", loss))")
      }
    }
    try readResults(&epoch)
  }

  /// Adds the unread results to the epoch's progress. Returns the latest loss.
  @discardableResult private func readResults(_ epoch: inout RunningEpoch) throws -> Double {
    let values = epoch.unreadResults.map { $0.read() }
    try throwDeviceError()
    for (result, value) in zip(epoch.unreadResults, values) {
      guard value.loss.isFinite else {
        let step = "step \(epoch.progress.completedBatches + 1)/\(epoch.batches.count)"
        throw Divergence(reason: "the loss is not finite in \(epoch.title), \(step)")
      }
      epoch.progress.completedBatches += 1
      epoch.progress.lossSum += value.loss * Double(result.classes.count)
      epoch.progress.correctCount += value.correctCount
    }
    epoch.unreadResults = []
    return values.last?.loss ?? 0
  }

  private func saveCheckpoint(_ epoch: inout RunningEpoch, _ state: inout TrainingState) throws {
    state.trainingSeconds += (ContinuousClock.now - epoch.scheduler.start) / .seconds(1)
    state.currentEpoch = epoch.progress
    try epoch.scheduler.measure { try save(state) }
  }

  private func checkWeights(_ state: TrainingState) throws {
    let areFinite = state.parameters.areFinite(trial.arm.updatedParameterNames(of: network))
    try throwDeviceError()
    guard areFinite else { throw Divergence(reason: "a weight is not finite after epoch \(state.epochs.count + 1)") }
  }

  /// The result of an epoch whose batches are completed.
  private func validate(
    _ state: TrainingState, _ input: ModelInput, after progress: EpochProgress
  ) throws -> EpochResult {
    let parameters = state.evaluatedParameters
    let number = state.epochs.count + 1
    let result = try evaluator.validate(parameters, input)
    var robustAccuracy: Double?
    // Models are compared after the last epoch, and epochs if one of them is selected.
    if number == trial.arm.epochs || trial.arm.comparesEpochs {
      robustAccuracy = try RobustnessTest(
        evaluator, parameters, on: input.images, logits: result.logits, seed: trial.imageSeed
      )?.withMisleadingRegions().accuracy
    }
    try throwDeviceError()
    // Large finite weights may still overflow in the forward pass.
    guard result.loss.isFinite else {
      throw Divergence(reason: "the loss on the validation images is not finite after epoch \(number)")
    }
    let imageCount = Double(images.training.count)
    return EpochResult(
      trainingLoss: progress.lossSum / imageCount, trainingAccuracy: Double(progress.correctCount) / imageCount,
      validationLoss: result.loss, validationAccuracy: result.accuracy,
      balancedAccuracy: result.balancedAccuracy == result.accuracy ? nil : result.balancedAccuracy,
      robustAccuracy: robustAccuracy, gradientNorms: progress.gradientNorms,
      temperature: calibrationTemperature(logits: result.logits, classes: input.images.classIndices))
  }

  /// Throws if a device could not compute something, whose result would look like that of a diverged model.
  private func throwDeviceError() throws {
    try DefaultDevice.current?.throwPendingError()
  }

  private func save(_ state: TrainingState) throws {
    guard savesCheckpoints else { return }
    try didSaveCheckpoint(try Checkpoints(directory: directory).save(state, of: trial))
  }

  private var evaluator: Evaluator {
    Evaluator(network: network, classificationLoss: trial.arm.classificationLoss.loss(), isCancelled: isCancelled)
  }
}

/// Ends a training whose loss or weights are not finite.
private struct Divergence: Error {
  /// A clause for `TrialResult.divergence`.
  let reason: String
}

/// An epoch whose batches are being trained.
private struct RunningEpoch {
  /// Such as `epoch 2/4`.
  let title: String

  let batches: [[Int]]
  var progress: EpochProgress
  var scheduler: CheckpointScheduler

  /// Reading a result waits for the device, so that those of several steps are read at once.
  var unreadResults: [TrainingStep.Result] = []
}
