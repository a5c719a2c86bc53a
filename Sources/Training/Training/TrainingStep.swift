import Attribution
import Autodiff
import Files
import Foundation
import Images
import Kernels
import Mitigations
import Networks
import Randomness
import Studies

/// The update of a model's parameters for one batch.
struct TrainingStep {
  private let network: Network
  private let trainingImages: ImageDataset
  private let input: ModelInput
  private let trial: Trial
  private let arm: Arm
  private let mitigations: [AppliedMitigation]
  private let trainableNames: [String]
  private let learningRateFactors: [String: Double]

  /// The augmentation; `nil` if it changes no image.
  private let augmentation: Augmentation?

  /// The augmentation on the device; `nil` without augmentation, and if the images are in main memory.
  private let deviceAugmentation: DeviceAugmentation?

  /// The weight of each class in the loss; `nil` if they are equal.
  private let classWeights: [Double]?

  /// The mitigations' offsets to the logits of each training image; empty if there are none.
  private let logitOffsets: [[Float]]

  /// The number of training steps over all epochs. The last batch of an epoch may be smaller than the others.
  private let stepCount: Int

  init(trial: Trial, network: Network, images: TrialImages, input: ModelInput) {
    self.trial = trial
    self.network = network
    self.input = input
    trainingImages = images.training
    arm = trial.arm
    augmentation = arm.augmentation.changesImages ? arm.augmentation : nil
    mitigations = trial.arm.mitigations.map { AppliedMitigation($0, to: images, network, seed: trial.imageSeed) }
    logitOffsets = trial.arm.mitigations.logitOffsets(of: images.training)
    stepCount = arm.epochs * ((trainingImages.count + arm.batchSize - 1) / arm.batchSize)
    trainableNames = arm.trainableLayers.parameterNames(of: network)
    learningRateFactors = arm.learningRateMultipliers.factors(for: network)
    if input.resident != nil, let augmentation {
      deviceAugmentation = DeviceAugmentation(
        augmentation, valuesPerImage: images.training.format.pixelsPerImage * network.imageChannels,
        bits: images.training.format.bits, seed: RandomGenerator.derive(trial.seed, "noise"))
    } else {
      deviceAugmentation = nil
    }
    let weights = arm.classWeights.values(
      classIndices: trainingImages.classIndices, classCount: trainingImages.format.classes.count)
    classWeights = arm.classWeights == .equal ? nil : weights
  }

  /// The result of a training step, which a device may still be computing.
  struct Result {
    /// The loss as a constant scalar.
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

  /// Trains on a batch of training images. The epoch determines the random changes of images.
  func run(_ state: inout TrainingState, batch: [Int], epoch: Int) throws -> Result {
    let parameters = state.parameters.requiringGradients(for: trainableNames)
    let step = state.optimizer.state.steps
    let classes = trainingImages.classIndices(batch)
    let pass = try forwardPass(parameters, batch, epoch: epoch, step: step)
    let loss = pass.objective(logits: pass.outputs.logits, classes: classes, batches: pass.batches)
    let gradients = namedGradients(of: loss, parameters)
    let rate = arm.learningRate * arm.learningRateSchedule.factor(step: step, of: stepCount)
    state.optimizer.update(&state.parameters, gradients: consume gradients) { [learningRateFactors] name in
      rate * learningRateFactors[name, default: 1]
    }
    for (name, statistic) in pass.outputs.runningStatistics {
      state.parameters[name] = statistic
    }
    state.average?.add(state.parameters, step: step + 1)
    return Result(
      loss: loss.detached, logitIndices: pass.outputs.logits.indicesOfRowMaxima, classes: classes,
      classCount: network.classCount)
  }

  private func namedGradients(of loss: Tensor, _ parameters: Parameters) -> [(name: String, gradient: Tensor)] {
    var gradients = gradient(of: loss, wrt: trainableNames.map { parameters[$0] }, isDifferentiable: false)
    if arm.maxGradientNorm > 0 { gradients = clipped(gradients, maxNorm: arm.maxGradientNorm) }
    return zip(trainableNames, gradients).map { (name: $0, gradient: $1) }
  }

  /// Returns the norms of the gradients of both terms of the loss; `nil` without a heatmap term.
  func gradientNorms(_ state: TrainingState, batch: [Int], epoch: Int) throws -> GradientNorms? {
    guard mitigations(in: epoch).contains(where: { $0.lossTerm != nil }) else { return nil }
    let parameters = state.parameters.requiringGradients(for: trainableNames)
    let pass = try forwardPass(parameters, batch, epoch: epoch, step: state.optimizer.state.steps)
    return pass.objective.gradientNorms(
      logits: pass.outputs.logits, classes: trainingImages.classIndices(batch), batches: pass.batches,
      parameters: trainableNames.map { parameters[$0] })
  }

  private func mitigations(in epoch: Int) -> [AppliedMitigation] {
    mitigations.filter { epoch >= $0.delayEpochs }
  }

  private struct ForwardPass {
    let objective: Objective
    let outputs: Network.Outputs

    /// The batches, one for each term of the objective.
    let batches: [TrainingBatch]
  }

