import Attribution
import Autodiff
import Images
import Models
import Networks

/// A training method against shortcuts, as hooks that the trainer calls. All hooks do nothing by default.
///
/// If an arm has several mitigations, each hook is called for all of them, in the order of the study file. The trainer
/// selects the masks, and skips the hooks of batches before `MitigationSettings.delayEpochs`. Hooks have no state, and
/// derive random numbers from the seeds that they get, so that a resumed training gives the same model.
package protocol Mitigation: Sendable {
  /// The input that the hooks need in a training step.
  var input: MitigationInput { get }

  /// The annotation that the dataset must have; `nil` for none.
  var requirement: MitigationRequirement? { get }

  /// The mask of the images of `ImageFormat.backgroundClass`.
  var negativeMask: NegativeMask { get }

  /// Returns the first layer that the mitigation does not support, or `nil` if it supports all.
  func unsupportedLayer(of network: Network) -> String?

  /// Returns the network that is trained, tested and exported, which may compute its logits in another way.
  func replacingHead(of network: Network, for format: ImageFormat) -> Network

  /// Prepares the model or its images before the first epoch. Called again if the training is resumed.
  func willBeginTraining(_ model: inout some UntrainedModel) throws

  /// Returns new pixels for an image of a batch, or `nil` to leave it unchanged. Called on several threads, and only
  /// if `input` is `.changedImages`.
  func changedPixels(of image: BatchImage) -> [Float]?

  /// Returns the term that is added to the loss of each batch, or `nil` for none. Called once per training.
  func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss?

  /// Returns the same term for a linear probe, or `nil` for none; see `MitigationKind.hasQuadraticLoss`.
  /// - Parameters:
  ///   - images: the training images, which `masks` belong to.
  ///   - seed: the seed for samples of them, which all trials of an experiment share.
  func probePenalty(
    for network: FittedNetwork, images: BatchedImages, masks: MitigationMasks, seed: UInt64
  ) throws -> QuadraticPenalty?

  /// Returns what is added to the logits of some images while the model is fitted to them, images x classes, or `nil`
  /// for nothing. The classification loss and the calibration get these offsets, and predictions never do.
  /// - Parameter images: all images of a split.
  func logitOffsets(of images: ImageDataset) -> [[Float]]?

  /// Returns the offsets for the calibration, by default the `logitOffsets`. A model that ignores the groups needs
  /// those of `group_adjustment`, or else its threshold would favor the frequent subgroups.
  func calibrationOffsets(of images: ImageDataset) -> [[Float]]?

  /// The step size of a `SubgroupLoss` on batches that are balanced over the subgroups; `nil` for the arm's own loss on
  /// shuffled images.
  var subgroupStepSize: Double? { get }

  /// Changes the model after its last epoch, before it is tested. Called again if a worker dies meanwhile.
  func didEndTraining(_ model: inout some RetrainableModel) throws
}

extension Mitigation {
  package var input: MitigationInput { .nothing }

  package var negativeMask: NegativeMask { input == .changedImages ? .borrowed : .missing }

  package func unsupportedLayer(of network: Network) -> String? {
    nil
  }

  package func replacingHead(of network: Network, for format: ImageFormat) -> Network {
    network
  }

  package func willBeginTraining(_ model: inout some UntrainedModel) throws {}

  package func changedPixels(of image: BatchImage) -> [Float]? {
    nil
  }

  package func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss? {
    nil
  }

  package func probePenalty(
    for network: FittedNetwork, images: BatchedImages, masks: MitigationMasks, seed: UInt64
  ) throws -> QuadraticPenalty? {
    nil
  }

  package func logitOffsets(of images: ImageDataset) -> [[Float]]? {
    nil
  }

  package func calibrationOffsets(of images: ImageDataset) -> [[Float]]? {
    logitOffsets(of: images)
  }

  package var subgroupStepSize: Double? { nil }

  package func didEndTraining(_ model: inout some RetrainableModel) throws {}
}

extension [MitigationSettings] {
  /// Returns the first `calibrationOffsets`, since all correct for the same groups; empty if there are none.
  package func calibrationOffsets(of images: ImageDataset) -> [[Float]] {
    compactMap { $0.implementation.calibrationOffsets(of: images) }.first ?? []
  }

  package var subgroupStepSize: Double? { compactMap(\.implementation.subgroupStepSize).first }

