import Attribution
import Foundation
import Networks

/// A mitigation that adds one of `namedLosses` to the classification loss.
package struct LossMitigation: Mitigation {
  private let type: any NamedLoss.Type
  private let settings: MitigationSettings

  package init(_ type: any NamedLoss.Type, _ settings: MitigationSettings) {
    self.type = type
    self.settings = settings
  }

  package var input: MitigationInput {
    settings.type.usesActivationMaps && settings.targetLayers.isEmpty ? .targetLayers : .allLayers
  }

  package var requirement: MitigationRequirement? { .masks }

  package func unsupportedLayer(of network: Network) -> String? {
    type.unsupportedLayer(of: network)
  }

  package func lossTerm(for network: Network, masks: MitigationMasks) -> Objective.WeightedLoss? {
    var weight = settings.weight
    if settings.scalesWeight {
      let squaredDistance = masks.meanSquaredRegionDistance(channels: network.imageChannels)
      weight *= pow(squaredDistance, Double(type.weightScaleExponent))
    }
    return Objective.WeightedLoss(loss, weight: weight)
  }

  /// The loss without its weight.
  package var loss: any ExplanationLoss {
    switch type.init() {
    case let loss as any HeatmapLoss:
      MapFunctionLoss(
        loss, method: settings.activationMap,
        explainsPredictedClass: settings.targetClass == .predictedClass, layers: settings.targetLayers)
    case let loss as any ExplanationLoss: loss
    default: preconditionFailure("`\(type.name)` is neither a HeatmapLoss nor an ExplanationLoss")
    }
  }
}

extension MitigationKind {
  /// Creates the type of mitigation that adds a loss.
  package init(_ loss: any NamedLoss.Type) {
    self.init(
      name: loss.name, title: loss.title, mechanism: .namedLoss(loss), definition: loss.definition,
      reference: loss.reference, origin: loss.origin
    ) {
      LossMitigation(loss, $0)
    }
  }
}
