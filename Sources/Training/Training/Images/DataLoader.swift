import Attribution
import Autodiff
import Images
import Kernels
import Mitigations
import Models
import Networks
import Parallelism
import Randomness
import Studies

/// Makes the batches of a training: shuffles and augments the images, lets the mitigations change them, and adds their
/// masks. A batch depends only on its images, its epoch and the trial's seed, so that a resumed training gets the same,
/// on any device and with any number of threads.
package struct DataLoader {
  /// A mitigation, and its masks of a batch.
  package typealias MaskedMitigation = (applied: AppliedMitigation, masks: BatchMasks)

  package struct Batch {
    package let input: ModelInput.Values
    let classes: [Int]

    /// The indices of the training images.
    let indices: [Int]

    /// The mitigations' offsets to the logits, image by image; empty if there are none.
    let logitOffsets: [Float]

    /// The mitigations that have begun by the epoch.
    package let mitigations: [MaskedMitigation]

    /// Up to half of the images, followed by their `Mitigation.pairedPixels`; `nil` for none.
    let pairs: Tensor?

    /// What takes the place of `classes` for a shared network; otherwise `nil`.
    let labels: LabelBatch?
  }

  package var prefetcher = Prefetcher.forDefaultDevice
  let mitigations: [AppliedMitigation]
  private let input: ModelInput
  private let seed: UInt64
  private let batchSize: Int
  private let imageShape: Shape
  private let augmentation: Augmentation

  /// `nil` if the images are shuffled, and the arm has its own loss.
  let reweighting: (any Reweighting)?

  /// The mitigations' offsets to the logits of each training image; empty if there are none.
  private let logitOffsets: [[Float]]

  /// `nil` unless several labels share the network.
  private let targets: LabelTargets?
  private let settings: TrainingSettings

  /// - Parameter input: the training images of `images`, or their features.
  package init(trial: Trial, network: Network, images: TrialImages, input: ModelInput) {
    self.init(trial: trial, network: network, images: images, input: input, targets: nil)
  }

  init(trial: Trial, network: Network, images: TrialImages, input: ModelInput, targets: LabelTargets?) {
    let settings = trial.settings
    self.settings = settings
    self.targets = targets
    self.input = input
    seed = trial.seed
    batchSize = settings.batchSize
    imageShape = network.inputShape
    augmentation = settings.augmentation
    reweighting = settings.mitigations.compactMap { $0.implementation.reweighting(of: input.images) }.first
    mitigations =
      targets?.mitigations
      ?? settings.mitigations.map { AppliedMitigation($0, to: images, network, seed: trial.imageSeed) }
    logitOffsets = settings.mitigations.logitOffsets(of: images.training)
  }

  var trainingImages: ImageDataset { input.images }

  /// The number of batches per epoch. The last one may be smaller than the others.
  var batchCount: Int { (trainingImages.count + batchSize - 1) / batchSize }

  /// Returns the indices of the images of each batch of an epoch.
  package func shuffledIndices(using random: inout RandomGenerator) -> [[Int]] {
    let order = reweighting?.order(using: &random) ?? random.permutation(of: trainingImages.count)
    return ImageBatch.ranges(order.count, size: batchSize).map { Array(order[$0]) }
  }

  /// Calls `body` with the position and the contents of each of some batches, while the next ones are loaded.
  /// - Parameters:
  ///   - batches: a part of `shuffledIndices`.
  ///   - epoch: the index of the epoch, from 0.
  package func forEachBatch(_ batches: ArraySlice<[Int]>, epoch: Int, _ body: (Int, Batch) throws -> Void) throws {
    try prefetcher.forEach(Array(batches.indices)) { position in
      // An image that is drawn several times in an epoch gets another augmentation in each batch.
      try load(batches[position], epoch: epoch, draw: reweighting != nil ? epoch * batchCount + position : epoch)
    } body: { position, loaded in
      let indices = batches[position]
      let batch = Batch(
        input: try input.values(loaded.input), classes: trainingImages.classIndices(indices),
        indices: indices,
        logitOffsets: logitOffsets.isEmpty ? [] : indices.flatMap { logitOffsets[$0] }, mitigations: loaded.mitigations,
        pairs: try loaded.pairs?.tensor(),
        labels: targets.map { LabelBatch(indices, of: $0, guided: loaded.guided, settings: settings) })
      try body(position, batch)
    }
  }

  /// Returns the pixels of an image after all mitigations have changed it.
  func changedPixels(of image: Int, epoch: Int) -> [Float] {
    pixels(at: 0, of: [image], changedBy: masked(mitigations, for: [image], draw: epoch), epoch: epoch, draw: epoch)
  }

  /// - Parameter draw: the number on which the augmentation of an image depends.
  private func load(_ batch: [Int], epoch: Int, draw: Int) throws -> (
    input: PendingTensor, mitigations: [MaskedMitigation], guided: [Int?], pairs: PendingTensor?
  ) {
    let begun = mitigations.indices.filter { epoch >= mitigations[$0].settings.delayEpochs }
    let (active, guided) =
      targets.map { masked(begun, ofLabels: $0, for: batch, draw: draw) }
      ?? (masked(begun.map { mitigations[$0] }, for: batch, draw: draw), [])
    if let features = input.features {
      // There may be several versions of all images, one after the other.
      let first = epoch % input.versionCount * trainingImages.count
      return (try features.load(batch.map { first + $0 }), active, guided, nil)
    }
    let images = PendingTensor(stacking: batch.count, of: imageShape) {
      pixels(at: $0, of: batch, changedBy: active, epoch: epoch, draw: draw)
    }
    return (images, active, guided, pairs(in: batch, active, epoch: epoch, draw: draw))
  }

  private func pairs(in batch: [Int], _ active: [MaskedMitigation], epoch: Int, draw: Int) -> PendingTensor? {
    guard let (applied, masks) = active.first(where: { $0.applied.settings.type.effects.contains(.pairsImages) }),
      applied.lossTerm != nil
    else { return nil }
    let pairs = batch.indices.prefix((batch.count + 1) / 2).compactMap { position in
      let own = pixels(at: position, of: batch, changedBy: active, epoch: epoch, draw: draw)
      let image = BatchImage(at: position, of: masks, epoch: epoch, trialSeed: seed, channels: imageShape[2]) { own }
      return applied.mitigation.pairedPixels(of: image).map { (own: own, copy: $0) }
    }
    let all = pairs.map(\.own) + pairs.map(\.copy)
    return all.isEmpty ? nil : PendingTensor(stacking: all.count, of: imageShape) { all[$0] }
  }

  private func masked(_ mitigations: [AppliedMitigation], for batch: [Int], draw: Int) -> [MaskedMitigation] {
    mitigations.map { ($0, masks(of: $0, for: batch, seeds: batch.map { augmentationSeed(of: $0, draw: draw) })) }
  }

  /// Returns some mitigations with the masks of one label per image, and these labels.
  private func masked(_ indices: [Int], ofLabels targets: LabelTargets, for batch: [Int], draw: Int)
    -> ([MaskedMitigation], [Int?])
  {
    guard !indices.isEmpty else { return ([], []) }
    let guided = batch.map { image in
      let seed = augmentationSeed(of: image, draw: draw)
      return targets.guidedLabel(of: image, seed: seed) { masks(of: $0, for: [$1], seeds: [seed]) }
    }
    let active = indices.map { index in
      (mitigations[index], BatchMasks(joining: guided.map { $0?.masks[index] }, like: mitigations[index].masks))
    }
    return (active, guided.map { $0?.label })
  }

  private func masks(of applied: AppliedMitigation, for batch: [Int], seeds: [UInt64]) -> BatchMasks {
    let masks = applied.masks
    guard augmentation.changesImages else { return masks.masks(of: batch) }
    // With `MaskKind.otherImage`, the masks of other images need the transforms of the images that get them.
    let augmented = augmentation.applyToMasks(of: masks.maskedImages(masks.sources(of: batch)), seeds: seeds)
    return masks.masks(of: batch, augmented: augmented)
  }

  /// Returns an image of a batch after its augmentation and the changes of some mitigations.
  private func pixels(at position: Int, of batch: [Int], changedBy active: [MaskedMitigation], epoch: Int, draw: Int)
    -> [Float]
  {
    let index = batch[position]
    let channels = imageShape[2]
    var pixels = augmentation.pixels(
      of: index, in: trainingImages, channels: channels, seed: augmentationSeed(of: index, draw: draw))
    for (applied, masks) in active where applied.settings.input == .changedImages {
      let image = BatchImage(at: position, of: masks, epoch: epoch, trialSeed: seed, channels: channels) {
        [pixels] in pixels
      }
      pixels = applied.mitigation.changedPixels(of: image) ?? pixels
    }
    return pixels
  }

  private func augmentationSeed(of image: Int, draw: Int) -> UInt64 {
    RandomGenerator.derive(seed, "augmentation", "\(draw)", "\(image)")
  }
}

/// A mitigation with what it has prepared for one training.
package struct AppliedMitigation {
  let mitigation: any Mitigation
  let masks: MitigationMasks
  let settings: MitigationSettings

  /// The term of the mitigation in the loss; `nil` if there is none or its weight is 0.
  let lossTerm: Objective.WeightedLoss?

  /// - Parameter seed: the seed of the experiment's images.
  init(_ settings: MitigationSettings, to images: TrialImages, _ network: Network, seed: UInt64) {
    mitigation = settings.implementation
    masks = images.masks(for: settings, seed: seed)
    self.settings = settings
    let term = mitigation.lossTerm(for: network, masks: masks)
    lossTerm = term?.weight == 0 ? nil : term
  }
}