  /// Returns the sum of the mitigations' `logitOffsets`, images x classes; empty if none has any.
  package func logitOffsets(of images: ImageDataset) -> [[Float]] {
    let all = compactMap { $0.implementation.logitOffsets(of: images) }
    return all.dropFirst().reduce(all.first ?? []) { zip($0, $1).map { zip($0, $1).map(+) } }
  }
}

/// The input that a mitigation needs in a training step, which decides whether the outputs of frozen layers can be
/// stored.
package enum MitigationInput: Sendable {
  case nothing

  /// The activations of the arm's target layers.
  case targetLayers

  /// A forward pass from the pixels, such as for input gradients.
  case allLayers

  /// The images, which `Mitigation.changedPixels(of:)` changes.
  case changedImages
}

/// The mask that a mitigation gives an image without the finding that masks mark.
package enum NegativeMask: Sendable {
  /// None, since a loss that draws heatmaps into the mask has no target.
  case missing

  /// One in which everything is background.
  case empty

  /// The same, for only as many negative images as there are masks.
  case emptyInSample

  /// That of a positive image. If only positives were edited, the traces of the edit would reveal the class.
  case borrowed
}

/// An annotation of a dataset without which a mitigation cannot work.
package enum MitigationRequirement: Sendable {
  /// Masks, or a pretrained network whose attention finds the objects.
  case masks

  /// Images in which the shortcut is absent or misleads: a folder of them, or validation images with groups.
  case counterexamples

  /// A group for each image, such as its scanner.
  case groups
}

/// A training image in a batch.
package struct BatchImage {
  /// The index of the image in `MitigationMasks.images`.
  package let index: Int

  /// The number of the epoch, from 0.
  package let epoch: Int

  package let trialSeed: UInt64

  /// The number of channels of the network's input.
  package let channels: Int

  /// The masks of all training images, without augmentation.
  package let masks: MitigationMasks

  /// Whether the image has a mask after its augmentation.
  package let hasMask: Bool

  /// Returns whether each pixel is irrelevant, after the augmentation.
  package let irrelevantPixels: () -> [Bool]

  /// Returns height x width x channels, from -1 to 1, after the augmentation and the changes of earlier mitigations.
  package let pixels: () -> [Float]

  package init(
    at position: Int, of batch: BatchMasks, epoch: Int, trialSeed: UInt64, channels: Int,
    pixels: @escaping () -> [Float]
  ) {
    index = batch.indices[position]
    masks = batch.masks
    hasMask = batch.hasMask?[position] ?? true
    irrelevantPixels = { batch.irrelevantPixels(at: position) }
    self.epoch = epoch
    self.trialSeed = trialSeed
    self.channels = channels
    self.pixels = pixels
  }
}

/// A model before its first epoch.
package protocol UntrainedModel {
  /// The network, with the head that the mitigations need.
  var network: Network { get }

  var isPretrained: Bool { get }

  /// Returns a localizer on the initial layers of the network, which is fitted to the images after the steps so far.
  /// It has seen no test image. On pretrained layers, all arms and half of the folds share it.
  /// - Parameter maskFraction: see `MitigationSettings.maskFraction`.
  func localizer(maskFraction: Double) throws -> RegionLocalizer

  /// Replaces initial parameters of `network`, by their names.
  mutating func setInitialWeights(_ weights: [String: Tensor])

  /// Applies a step to all images, and stores it with the model.
  mutating func add(_ step: any ImageStep) throws
}

/// A model whose training has ended.
package protocol RetrainableModel {
  /// The dataset's counterexamples and as many other images of each class or, if it has groups, half of its
  /// validation patients; `nil` if it has neither.
  var counterexamples: ImageSets? { get }

  /// Replaces the head by one that is trained from random weights, while all other layers are frozen.
  /// - Parameter images: a selection from the dataset, such as `counterexamples`.
  mutating func retrainHead(on images: ImageSets, with settings: HeadTraining) throws

  /// Replaces the last layer by the mean of linear probes.
  /// - Parameter subsets: for each probe, the indices of its images in the training set of `images`.
  mutating func fitLastLayer(on images: ImageSets, subsets: [[Int]]) throws

  /// The seed of the trial.
  var seed: UInt64 { get }

  /// Reports a problem that does not stop the trial, in one line.
  var warn: (String) -> Void { get }
}

/// The settings for training a head with AdamW, on all images at once and with balanced class weights.
package struct HeadTraining: Sendable {
  package var learningRate: Double
  package var weightDecay: Double
  package var steps: Int

  package init(learningRate: Double, weightDecay: Double, steps: Int) {
    self.learningRate = learningRate
    self.weightDecay = weightDecay
    self.steps = steps
  }
}
