import Attribution
import Autodiff
import Foundation
import Images
import Kernels
import Networks
import Randomness
import Studies

struct TrainingStep {
  private let network: Network
  private let trainingImages: ImageDataset
  private let input: ModelInput
  private let trial: Trial
  private let arm: Arm
  private let mitigationMasks: MitigationMasks
  private let trainableNames: [String]
  private let learningRateFactors: [String: Double]
  private let augmentation: Augmentation?

  /// `nil` without augmentation, and if the images are in main memory.
  private let deviceAugmentation: DeviceAugmentation?

  /// See `Mitigation.scalesWeight`.
  private let weightScale: Double

  /// `nil` if all images have the same weight.
  private let classWeights: [Double]?

  init(trial: Trial, network: Network, images: TrialImages, input: ModelInput) {
    self.trial = trial
    self.network = network
    self.input = input
    trainingImages = images.training
    arm = trial.arm
    augmentation = trial.experiment.augmentation
    let mitigation = trial.arm.mitigation
    mitigationMasks = MitigationMasks(
      mitigation?.mask ?? .inside, of: images, fraction: mitigation?.maskFraction, seed: trial.imageSeed)
    trainableNames = arm.trainableLayers.parameterNames(of: network)
    learningRateFactors = arm.learningRateMultipliers?.factors(for: network) ?? [:]
    deviceAugmentation =
      input.resident == nil
      ? nil
      : augmentation.map {
        DeviceAugmentation(
          $0, valuesPerImage: images.training.format.pixelsPerImage * network.imageChannels,
          bits: images.training.format.bits, seed: RandomGenerator.derive(trial.seed, "noise"))
      }
    classWeights = arm.classWeights?.values(
      classIndices: trainingImages.classIndices, classCount: trainingImages.format.classes.count)
    if let mitigation, mitigation.scalesWeight == true {
      let squaredDistance = mitigationMasks.meanSquaredRegionDistance(
        channels: network.imageChannels, seed: trial.imageSeed)
      weightScale = pow(squaredDistance, Double(mitigation.type.weightScaleExponent))
    } else {
      weightScale = 1
    }
  }

  /// The result of a training step, which a device may still be computing.
  struct Result {
    /// A constant scalar.
    fileprivate let loss: Tensor

    fileprivate let logitIndices: ElementIndices

    /// The class of each image.
    let classes: [Int]

    fileprivate let classCount: Int

    /// The mean loss before the update, and the number of correct predictions. Waits for the device.
    func read() -> (loss: Double, correctCount: Int) {
      let predictions = logitIndices.values.map { $0 % classCount }
      return (Double(loss.scalar), zip(predictions, classes).count { $0 == $1 })
    }
  }

  /// Trains on a batch of training images. The epoch determines the random augmentations and counterexamples.
  func run(_ state: inout TrainingState, batch: [Int], epoch: Int) throws -> Result {
    let parameters = state.parameters.requiringGradients(for: trainableNames)
    let objective = arm.objective(epoch: epoch, weightScale: weightScale, classWeights: classWeights)
    let step = state.optimizer.state.steps
    let trainingBatch = try forwardPass(objective, parameters, batch, epoch: epoch, step: step)
    let loss = objective(trainingBatch)
    let gradients = namedGradients(of: loss, parameters)
    let rate = trial.learningRate * arm.learningRateSchedule.factor(step: step, of: trial.stepCount)
    state.optimizer.update(&state.parameters, gradients: consume gradients) { [learningRateFactors] name in
      rate * learningRateFactors[name, default: 1]
    }
    for (name, statistic) in trainingBatch.outputs.runningStatistics {
      state.parameters[name] = statistic
    }
    state.average?.add(state.parameters, step: step + 1)
    return Result(
      loss: loss.detached, logitIndices: trainingBatch.outputs.logits.indicesOfRowMaxima,
      classes: trainingBatch.classes, classCount: network.classCount)
  }

  private func namedGradients(of loss: Tensor, _ parameters: Parameters) -> [(name: String, gradient: Tensor)] {
    var gradients = gradient(of: loss, wrt: trainableNames.map { parameters[$0] }, isDifferentiable: false)
    if let maxNorm = arm.maxGradientNorm { gradients = clipped(gradients, maxNorm: maxNorm) }
    return zip(trainableNames, gradients).map { (name: $0, gradient: $1) }
  }

