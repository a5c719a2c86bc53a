import Images
import Kernels
import Mitigations
import Models
import Networks
import Statistics
import Studies
import TrialResults

/// Trains and validates one network of a model, as a `LinearProbe` or in a `TrainingLoop`.
struct BranchTrainer {
  let preparation: ModelPreparation
  private(set) var state: TrainingState
  private let trial: Trial
  private let network: Network
  private let features: StoredFeatures
  private let probe: LinearProbe
  let recorder: TrainingRecorder

  var validator: Validator

  /// The labels that this network is trained for, if there are several. The epochs are those of the trial's own.
  private let labels: SharedLabels?

  /// Prepares the network, and loads its latest checkpoint.
  /// - Parameter trial: one of `Trial.branches`.
  init(
    _ trial: Trial, images: TrialImages, pretrained weights: PretrainedWeights?, features: StoredFeatures,
    recorder: TrainingRecorder, validator: Validator, labels: SharedLabels? = nil
  ) throws {
    self.trial = trial
    self.features = features
    self.recorder = recorder
    self.validator = validator
    network = trial.networkForTraining
    self.labels = labels
    // Each label has prepared its own mitigations.
    var prepared = trial
    if labels != nil { prepared.settings.mitigations = [] }
    preparation = try ModelPreparation(prepared, images: images, pretrained: weights, features: features)
    state = try recorder.restoredState(pretrained: preparation.weights)
    probe = LinearProbe(
      settings: trial.settings, network: network, penalties: try preparation.probePenalties(with: state.parameters))
  }

  /// The branch with the weights that the training has kept.
  var branch: Branch { preparation.branch(with: keptParameters, isShared: trial.settings.sharedLabels != nil) }

  var keptParameters: Parameters { state.bestParameters ?? state.evaluatedParameters }
  private var images: TrialImages { preparation.trialImages }
  private var delegate: any TrainerDelegate { features.progress.delegate }
  private var evaluator: Evaluator {
    Evaluator(
      network: network, classificationLoss: trial.settings.classificationLoss.loss(), isCancelled: delegate.isCancelled)
  }

  /// Completes the training, and lets the mitigations change the branch.
  /// - Parameter usesMixedPrecision: for the steps of the epochs. A head that is trained again uses Float32.
  /// - Throws: `CancellationError`, `Divergence`, `Pruning`, and the errors of the delegate and the device.
  mutating func train(usesMixedPrecision: Bool) throws {
    if !state.epochs.isEmpty { try reportEpochs() }
    // A resumed run may need no training images.
    if !trial.settings.isComplete(after: state.epochs) {
      let training = try input(.training, of: images)
      let validation = try input(.validation, of: images)
      if trial.settings.isLinearProbe {
        try fitLinearProbe(to: training, validation: validation)
      } else {
        let isMixed = usesMixedPrecision && network.hasMixedLayers(after: training.layerIndex(in: network))
        let loop = loop(of: trial, on: images, input: training, usesMixedPrecision: isMixed)
        try trainEpochs(in: loop, validation: validation)
      }
    }
    for mitigation in trial.settings.mitigations {
      try mitigation.implementation.didEndTraining(&self)
    }
  }

  /// Takes the outputs of the trial's label in place of a training, and reports their epochs.
  /// - Throws: `Pruning`, and the errors of the delegate.
  mutating func adopt(_ shared: SharedNetwork, label index: Int) throws {
    keep(shared.parameters.ofLabel(index, in: network))
    state.precision = shared.history.precision
    for var result in shared.history.epochs.map({ $0[index] }) {
      // Whether the score has a worst case differs between labels, but the swap test never follows their epochs.
      result.score = ValidationScore(SelectionMetric(of: trial.experiment), value: result.score.value)
      state.epochs.append(result)
      try reportEpochs()
    }
  }

  private mutating func fitLinearProbe(to training: ModelInput, validation: ModelInput) throws {
    recorder.report(epochs: 0, "solving for the head")
    state.parameters = try probe.fit(state.parameters, to: training)
    let result = try evaluator.validate(state.parameters, training)
    // Stored results have their validation metrics in their learning curve, which here is a single point.
    try validate(on: validation, training: (result.loss, result.accuracy))
    try recorder.didFinishEpoch(state)
  }

  private mutating func trainEpochs(in loop: TrainingLoop, validation: ModelInput) throws {
    let imageCount = Double(images.training.count)
    while !trial.settings.isComplete(after: state.epochs) {
      let epoch = state.epochs.count
      let savedBatchCount = state.currentEpoch?.completedBatches ?? 0
      let progress = try loop.train(epoch: epoch, &state, recorder: recorder)
      recorder.report(
        epochs: Double(epoch + 1), "\(trial.settings.title(ofEpoch: epoch)), evaluating on validation images")
      do {
        let training = (progress.lossSum / imageCount, Double(progress.correctCount) / imageCount)
        try validate(on: validation, training: training, after: progress)
      } catch let cancelled as CancellationError {
        // With all batches completed, the resumed run starts with the validation.
        if progress.completedBatches > savedBatchCount { try recorder.save(state, during: progress) }
        throw cancelled
      }
      if trial.settings.keep == .best, trial.settings.keptEpoch(of: state.epochs) == epoch {
        state.bestParameters = state.evaluatedParameters
      }
      try recorder.didFinishEpoch(state)
      try reportEpochs()
    }
  }

