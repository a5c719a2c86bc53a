import Attribution
import Autodiff
import Images
import Kernels
import Models
import Networks

/// Classifies only the features in the regions of the masks, which a linear layer, the localizer, learns to find. New
/// images need no mask.
struct RegionPooling: Mitigation {
  let settings: MitigationSettings

  func unsupportedLayer(of network: Network) -> String? {
    (try? network.poolingByRegions(regionCount: 1)) == nil ? network.layers.last?.name : nil
  }

  func replacingHead(of network: Network, for format: ImageFormat) -> Network {
    // `unsupportedLayer` rejects the networks for which this throws.
    (try? network.poolingByRegions(regionCount: MaskRegions(format).count)) ?? network
  }

  func willBeginTraining(_ model: inout some UntrainedModel) throws {
    let network = model.network
    // Random features change too much in the first steps for a fit to be of use.
    guard model.isPretrained || !trainsLocalizer(of: network) else { return }
    let parameters = try model.localizer(maskFraction: settings.maskFraction).network.parameters
    model.setInitialWeights(parameters.values(of: Network.localizerParameterNames))
  }

  func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss? {
    trainsLocalizer(of: network) ? Objective.WeightedLoss(LocalizerLoss(), weight: settings.weight) : nil
  }

  private func trainsLocalizer(of network: Network) -> Bool {
    guard let first = network.firstTrainedLayerIndex, let regionIndex = network.regionLayerIndex else { return false }
    return first < regionIndex
  }
}

/// The cross-entropy between the localizer's map and the masks, as a mean over the cells.
private struct LocalizerLoss: ExplanationLoss {
  var layers: [String] { [Network.localizerLayer] }

  var needsInputGradients: Bool { false }

  func callAsFunction(_ batch: TrainingBatch, _: any ClassificationLoss, _: Tensor) -> Tensor {
    guard let regionFractions = batch.regionFractions else {
      preconditionFailure("this loss requires a batch with the regions of its masks")
    }
    let logits = batch.outputs.activations(of: Network.localizerLayer)
    var targets = regionFractions(batch.outputs.mapGeometry(of: Network.localizerLayer))
    if let hasMask = batch.hasMask {
      targets = targets * Tensor([hasMask.count, 1, 1, 1], hasMask.map { $0 ? 1 : 0 })
    }
    let cells: Shape = [logits.shape.count / logits.shape[3], logits.shape[3]]
    return (targets.reshaped(cells) * logSoftmax(logits.reshaped(cells))).sum() * (-1 / Float(cells[0]))
  }
}

extension MitigationKind {
  package static let regionPooling = MitigationKind(
    name: "region_pooling", title: "region pooling",
    definition: """
      a linear layer on the last feature map learns from the masks of the training images which cells show each \
      region, and the classifier takes the mean features of each region, weighted by the squared probabilities; \
      if earlier layers are trained, the cross-entropy between map and masks is added to the loss
      """,
    origin: "It is heatsweep’s own form of masked average pooling.",
    fields: [.weight, .maskFraction], requirement: .masks, negativeMask: .emptyInSample, effects: [.poolsRegions]
  ) { RegionPooling(settings: $0) }
}