  /// A mitigation, and its masks of a batch.
  private typealias MaskedMitigation = (applied: AppliedMitigation, masks: BatchMasks)

  private func forwardPass(_ parameters: Parameters, _ batch: [Int], epoch: Int, step: Int) throws -> ForwardPass {
    // `deviceAugmentation` changes the images later.
    let augmented = deviceAugmentation == nil ? augmented(batch, epoch: epoch) : nil
    let active: [MaskedMitigation] = mitigations(in: epoch).map {
      ($0, masks(of: batch, $0.masks, augmented: augmented, epoch: epoch))
    }
    let loss = arm.classificationLoss.loss(
      classWeights: classWeights, labelSmoothing: arm.labelSmoothing,
      offsets: logitOffsets.isEmpty ? [] : batch.flatMap { logitOffsets[$0] })
    let objective = Objective(classification: loss, terms: active.compactMap(\.applied.lossTerm))
    let mode = TrainingMode(
      seed: RandomGenerator.derive(trial.seed, "step", "\(step)"), freezesBatchNorm: arm.batchNorm == .frozen)
    let indices = augmented == nil ? inputIndices(of: batch, epoch: epoch) : Array(batch.indices)
    let batchInput = augmented.map { ModelInput($0) } ?? input
    let outputs = try batchInput.outputs(
      of: network, parameters, indices, layers: objective.layers, needsInputGradients: objective.needsInputGradients,
      training: mode
    ) { pixels in
      let augmented = deviceAugmentation?(pixels, seeds: augmentationSeeds(batch, epoch: epoch)) ?? pixels
      return applying(active, to: augmented, of: batch, epoch: epoch)
    }
    let model = TrainingBatch.Model(network, parameters, trainedParameterNames: trainableNames, mode: mode)
    let batches = active.filter { $0.applied.lossTerm != nil }.map { _, masks in
      var trainingBatch = TrainingBatch(
        outputs, classes: trainingImages.classIndices(batch), hasMask: masks.hasMask, model: model, seed: mode.seed,
        outside: masks.penalties)
      trainingBatch.regionFractions = masks.regionFractions
      return trainingBatch
    }
    return ForwardPass(objective: objective, outputs: outputs, batches: batches)
  }

  /// The indices of a batch in `input`, which may have several versions of all images, one after the other.
  private func inputIndices(of batch: [Int], epoch: Int) -> [Int] {
    let version = epoch % input.versionCount
    return batch.map { $0 + version * trainingImages.count }
  }

  /// Returns the images of a batch with their random transforms; `nil` without augmentation.
  private func augmented(_ batch: [Int], epoch: Int) -> ImageDataset? {
    augmentation?.apply(to: trainingImages, batch, seeds: augmentationSeeds(batch, epoch: epoch))
  }

  /// - Parameter images: the batch, if it was augmented in main memory.
  private func masks(of batch: [Int], _ masks: MitigationMasks, augmented images: ImageDataset?, epoch: Int)
    -> BatchMasks
  {
    // With `MaskKind.otherImage`, these are other images. Their masks need the transforms of the images that get them.
    let sources = masks.sources(of: batch)
    if let images, sources == batch, !masks.hasPredictedRegions { return masks.masks(of: batch, augmented: images) }
    let augmented = augmentation?.applyToMasks(
      of: masks.maskedImages(sources), Array(batch.indices), seeds: augmentationSeeds(batch, epoch: epoch))
    return masks.masks(of: batch, augmented: augmented)
  }

  private func augmentationSeeds(_ batch: [Int], epoch: Int) -> [UInt64] {
    batch.map { RandomGenerator.derive(trial.seed, "augmentation", "\(epoch)", "\($0)") }
  }

  /// Lets the mitigations change the images. If the pixels are on a device, the changed images are computed again in
  /// main memory.
  private func applying(_ active: [MaskedMitigation], to pixels: Tensor, of batch: [Int], epoch: Int) -> Tensor {
    let changing = active.filter { $0.applied.mitigation.input == .changedImages }
    guard !changing.isEmpty else { return pixels }
    let isInMainMemory = pixels.buffer.deviceMemory == nil
    let original = isInMainMemory ? pixels.array : [Float](repeating: 0, count: pixels.shape.count)
    let imageSize = original.count / batch.count
    let channels = network.imageChannels

    func originalPixels(at position: Int) -> [Float] {
      guard !isInMainMemory else { return Array(original[position * imageSize..<(position + 1) * imageSize]) }
      let image = batch[position]
      return augmented([image], epoch: epoch)?.pixels(of: 0, channels: channels)
        ?? trainingImages.pixels(of: image, channels: channels)
    }

    let changedImages = Threads.map(batch.count) { position -> [Float]? in
      var changed: [Float]?
      for (applied, masks) in changing {
        let image = BatchImage(at: position, of: masks, epoch: epoch, trialSeed: trial.seed, channels: channels) {
          [changed] in changed ?? originalPixels(at: position)
        }
        changed = applied.mitigation.changedPixels(of: image) ?? changed
      }
      return changed
    }
    var values = original
    for (position, changed) in changedImages.enumerated() {
      guard let changed else { continue }
      values.replaceSubrange(position * imageSize..<(position + 1) * imageSize, with: changed)
    }
    guard !isInMainMemory else { return Tensor(pixels.shape, values) }
    let isUnchanged = Tensor([batch.count, 1, 1, 1], changedImages.map { $0 == nil ? 1 : 0 })
    return pixels * isUnchanged + Tensor(pixels.shape, values)
  }
}

/// The changed images of trials with the plan `FeaturePlan.cachedViews`.
extension TrainingStep {
  /// The number of changed versions of each training image. Large datasets need fewer.
  static func storedVersionCount(imageCount: Int) -> Int {
    min(max(6000 / max(imageCount, 1), 1), 4)
  }

