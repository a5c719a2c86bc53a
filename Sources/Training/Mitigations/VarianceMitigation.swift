import Attribution
import Autodiff
import Models
import Networks

/// Adds the `VarianceLoss`, in the form that suits the head and the optimizer.
///
/// On frozen layers, the map of a class with the weights w is w · x at a cell x. Its variance over the background is
/// wᵀ S w, where S is the covariance of these cells, so that L-BFGS can still fit the head.
struct VarianceMitigation: Mitigation {
  let settings: MitigationSettings

  private var loss: VarianceLoss { VarianceLoss(method: settings.activationMap, layers: settings.targetLayers) }

  func conflict(with arm: ArmContext) -> String? {
    if arm.mitigations.contains(where: { $0.type.effects.contains(.poolsRegions) }) {
      guard settings.method != .hirescam || !settings.targetLayers.isEmpty || settings.mask != .inside else {
        return nil
      }
      return """
        with region pooling, `variance` uses the pooled map and region; remove `method`, `target_layers` and `mask`
        """
    }
    return arm.conflictWithProbePenalty(of: MitigationKind.variance)
  }

  func problem(in network: Network, withMasks makeMasks: () -> MitigationMasks) -> String? {
    let masks = makeMasks()
    let geometries = (loss.layers.isEmpty ? network.attributionLayers : loss.layers).compactMap(
      network.mapGeometry(ofLayer:))
    let hasBackground = masks.isUsed.indices.lazy.filter { masks.isUsed[$0] }.map { masks.masks(of: [$0]) }.contains {
      image in
      geometries.contains { VarianceLoss.backgroundCells(outside: image.penalties($0)).array.contains(1) }
    }
    guard !hasBackground else { return nil }
    return """
      no cell of its heatmaps lies wholly in the irrelevant region, so that the loss is always 0; set `target_layers` \
      to a layer with smaller cells, enlarge that region, or choose another `mitigation`
      """
  }

  func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss? {
    let pooled: (any ExplanationLoss)? = PooledVarianceLoss(of: network)
    return Objective.WeightedLoss(pooled ?? loss, weight: settings.weight)
  }

  func probePenalty(
    for network: FittedNetwork, images: BatchedImages, masks: MitigationMasks, seed: UInt64
  ) throws -> QuadraticPenalty? {
    guard settings.weight > 0 else { return nil }
    let background = BackgroundSample(input: images, network: network, seed: seed)
    let covariance =
      try network.localizerInputIndex == nil
      ? background.covariance(for: loss, outside: masks) : background.covarianceOutsidePredictedRegions()
    return covariance.map { QuadraticPenalty(matrix: $0 * Float(settings.weight / Double(network.network.classCount))) }
  }
}

/// The `VarianceLoss` for a head that pools regions. The pooling hides the background from gradients, so that the maps
/// are those of the classifier alone, applied to each cell.
private struct PooledVarianceLoss: ExplanationLoss {
  private let featureLayer: String

  /// Returns `nil` unless the network pools regions.
  init?(of network: Network) {
    guard let index = network.localizerInputIndex else { return nil }
    featureLayer = network.layers[index].name
  }

  var layers: [String] { [featureLayer, Network.regionLayer] }

  var needsInputGradients: Bool { false }

  func callAsFunction(_ batch: TrainingBatch, _: any ClassificationLoss, _: Tensor) -> Tensor {
    let features = batch.outputs.activations(of: featureLayer)
    let channels = features.shape[3]
    let cells = features.reshaped([features.shape.count / channels, channels])
    let kernel = batch.model.parameters["\(Network.regionClassifierLayer)/kernel"]
    let centered = kernel - kernel.mean(axes: [1], keepingAxes: true)
    let mapsByRegion = stride(from: 0, to: kernel.shape[0], by: channels).map { first in
      matrixProduct(cells, centered.sliced(first..<first + channels, axis: 0))
    }
    return VarianceLoss.variance(of: concatenated(mapsByRegion), over: background(of: batch)) / Float(kernel.shape[1])
  }

  /// Returns the cells outside the masks or, for an image without one, those of `RegionMap.backgroundCells`.
  private func background(of batch: TrainingBatch) -> Tensor {
    let geometry = batch.outputs.mapGeometry(of: featureLayer)
    let count = batch.classes.count
    let masked = batch.backgroundCells(geometry).reshaped([count, geometry.cellCount])
    guard let hasMask = batch.hasMask else { return masked }
    let region = 1 - batch.outputs.activations(of: Network.regionLayer).detached.sliced(0..<1).reshaped(masked.shape)
    let predicted = (region.maximumOfRows().reshaped([count, 1]) / 2 - region).isBetween(0, .infinity)
    return masked + predicted * Tensor([count, 1], hasMask.map { $0 ? 0 : 1 })
  }
}

extension MitigationKind {
  package static let variance = MitigationKind(
    name: "variance", title: "variance loss",
    definition: """
      the variance of a class’s map over all cells of a batch that are outside the masks, averaged over the classes; \
      maps are multiplied by their number of cells, and their mean over the classes is subtracted
      """,
    origin: "This loss on class activation maps (Zhou et al., 2016) is heatsweep’s own.",
    fields: MitigationField.forLoss(usingMaps: true, ofContrast: true), defaultWeight: 16, requirement: .masks,
    input: .targetLayers, negativeMask: .empty, effects: [.penalizesVariance]
  ) { VarianceMitigation(settings: $0) }
}
