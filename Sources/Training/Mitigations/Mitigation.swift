import Attribution
import Autodiff
import Images
import Models
import Networks
import Randomness

/// A training method against shortcuts, as hooks that the trainer calls. All hooks do nothing by default.
///
/// Its `MitigationKind` describes it.
///
/// If an arm has several mitigations, each hook is called for all of them, in the order of the study file. The trainer
/// selects the masks, and skips the hooks of batches before `MitigationSettings.delayEpochs`. Hooks have no state, and
/// derive random numbers from the seeds that they get, so that a resumed training gives the same model.
package protocol Mitigation: Sendable {
  /// Returns an error message, with its fix, if the mitigation cannot work in an arm; otherwise `nil`.
  func conflict(with arm: ArmContext) -> String?

  /// Returns the reason, with its fix, why the loss term would have no effect with the masks of the training images;
  /// otherwise `nil`. It is called before any training.
  func problem(in network: Network, withMasks makeMasks: () -> MitigationMasks) -> String?

  /// Returns the first layer that the mitigation does not support, or `nil` if it supports all.
  func unsupportedLayer(of network: Network) -> String?

  /// Returns the network that is trained, tested and exported, which may compute its logits in another way.
  func replacingHead(of network: Network, for format: ImageFormat) -> Network

  /// Prepares the model or its images before the first epoch. Called again if the training is resumed.
  func willBeginTraining(_ model: inout some UntrainedModel) throws

  /// Returns new pixels for an image of a batch, or `nil` to leave it unchanged. Called on several threads, and only
  /// if `MitigationKind.input` is `.changedImages`.
  func changedPixels(of image: BatchImage) -> [Float]?

  /// Returns the edited copy that an image of a batch is paired with, or `nil` for none. Called on several threads, and
  /// only for `MitigationEffect.pairsImages`.
  func pairedPixels(of image: BatchImage) -> [Float]?

  /// Returns the term that is added to the loss of each batch, or `nil` for none. Called once per training.
  func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss?

  /// Returns the same term for a linear probe, or `nil` for none; see `MitigationKind.isQuadratic`.
  /// - Parameters:
  ///   - images: the training images, which `masks` belong to.
  ///   - seed: the seed for samples of them, which all trials of an experiment share.
  func probePenalty(
    for network: FittedNetwork, images: BatchedImages, masks: MitigationMasks, seed: UInt64
  ) throws -> QuadraticPenalty?

  /// Returns what is added to the logits of some images while the model is fitted to them, images x classes, or `nil`
  /// for nothing. Predictions never get these offsets.
  /// - Parameter images: all images of a split.
  func logitOffsets(of images: ImageDataset) -> [[Float]]?

  /// Returns how the training images are drawn and weighted, or `nil` for the arm's own loss on shuffled images.
  func reweighting(of images: ImageDataset) -> (any Reweighting)?

  /// Changes the model after its last epoch, before it is tested. Called again if a worker dies meanwhile.
  func didEndTraining(_ model: inout some RetrainableModel) throws
}

extension Mitigation {
  package func problem(in network: Network, withMasks makeMasks: () -> MitigationMasks) -> String? {
    nil
  }

  package func conflict(with arm: ArmContext) -> String? {
    nil
  }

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

  package func pairedPixels(of image: BatchImage) -> [Float]? {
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

  package func reweighting(of images: ImageDataset) -> (any Reweighting)? {
    nil
  }

  package func didEndTraining(_ model: inout some RetrainableModel) throws {}
}

extension [MitigationSettings] {
  /// Returns whether a mitigation learns from the groups of a dataset.
  package func usesGroups(of format: ImageFormat) -> Bool {
    contains { $0.type.requirement == .groups || ($0.type.requirement == .counterexamples && format.hasGroupColumn) }
  }

  /// Returns the sum of the mitigations' `logitOffsets`, images x classes; empty if none has any.
  package func logitOffsets(of images: ImageDataset) -> [[Float]] {
    let all = compactMap { $0.implementation.logitOffsets(of: images) }
    return all.dropFirst().reduce(all.first ?? []) { zip($0, $1).map { zip($0, $1).map(+) } }
  }
}

/// The settings of an arm with which a mitigation may conflict.
package struct ArmContext {
  /// All mitigations of the arm, in their order.
  package var mitigations: [MitigationSettings] = []

  package var isPretrained = false
  package var isLinearProbe = false

  /// Whether the `classification_loss` is the softmax cross-entropy.
  package var hasCrossEntropy = true

  /// Whether the field `class_weights` lists a weight for each class.
  package var listsClassWeights = false

  /// The network with the head that the mitigations need, and the format of its images; `nil` while they are unknown.
  package var model: (network: Network, format: ImageFormat)?

  package init() {}

  /// Returns an error message if the arm is a linear probe with too many inputs for a `QuadraticPenalty`.
  func conflictWithProbePenalty(of type: MitigationKind) -> String? {
    guard isLinearProbe, model?.network.headInputShape.count ?? 0 > QuadraticPenalty.maxInputs else { return nil }
    return """
      a linear probe (`optimizer: lbfgs`) with `\(type.name)` takes at most \(QuadraticPenalty.maxInputs) inputs; set \
      `optimizer: adamw` for all arms
      """
  }
}

/// The order in which training images are drawn, and a loss that adapts their weights from step to step.
package protocol Reweighting: Sendable {
  /// Returns the indices of the images of an epoch: as many as there are training images, perhaps with repetitions.
  func order(using random: inout RandomGenerator) -> [Int]

  /// Returns the classification loss for the images of a batch.
  /// - Parameter logWeights: the `ReweightedLoss.updatedLogWeights` of the previous step; `nil` in the first one.
  func loss(on batch: [Int], logWeights: Tensor?, labelSmoothing: Double) -> any ReweightedLoss
}

/// A classification loss with a weight for each subgroup, which checkpoints store.
package protocol ReweightedLoss: ClassificationLoss {
  /// Returns the logarithms of the weights that this step uses and passes on, 1 x subgroups, as constants.
  func updatedLogWeights(logits: Tensor, classes: [Int]) -> Tensor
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

  /// Replaces the head by one that is trained from random weights, while all other layers are frozen. Each step of
  /// AdamW sees all images, with balanced class weights.
  /// - Parameter images: a selection from the dataset, such as `counterexamples`.
  mutating func retrainHead(on images: ImageSets, steps: Int, learningRate: Double, weightDecay: Double) throws

  /// Replaces the last layer by the mean of linear probes.
  /// - Parameter subsets: for each probe, the indices of its images in the training set of `images`.
  mutating func fitLastLayer(on images: ImageSets, subsets: [[Int]]) throws

  /// The seed of the trial.
  var seed: UInt64 { get }

  /// Reports a problem that does not stop the trial, in one line.
  var warn: (String) -> Void { get }
}
