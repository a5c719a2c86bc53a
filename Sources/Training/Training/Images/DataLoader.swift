import Attribution
import Autodiff
import Images
import Kernels
import Mitigations
import Models
import Networks
import Randomness
import Studies

/// Makes the batches of a training: shuffles and augments the images, lets the mitigations change them, and adds their
/// masks. A batch depends only on its images, its epoch and the trial's seed, so that a resumed training gets the same.
struct DataLoader {
  /// A mitigation, and its masks of a batch.
  typealias MaskedMitigation = (applied: AppliedMitigation, masks: BatchMasks)

  struct Batch {
    let input: ModelInput.Values
    let classes: [Int]

    /// The mitigations' offsets to the logits, image by image; empty if there are none.
    let logitOffsets: [Float]

    /// The mitigations that have begun by the epoch.
    let mitigations: [MaskedMitigation]
  }

  let mitigations: [AppliedMitigation]
  private let input: ModelInput
  private let seed: UInt64
  private let batchSize: Int
  private let channels: Int

  /// The augmentation; `nil` if it changes no image.
  private let augmentation: Augmentation?

  /// The augmentation on the device; `nil` without augmentation, and if the images are in main memory.
  private let deviceAugmentation: DeviceAugmentation?

  /// The mitigations' offsets to the logits of each training image; empty if there are none.
  private let logitOffsets: [[Float]]

  /// - Parameter input: the training images of `images`, or their features.
  init(trial: Trial, network: Network, images: TrialImages, input: ModelInput) {
    let arm = trial.arm
    self.input = input
    seed = trial.seed
    batchSize = arm.batchSize
    channels = network.imageChannels
    augmentation = arm.augmentation.changesImages ? arm.augmentation : nil
    mitigations = arm.mitigations.map { AppliedMitigation($0, to: images, network, seed: trial.imageSeed) }
    logitOffsets = arm.mitigations.logitOffsets(of: images.training)
    if input.resident != nil, let augmentation {
      deviceAugmentation = DeviceAugmentation(
        augmentation, valuesPerImage: images.training.format.pixelsPerImage * network.imageChannels,
        bits: images.training.format.bits, seed: RandomGenerator.derive(trial.seed, "noise"))
    } else {
      deviceAugmentation = nil
    }
  }

  var trainingImages: ImageDataset { input.images }

  /// The number of batches per epoch. The last one may be smaller than the others.
  var batchCount: Int { (trainingImages.count + batchSize - 1) / batchSize }

  /// Returns the indices of the images of each batch of an epoch.
  func shuffledIndices(using random: inout RandomGenerator) -> [[Int]] {
    let order = random.permutation(of: trainingImages.count)
    return ImageBatch.ranges(order.count, size: batchSize).map { Array(order[$0]) }
  }

  /// - Parameter epoch: the index of the epoch, from 0.
  func batch(_ indices: [Int], epoch: Int) throws -> Batch {
    // `deviceAugmentation` changes the images later.
    let augmented = deviceAugmentation == nil ? augmented(indices, epoch: epoch) : nil
    let active: [MaskedMitigation] = mitigations.filter { epoch >= $0.delayEpochs }.map {
      ($0, masks(of: indices, $0.masks, augmented: augmented, epoch: epoch))
    }
    var values: ModelInput.Values =
      if let augmented {
        .pixels(augmented.tensor(indices.indices, channels: channels))
      } else {
        try input.values(inputIndices(of: indices, epoch: epoch), channels: channels)
      }
    if case .pixels(let pixels) = values {
      let transformed = deviceAugmentation?(pixels, seeds: augmentationSeeds(indices, epoch: epoch)) ?? pixels
      values = .pixels(applying(active, to: transformed, of: indices, epoch: epoch))
    }
    return Batch(
      input: values, classes: trainingImages.classIndices(indices),
      logitOffsets: logitOffsets.isEmpty ? [] : indices.flatMap { logitOffsets[$0] }, mitigations: active)
  }

  /// Returns the pixels of an image after all mitigations have changed it, without augmentation.
  func changedPixels(of image: Int, epoch: Int) -> [Float] {
    let all: [MaskedMitigation] = mitigations.map { ($0, $0.masks.masks(of: [image])) }
    return applying(all, to: trainingImages.tensor([image], channels: channels), of: [image], epoch: epoch).array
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
    batch.map { RandomGenerator.derive(seed, "augmentation", "\(epoch)", "\($0)") }
  }

  /// Lets the mitigations change the images. If the pixels are on a device, the changed images are computed again in
  /// main memory.
  private func applying(_ active: [MaskedMitigation], to pixels: Tensor, of batch: [Int], epoch: Int) -> Tensor {
    let changing = active.filter { $0.applied.mitigation.input == .changedImages }
    guard !changing.isEmpty else { return pixels }
    let isInMainMemory = pixels.buffer.deviceMemory == nil
    let original = isInMainMemory ? pixels.array : [Float](repeating: 0, count: pixels.shape.count)
    let imageSize = original.count / batch.count

    func originalPixels(at position: Int) -> [Float] {
      guard !isInMainMemory else { return Array(original[position * imageSize..<(position + 1) * imageSize]) }
      let image = batch[position]
      return augmented([image], epoch: epoch)?.pixels(of: 0, channels: channels)
        ?? trainingImages.pixels(of: image, channels: channels)
    }

    let changedImages = Threads.map(batch.count) { position -> [Float]? in
      var changed: [Float]?
      for (applied, masks) in changing {
        let image = BatchImage(at: position, of: masks, epoch: epoch, trialSeed: seed, channels: channels) {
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

/// A mitigation with what it has prepared for one training.
struct AppliedMitigation {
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