  /// `nil` without a heatmap term.
  func gradientNorms(_ state: TrainingState, batch: [Int], epoch: Int) throws -> GradientNorms? {
    let objective = arm.objective(epoch: epoch, weightScale: weightScale, classWeights: classWeights)
    guard objective.heatmap != nil else { return nil }
    let parameters = state.parameters.requiringGradients(for: trainableNames)
    let trainingBatch = try forwardPass(objective, parameters, batch, epoch: epoch, step: state.optimizer.state.steps)
    return objective.gradientNorms(trainingBatch, parameters: trainableNames.map { parameters[$0] })
  }

  private func forwardPass(
    _ objective: Objective, _ parameters: Parameters, _ batch: [Int], epoch: Int, step: Int
  ) throws -> TrainingBatch {
    let (input, indices, masks) = augmented(batch, epoch: epoch)
    let mode = TrainingMode(
      seed: RandomGenerator.derive(trial.seed, "step", "\(step)"), freezesBatchNorm: arm.batchNorm == .frozen)
    let outputs = try input.outputs(
      of: network, parameters, indices, layers: objective.layers, needsInputGradients: objective.needsInputGradients,
      training: mode
    ) { pixels in
      let augmented = deviceAugmentation?(pixels, seeds: augmentationSeeds(batch, epoch: epoch)) ?? pixels
      return addingCounterexamples(to: augmented, of: batch, masks, epoch: epoch)
    }
    return TrainingBatch(
      outputs, classes: trainingImages.classIndices(batch), hasMask: masks.hasMask,
      model: TrainingBatch.Model(network, parameters, trainedParameterNames: trainableNames, mode: mode),
      seed: mode.seed, outside: masks.penalties)
  }

  /// The model's input, the indices of the batch in it, and the masks. `deviceAugmentation` changes the input later.
  private func augmented(_ batch: [Int], epoch: Int) -> (input: ModelInput, indices: [Int], masks: BatchMasks) {
    guard let augmentation else {
      // The input has one version of all images after the other.
      let version = trial.hasStoredCounterexamples ? epoch % trial.storedCounterexampleCount : 0
      return (input, batch.map { $0 + version * trainingImages.count }, mitigationMasks.masks(of: batch))
    }
    let seeds = augmentationSeeds(batch, epoch: epoch)
    // With `MaskKind.shuffled`, these are other images. Their masks need the transforms of the images that get them.
    let maskSources = mitigationMasks.sources(of: batch)
    if deviceAugmentation != nil {
      let masks = arm.mitigation.map { _ in augmentation.applyToMasks(of: trainingImages, maskSources, seeds: seeds) }
      return (input, batch, mitigationMasks.masks(of: batch, augmented: masks))
    }
    let images = augmentation.apply(to: trainingImages, batch, seeds: seeds)
    let maskImages = maskSources == batch ? images : augmentation.apply(to: trainingImages, maskSources, seeds: seeds)
    return (ModelInput(images), Array(batch.indices), mitigationMasks.masks(of: batch, augmented: maskImages))
  }

  private func augmentationSeeds(_ batch: [Int], epoch: Int) -> [UInt64] {
    batch.map { RandomGenerator.derive(trial.seed, "augmentation", "\(epoch)", "\($0)") }
  }

  /// Images with other irrelevant regions, several times, and the indices of those for this trial. They are the same
  /// for all trials of an experiment, and so include all images in a cross-validation.
  static func counterexamples(
    for trial: Trial, network: Network, images: TrialImages
  ) -> (source: FeatureSource, indices: [Int]) {
    var trial = trial
    trial.seed = trial.imageSeed
    var sources = images
    var positions = Array(0..<images.training.count)
    if trial.fold != nil {
      sources = TrialImages((images.origin?.sets ?? images.sets).trainingWithAll, separatingCounterexamples: false)
      positions = images.origin?.positions[.training] ?? positions
    }
    // Safe to share: features are computed by one thread at a time.
    nonisolated(unsafe) let step = TrainingStep(
      trial: trial, network: network, images: sources, input: ModelInput(sources.training))
    let training = sources.training
    let channels = network.imageChannels
    let versions = trial.storedCounterexampleCount
    let source = FeatureSource(
      name: "counterexamples \(sources.digest) \(trial.imageSeed) \(trial.arm.mitigation.map { "\($0)" } ?? "")",
      imageCount: versions * training.count
    ) { indices in
      let pixels = indices.flatMap { index -> [Float] in
        let (version, image) = index.quotientAndRemainder(dividingBy: training.count)
        return step.addingCounterexamples(
          to: training.tensor([image], channels: channels), of: [image], step.mitigationMasks.masks(of: [image]),
          epoch: version
        ).array
      }
      return Tensor(Shape([indices.count] + network.inputShape.sizes), pixels)
    }
    return (source, (0..<versions).flatMap { version in positions.map { $0 + version * training.count } })
  }

