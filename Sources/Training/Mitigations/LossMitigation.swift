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
    case let loss as any HeatmapLoss: settings.loss(of: loss)
    case let loss as any ExplanationLoss: loss
    default: preconditionFailure("`\(type.name)` is neither a HeatmapLoss nor an ExplanationLoss")
    }
  }
}

extension MitigationKind {
  /// Creates the type of mitigation that adds a loss.
  package init(_ loss: any NamedLoss.Type) {
    let penalizesInputGradients = loss.weightScaleExponent > 0
    var fields = MitigationField.forLoss(usingMaps: loss.usesActivationMaps, ofContrast: loss.explainsContrast)
    if penalizesInputGradients { fields.insert(.scale) }
    self.init(
      name: loss.name, title: loss.title, definition: loss.definition, reference: loss.reference, origin: loss.origin,
      fields: fields, defaultWeight: loss.defaultWeight, requirement: .masks,
      input: loss.usesActivationMaps ? .targetLayers : .allLayers, needsUniformLastLayer: loss.needsUniformLastLayer,
      effects: penalizesInputGradients ? [.penalizesInputGradients] : []
    ) {
      LossMitigation(loss, $0)
    }
  }
}
