import Datasets
import Documents
import Evaluation
import Files
import Foundation
import Images
import Kernels
import Models
import Networks
import Randomness
import Studies
import TrialResults

/// Trains and tests the model of one trial, resuming from its latest checkpoint. If it is cancelled, it saves a
/// checkpoint and throws `CancellationError`.
package struct TrialTrainer {
  private let trial: Trial
  private let images: TrialImages
  private let weights: PretrainedWeights?
  private let directory: URL

  /// The directory for the trained weights and the example heatmaps.
  package var stagingDirectory: URL

  /// The images that the pretrained weights were trained on.
  package var pretrainingImages = ImageHashes()

  package var featureCache = FeatureCache(directory: nil)

  package var delegate: any TrainerDelegate = SilentDelegate()

  /// Whether the steps of this attempt use mixed precision, which needs a device of PyTorch.
  package var usesMixedPrecision = false

  /// The file of another label's model that has this trial's network; `nil` to train the network.
  package var sharedModel: URL?

  /// The dataset of the trial, which is needed to train a network for several labels.
  package var dataset: PreparedDataset?

  /// The shortest time between checkpoints.
  package var checkpointInterval: Duration

  package init(trial: Trial, images: TrialImages, pretrained weights: PretrainedWeights? = nil, directory: URL) {
    self.trial = trial
    self.images = trial.settings.retrainsLastLayer ? images.halvingValidation(seed: trial.imageSeed) : images
    self.weights = weights
    self.directory = directory
    stagingDirectory = directory
    checkpointInterval = Checkpoint.interval(for: trial)
  }

  /// Throws `CancellationError`, `FileError`, and the errors of the delegate and the device.
  package func run() throws -> TrialResult {
    featureCache.beginTrial()
    let reporter = ProgressReporter(delegate: delegate, trial: trial)
    let timer = reporter.timer
    let features = StoredFeatures(of: images.sets, cache: featureCache, progress: reporter)
    var validator = Validator(of: trial, images: images, pretrained: weights, features: features)
    var trainers = try trial.branches.indices.map { try makeTrainer(ofBranch: $0, features, validator) }
    var result = TrialResult()
    // The trainer of a shared network, whose epochs count until the label has adopted them.
    var sharing: BranchTrainer?
    do {
      if trial.experiment.evaluation.validatesSwaps == true, trial.runsSwapTest {
        let validation = features.batches(.validation, of: images.sets)
        validator.swapTest = try swapTest(on: validation, donors: validator.donors.training, trainers[0].preparation)
      }
      var shared: SharedNetwork?
      if let label = trial.sharedLabelIndex {
        let network = try timer.measure(.training) { try sharedNetwork(trainedBy: &sharing, features, validator) }
        try trainers[0].adopt(network, label: label)
        shared = network
      }
      for index in trainers.indices where shared == nil {
        // The test takes too long to follow every epoch, unless a pruner compares the epochs of several trials.
        if trial.settings.firstPrunableEpoch != nil { trainers[index].validator.swapTest = validator.swapTest }
        try timer.measure(.training) { try trainers[index].train(usesMixedPrecision: usesMixedPrecision) }
      }
      result = try timer.measure(.evaluation) { try evaluate(trainers, features, validator, shared) }
    } catch let divergence as Divergence {
      // The results of a device that has failed are not finite either.
      try DefaultDevice.current?.throwPendingError()
      result.divergence = divergence.reason
      result.epochs = (sharing ?? trainers[0]).state.epochs
    } catch is Pruning {
      result.isPruned = true
      result.epochs = (sharing ?? trainers[0]).state.epochs
    } catch let cancellation as CancellationError {
      try (sharing ?? trainers[0]).recorder.saveLatestEpoch()
      throw cancellation
    }
    delegate.didFinish(result.epochs)
    result.precision = trainers.reduce(sharing?.state.precision) { $1.state.precision?.joined(with: $0) ?? $0 }
    result.imageDigest = images.digest
    result.trainingSeconds = timer[.training]
    result.evaluationSeconds = timer[.evaluation]
    result.featureSeconds = timer[.features] > 0 ? timer[.features] : nil
    return result
  }

  private func makeTrainer(ofBranch index: Int, _ features: StoredFeatures, _ validator: Validator) throws
    -> BranchTrainer
  {
    let recorder = TrainingRecorder(
      branch: index, of: trial, checkpoints: trial.sharedLabelIndex == nil ? Checkpoints(directory: directory) : nil,
      minInterval: checkpointInterval, reporter: features.progress)
    var validator = validator
    if !trial.settings.validatesEachEpoch { validator.measuresRobustness = false }
    return try BranchTrainer(
      trial.branches[index], images: images, pretrained: weights, features: features, recorder: recorder,
      validator: validator)
  }

  /// Returns the network of all labels: that of `sharedModel`, or else a newly trained one.
  private func sharedNetwork(trainedBy trainer: inout BranchTrainer?, _ own: StoredFeatures, _ validator: Validator)
    throws -> SharedNetwork
  {
    do {
      if let sharedModel { return try SharedNetwork(contentsOf: sharedModel, for: trial, pretrained: weights) }
    } catch let error as WeightsError {
      delegate.warn("\(error); training it again")
    }
    guard let dataset else { preconditionFailure("the trial \(trial.id) needs its dataset") }
    let labels = try SharedLabels(of: trial, in: dataset, pretrained: weights, like: own)
    let whole = trial.withAllOutputs
    let recorder = TrainingRecorder(
      branch: 0, of: whole, checkpoints: Checkpoints(directory: directory), minInterval: checkpointInterval,
      reporter: own.progress)
    var training = try BranchTrainer(
      whole, images: labels.images, pretrained: weights?.changingClassifier(of: trial.network, toOutputs: nil),
      features: StoredFeatures(of: labels.images.sets, cache: featureCache, progress: own.progress), recorder: recorder,
      validator: validator, labels: labels)
    defer { trainer = training }
    try training.train(usesMixedPrecision: usesMixedPrecision)
    let seen = labels.all.flatMap { [$0.images.training, $0.images.validation] }.map(ImageHashes.init(of:))
    return SharedNetwork(
      parameters: training.keptParameters,
      history: SharedNetwork.History(epochs: training.state.labelEpochs, precision: training.state.precision),
      trainingImages: ImageHashes(unionOf: seen + [pretrainingImages]))
  }

  /// Completes the trained branches to a model, tests it if `Trial.isTested`, and saves it.
  private func evaluate(
    _ trainers: [BranchTrainer], _ features: StoredFeatures, _ validator: Validator, _ shared: SharedNetwork?
  ) throws
    -> TrialResult
  {
    features.progress.reportEvaluation(on: "validation images")
    let fit = try ModelFitting(trial: trial, images: images, features: features).fit(trainers)
    var epochs = trainers[0].state.epochs
    let kept = trial.settings.keptEpoch(of: epochs) ?? 0
    var completed = try validator.result(
      of: fit.validatedBranches, fit.validationLogits, by: fit.model.rule, validationLoss: epochs[kept].validationLoss,
      training: (epochs[kept].trainingLoss, epochs[kept].trainingAccuracy))
    completed.gradientNorms = epochs[kept].gradientNorms
    // The completed model may have several branches, a new head or another threshold. If epochs are compared, their
    // results must stay those by which the kept one was chosen.
    if !trial.settings.comparesEpochs { epochs[kept] = completed }
    delegate.didFinish(epochs)
    var model = fit.model
    model.trainingImages = shared?.trainingImages ?? trainingImages
    model.oodDetector = try OODDetectorFitting(trial: trial, images: images, features: features).detector(for: model)
    var result = TrialResult()
    if trial.isTested { result = try test(model, features, validator, preparation: trainers[0].preparation) }
    if trial.fold == nil, trial.experiment.source.customDataset != nil {
      let all = fit.validationLogits
      let rows = all.patients.indices.uniqued { all.patients[$0] }
      result.test?.validation = TestResult.Validation(
        rows.map { model.rule(all.logits[$0]) }, classes: rows.map { all.classes[$0] })
    }
    let file = try trial.safetensors(of: model, pretrained: weights, shared: shared).encoded()
    result.modelDigest = blake2b(file)
    try DurableFile.write(file, to: stagingDirectory.appending(path: TrialResult.weightsFileName).path)
    result.epochs = epochs
    result.testedEpoch = kept + 1
    result.completedEpoch = epochs[kept] == completed ? nil : completed
    return result
  }

  /// The images that the model learns from, and those that select and calibrate it.
  private var trainingImages: ImageHashes {
    let own: [ImageDataset?] = [images.training, images.counterexamples?.training, images.validation]
    return ImageHashes(unionOf: own.compactMap { $0.map(ImageHashes.init(of:)) } + [pretrainingImages])
  }

  /// Tests the model, and saves its example heatmaps.
  private func test(
    _ model: TrainedModel, _ features: StoredFeatures, _ validator: Validator, preparation: ModelPreparation
  ) throws -> TrialResult {
    var tester = Tester(
      model, classificationLoss: trial.settings.classificationLoss.loss(), evaluation: trial.experiment.evaluation,
      isCancelled: delegate.isCancelled)
    tester.shared = validator.shared
    tester.willEvaluate = features.progress.reportEvaluation
    let test = features.batches(.test, of: images.sets)
    var result = try tester.run(test, validation: features.batches(.validation, of: images.sets))
    guard let unedited = result.test else { return result }
    var examples = try tester.examples(of: unedited, test, localizer: preparation.predictedRegions?.localizer)
    let context = editContext(for: model, unedited, features, validator.shared, validator.donors) { preparation }
    for edit in trial.experiment.edits {
      let edited = try edit.run(context)
      result.test?.add(edited, of: edit.name)
      examples.append(edited.examples)
    }
    if result.test?.versions[Edit.exchange.name] != nil {
      result.test?.obstacles[Edit.exchange.name] = RelatedObjects.unreliability(in: images.sets)
    }
    try examples.write(to: stagingDirectory.appending(path: TrialExamples.fileName), format: images.test.format)
    return result
  }

  /// Returns what a stored model of the trial does on some edits that need no validation images.
  package func run(_ steps: [Edit.Step], on model: TrainedModel, unedited: TestResult) throws -> [EditResult] {
    featureCache.beginTrial()
    let reporter = ProgressReporter(delegate: delegate, trial: trial)
    let features = StoredFeatures(of: images.sets, cache: featureCache, progress: reporter)
    let shared = SharedEvaluation(of: trial, sets: images.sets, pretrained: weights, stored: features)
    let donors = RegionDonors(features.batches(.training, of: images.sets), selection: .all)
    let context = editContext(for: model, unedited, features, shared, donors) {
      var plain = trial
      plain.settings.mitigations = []
      return try ModelPreparation(plain, images: images, pretrained: weights, features: features)
    }
    return try steps.map { try $0.run(context) }
  }

  private func editContext(
    for model: TrainedModel, _ unedited: TestResult, _ features: StoredFeatures, _ shared: SharedEvaluation?,
    _ donors: RegionDonors, preparation: @escaping () throws -> ModelPreparation
  ) -> EditContext {
    let test = features.batches(.test, of: images.sets)
    var context = EditContext(
      EditedImageClassifier(models: [model], isCancelled: delegate.isCancelled, shared: shared), images: test.images,
      predictedClasses: unedited.predictedClasses, seed: trial.imageSeed)
    context.sampleSize = trial.experiment.sampleSize
    context.logits = unedited.logits
    context.donors = donors
    context.willEvaluate = features.progress.reportEvaluation
    context.swapTest = {
      guard trial.runsSwapTest else { return nil }
      features.progress.reportEvaluation(
        on: "test images with swapped \(trial.experiment.source.region.backgroundNoun)s")
      return try swapTest(on: test, donors: donors.training, preparation())
    }
    return context
  }

  /// Returns the swap test on the regions that all arms with the same pretrained network have.
  private func swapTest(on test: BatchedImages, donors: BatchedImages, _ preparation: ModelPreparation) throws
    -> SwapTest
  {
    let format = test.images.format
    let hasExamples = format.segments.isEmpty || images.training.hasMask.contains(true)
    let region = trial.experiment.source.region
    let canLocate = hasExamples && trial.settings.canPredictRegions(with: trial.baseNetwork, from: region)

    func source(_ input: BatchedImages) -> SwapTest.Source {
      let locate: SwapTest.Localizer = { indices in
        let localizer = try preparation.withoutSteps(of: images).localizer(maskFraction: 1)
        return try ImageBatch.ranges(indices.count, for: [localizer.network]).flatMap {
          try localizer.objects(in: input.batch(Array(indices[$0])), hasMasks: !format.segments.isEmpty)
        }
      }
      return (input.images, canLocate ? locate : nil)
    }

    return try SwapTest(
      on: source(test), training: source(donors), centerBox: region.centerBox, objectCount: trial.experiment.sampleSize,
      seed: RandomGenerator.derive(trial.imageSeed, "fold", "\(trial.fold ?? 0)"))
  }
}

extension Trial {
  /// Whether the experiment runs the swap test, and this model's network can find its regions.
  package var runsSwapTest: Bool {
    let region = experiment.source.region
    return experiment.evaluates(.swapAccuracy)
      && (region != .attention || settings.canPredictRegions(with: baseNetwork, from: region))
  }
}