  /// The changed versions of the images, and the indices of those for this trial. They are the same for all trials of
  /// an arm, and so include all images in a cross-validation.
  ///
  /// The images are sorted by their contents before they are changed, so that labels and the order of the dataset do
  /// not affect the random choices. The split or the folds do: they say which images may be mixed. The folds follow
  /// each other, so that the contents of the test fold do not affect the choices in another one.
  static func changedImages(
    for trial: Trial, network: Network, images: TrialImages
  ) -> (source: FeatureSource, indices: [Int]) {
    let sets = images.sets
    var sharedTrial = trial
    sharedTrial.seed = trial.imageSeed
    let ownPositions = sets.positions(of: .training)
    // Mitigations act differently if no image has a mask, which the masks of the test fold must not change.
    let isShared = trial.fold != nil && (sets.training.format.segments.isEmpty || sets.training.hasMask.contains(true))
    let positions = isShared ? DatasetSplit.allCases.flatMap(sets.original.positions(of:)) : ownPositions
    let sorted = positions.map { (position: $0, key: contentKey(ofImageAt: $0, in: sets)) }.sorted { $0.key < $1.key }
    let sources = images.replacingSets(by: sets.training(on: sorted.map(\.position)))
    // The step is safe to share: features are computed by one thread at a time.
    nonisolated(unsafe) let step = TrainingStep(
      trial: sharedTrial, network: network, images: sources, input: ModelInput(sources.training))
    let training = sources.training
    let versions = storedVersionCount(imageCount: training.count)
    var format = training.format
    format.classes = []
    format.groups = nil
    var hash = BLAKE2b()
    // The format and the settings of a valid trial can be encoded.
    hash.update((try? JSONEncoder.stable.encode(format)) ?? Data())
    hash.update((try? JSONEncoder.stable.encode(trial.arm.mitigationsExceptGroupAdjustment)) ?? Data())
    hash.update(sorted.map(\.key).joined(separator: "\n"))
    // With a `mask_fraction`, the split decides which masks are used.
    hash.update(Data(step.mitigations.flatMap(\.masks.isUsed).map { $0 ? 1 : 0 }))
    hash.update(images.predictedRegions.values.map(\.digest).sorted().joined())
    let source = FeatureSource(
      name: "changed \(hash.hexDigest) \(trial.imageSeed) \(versions)", imageCount: versions * training.count
    ) { indices in
      let pixels = indices.flatMap { index -> [Float] in
        let (version, image) = index.quotientAndRemainder(dividingBy: training.count)
        let original = training.tensor([image], channels: network.imageChannels)
        let active: [MaskedMitigation] = step.mitigations.map { ($0, $0.masks.masks(of: [image])) }
        return step.applying(active, to: original, of: [image], epoch: version).array
      }
      return Tensor(Shape([indices.count] + network.inputShape.sizes), pixels)
    }
    let indexByPosition = Dictionary(sorted.enumerated().map { ($1.position, $0) }) { first, _ in first }
    let ownIndices = ownPositions.compactMap { indexByPosition[$0] }
    return (source, (0..<versions).flatMap { version in ownIndices.map { $0 + version * training.count } })
  }

  /// Returns a text that identifies all that mitigations use of an image: its fold, its pixels and its mask.
  private static func contentKey(ofImageAt position: Int, in sets: ImageSets) -> String {
    let image = sets.image(at: position)
    let mask = blake2b(Data(image.mask(of: 0)))
    return "\(image.fold(of: 0)) \(image.fingerprint(of: 0)) \(image.hasMask[0]) \(mask)"
  }
}

/// A mitigation with what it has prepared for one training.
private struct AppliedMitigation {
  let mitigation: any Mitigation
  let masks: MitigationMasks
  let delayEpochs: Int

  /// The term of the mitigation in the loss; `nil` if there is none or its weight is 0.
  let lossTerm: Objective.WeightedLoss?

  /// - Parameter seed: the seed of the experiment's images.
  init(_ settings: MitigationSettings, to images: TrialImages, _ network: Network, seed: UInt64) {
    mitigation = settings.implementation
    masks = MitigationMasks(settings.mask, of: images, fraction: settings.maskFraction, seed: seed)
    delayEpochs = settings.delayEpochs
    let term = mitigation.lossTerm(for: network, masks: masks)
    lossTerm = term?.weight == 0 ? nil : term
  }
}
