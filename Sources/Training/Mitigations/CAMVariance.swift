import Attribution
import Autodiff
import Images
import Kernels
import Models
import Networks

/// `RegionPooling` with the `VarianceLoss`. Cells on an object also see its background, so that pooling alone leaves a
/// part of a shortcut.
struct CAMVariance: Mitigation {
  private let pooling: RegionPooling
  private let variance: VarianceMitigation

  /// - Parameter settings: their weight is that of the variance.
  init(_ settings: MitigationSettings) {
    var poolingSettings = MitigationSettings(.regionPooling)
    poolingSettings.maskFraction = settings.maskFraction
    pooling = RegionPooling(settings: poolingSettings)
    variance = VarianceMitigation(settings: settings)
  }

  func unsupportedLayer(of network: Network) -> String? {
    pooling.unsupportedLayer(of: network)
  }

  func replacingHead(of network: Network, for format: ImageFormat) -> Network {
    pooling.replacingHead(of: network, for: format)
  }

  func willBeginTraining(_ model: inout some UntrainedModel) throws {
    try pooling.willBeginTraining(&model)
  }

  func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss? {
    let terms = [pooling.lossTerm(for: network, masks: masks), variance.lossTerm(for: network, masks: masks)]
    return Objective.WeightedLoss(WeightedSum(terms: terms.compactMap(\.self)), weight: 1)
  }

  func probePenalty(
    for network: FittedNetwork, images: BatchedImages, masks: MitigationMasks, seed: UInt64
  ) throws -> QuadraticPenalty? {
    try variance.probePenalty(for: network, images: images, masks: masks, seed: seed)
  }
}

/// The sum of one or more losses that have the same masks.
private struct WeightedSum: ExplanationLoss {
  let terms: [Objective.WeightedLoss]

  var layers: [String] { terms.flatMap(\.loss.layers) }

  var needsInputGradients: Bool { terms.contains(where: \.loss.needsInputGradients) }

  func callAsFunction(_ batch: TrainingBatch, _ criterion: any ClassificationLoss, _ loss: Tensor) -> Tensor {
    terms.map { $0.loss(batch, criterion, loss) * Float($0.weight) }.total
  }
}

extension MitigationKind {
  package static let camVariance = MitigationKind(
    name: "cam_variance", title: "CAM variance loss",
    definition: """
      a linear head classifies the mean features within the predicted object mask, and the loss is the variance of its \
      class activation map (CAM) over the feature-map positions outside the masks of the training images, averaged \
      over the classes; if earlier layers are trained, the cross-entropy of the predicted mask is added
      """,
    origin: "This loss on class activation maps (Zhou et al., 2016) is heatsweep’s own.",
    fields: [.weight, .maskFraction], requirement: .masks, input: .targetLayers, negativeMask: .empty,
    effects: [.poolsRegions, .penalizesVariance], parts: [.regionPooling, .variance]
  ) { CAMVariance($0) }
}