  /// Adds the result of an epoch to the state.
  private mutating func validate(
    on input: ModelInput, training: (loss: Double, accuracy: Double), after progress: EpochProgress? = nil
  ) throws {
    let parameters = state.evaluatedParameters
    do {
      let results = try features.progress.timer.measure(.evaluation) {
        let logits = try evaluator.logits(parameters, input).rows(ofLength: network.classCount)
        return try labels?.results(of: parameters, logits: logits, sums: progress?.labels ?? [])
          ?? [validator.result(of: preparation.branch(with: parameters), logits: logits, training: training)]
      }.map { result in
        var result = result
        result.gradientNorms = progress?.gradientNorms
        return result
      }
      if labels != nil { state.labelEpochs.append(results) }
      state.epochs.append(results[trial.sharedLabelIndex ?? 0])
    } catch let divergence as Divergence {
      throw Divergence(reason: "\(divergence.reason) after epoch \(state.epochs.count + 1)")
    }
  }

  /// Reports the finished epochs, and throws `Pruning` if the search stops the training after them.
  private func reportEpochs() throws {
    let settings = trial.settings
    recorder.report(state.epochs)
    // Between rungs, nothing is decided, so that the training need not wait for the coordinator.
    guard settings.firstPrunableEpoch != nil,
      settings.rungs.contains(state.epochs.count) || settings.isComplete(after: state.epochs)
    else { return }
    if try delegate.shouldPrune(after: state.epochs) { throw Pruning() }
  }

  /// Returns the branch with a new head, which is trained on other images of the dataset. That takes seconds, so an
  /// interrupted trial begins it again.
  func branch(refittedTo sets: ImageSets) throws -> Branch {
    try features.progress.timer.measure(.training) {
      let others = images.replacingSets(by: preparation.images(of: sets.withoutUnselectedSlices))
      let training = try input(.training, of: others)
      if trial.settings.isLinearProbe { return preparation.branch(with: try probe.fit(keptParameters, to: training)) }
      var refit = TrainingState(of: trial, pretrained: preparation.weights)
      refit.parameters = keptParameters(withHeadOf: refit.parameters)
      return preparation.branch(with: try loop(of: trial, on: others, input: training).trainedParameters(from: refit))
    }
  }

  private func keptParameters(withHeadOf other: Parameters) -> Parameters {
    keptParameters.replacing(other.values(of: network.headParameterNames))
  }

  private func loop(of trial: Trial, on images: TrialImages, input: ModelInput, usesMixedPrecision: Bool = false)
    -> TrainingLoop
  {
    let loader = DataLoader(
      trial: trial, network: network, images: images, input: input, targets: labels.map(LabelTargets.init))
    return TrainingLoop(
      trial: trial, network: network, loader: loader, usesMixedPrecision: usesMixedPrecision, delegate: delegate)
  }

  /// Returns the images of a split, with the outputs of frozen layers if these are the same in every epoch.
  private func input(_ split: DatasetSplit, of images: TrialImages) throws -> ModelInput {
    let plan = trial.featurePlan
    guard plan != .recomputed else { return ModelInput(images.sets[split]) }
    let forHead = trial.trainsOnHeadInputs(of: network)
    let parameters = state.parameters
    let outputs = try features.progress.computingFeatures(for: preparation.steps.title) { progress in
      if split == .training && plan == .cachedViews {
        try features.cache.featuresOfChangedImages(
          for: trial, in: images, network: network, parameters: parameters, forHead: forHead, progress: progress)
      } else {
        try features.cache.features(
          of: split, in: images.sets, network: network, parameters: parameters, isShared: trial.settings.isPretrained,
          forHead: forHead, progress: progress)
      }
    }
    return ModelInput(images.sets[split], features: outputs)
  }
}

extension BranchTrainer: RetrainableModel {
  var counterexamples: ImageSets? { images.counterexamples }
  var seed: UInt64 { trial.seed }
  var warn: (String) -> Void { delegate.warn }

  mutating func retrainHead(on sets: ImageSets, steps: Int, learningRate: Double, weightDecay: Double) throws {
    let batches = features.batches(.training, of: sets.withoutUnselectedSlices, after: preparation.steps)
    var retraining = trial
    retraining.settings = TrainingSettings(
      trainableLayers: .head, optimizer: .adamw, learningRate: learningRate,
      learningRateSchedule: .warmupLinearDecay, epochs: steps, batchSize: batches.images.count)
    retraining.settings.weightDecay = weightDecay
    retraining.settings.classWeights = .balanced

    let initial = network.initialParameters(
      seed: trial.weightSeed, pretrained: preparation.weights, lastLayer: .nearZero)
    let state = TrainingState(of: retraining, network: network, parameters: keptParameters(withHeadOf: initial))
    let input = try ModelInput(headInputsOf: batches, in: preparation.branch(with: state.parameters).network)
    keep(try loop(of: retraining, on: images, input: input).trainedParameters(from: state))
  }

  mutating func fitLastLayer(on sets: ImageSets, subsets: [[Int]]) throws {
    let training = features.batches(.training, of: sets, after: preparation.steps)
    keep(try probe.fitMean(branch.network, to: training, subsets: subsets))
  }

  private mutating func keep(_ parameters: Parameters) {
    state.parameters = parameters
    state.average = nil
    state.bestParameters = nil
  }
}

extension Trial {
  /// Returns whether training steps begin at the stored inputs of the head.
  /// - Parameter network: the `networkForTraining`.
  func trainsOnHeadInputs(of network: Network) -> Bool {
    [.cached, .cachedViews].contains(featurePlan) && settings.trainableLayers == .head
      && network.hasSmallHeadInput
  }
}

/// Ends a training that the pruner of a search has stopped.
struct Pruning: Error {}