  /// Replaces the irrelevant regions of random images, a fraction `Mitigation.weight` of all, if the mitigation does
  /// so. If the pixels are on a device, those of the changed images are computed again in main memory.
  private func addingCounterexamples(to pixels: Tensor, of batch: [Int], _ masks: BatchMasks, epoch: Int) -> Tensor {
    guard let term = arm.mitigation, let fill = term.fill, epoch >= term.startEpoch ?? 0 else { return pixels }
    let isInMainMemory = pixels.buffer.deviceMemory == nil
    var values = isInMainMemory ? pixels.array : [Float](repeating: 0, count: pixels.shape.count)
    let imageSize = values.count / batch.count

    func original(_ position: Int) -> [Float] {
      let range = position * imageSize..<(position + 1) * imageSize
      guard !isInMainMemory else { return Array(values[range]) }
      let image = batch[position]
      let augmented = augmentation.map {
        $0.apply(to: trainingImages, [image], seeds: augmentationSeeds([image], epoch: epoch))
      }
      return (augmented ?? trainingImages).pixels(
        of: [augmented == nil ? image : 0], channels: network.imageChannels
      ).array
    }

    let counterexamples = Threads.map(batch.count) { position in
      counterexample(of: batch[position], at: position, masks, epoch: epoch, weight: term.weight, fill) {
        original(position)
      }
    }
    for (position, counterexample) in counterexamples.enumerated() {
      guard let counterexample else { continue }
      values.replaceSubrange(position * imageSize..<(position + 1) * imageSize, with: counterexample)
    }
    guard !isInMainMemory else { return Tensor(pixels.shape, values) }
    let isUnchanged = Tensor([batch.count, 1, 1, 1], counterexamples.map { $0 == nil ? 1 : 0 })
    return pixels * isUnchanged + Tensor(pixels.shape, values)
  }

  /// `nil` if the image is not changed in this epoch.
  private func counterexample(
    of image: Int, at position: Int, _ masks: BatchMasks, epoch: Int, weight: Double, _ fill: RegionFill,
    pixels: () -> [Float]
  ) -> [Float]? {
    var random = RandomGenerator(seed: RandomGenerator.derive(trial.seed, "counterexample", "\(epoch)", "\(image)"))
    guard random.uniform() < weight else { return nil }
    let format = trainingImages.format
    let channels = network.imageChannels
    let hasMasks = mitigationMasks.hasMasks
    guard !hasMasks || masks.hasMask?[position] ?? true else { return nil }
    var counterexample = pixels()
    var region = masks.irrelevantPixels(at: position)
    // The light on an object depends on its surroundings. An artefact does not change what is around it.
    if !hasMasks || (fill == .exchangeAll && !format.masksMarkIrrelevantRegion) {
      guard let donor = mitigationMasks.randomImage(otherThan: image, &random) else { return nil }
      let exchange = PropertyExchange(height: format.height, width: format.width, channels: channels)
      exchange.transfer(mitigationMasks.properties(of: donor, exchange), to: &counterexample, region: region)
    }
    guard hasMasks else { return counterexample }
    let other = fill == .noise ? nil : mitigationMasks.randomImage(otherThan: image, &random)
    // Images without an artefact are changed too. Otherwise, traces of the change would reveal the class.
    if !region.contains(true), let markedImage = mitigationMasks.randomImageWithIrrelevantRegion(like: image, &random) {
      region = mitigationMasks.irrelevantPixels(of: markedImage)
    }
    let editor = RegionEditor(format, channels: channels)
    switch fill {
    case .exchange, .exchangeAll:
      guard let other else { return nil }
      editor.exchange(&counterexample, region: region, with: mitigationMasks.region(of: other, channels: channels))
    case .noise: editor.fillWithNoise(&counterexample, region: region, &random)
    }
    return counterexample
  }
}
