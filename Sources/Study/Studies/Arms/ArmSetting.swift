import Mitigations

/// A setting in which arms can differ. Those with `requiresMitigation` are properties of `MitigationSettings`.
package enum ArmSetting: CaseIterable, Sendable {
  case classificationLoss, classWeights, labelSmoothing
  case mitigation, attributionMethod, targetLayers, targetClass, fill, mask, startEpoch, mitigationWeight
  case initialWeights, lastLayerInit, trainableLayers, head, batchNorm
  case optimizer, weightDecay, learningRate, learningRateMultipliers, learningRateSchedule, maxGradientNorm
  case averageDecay, epochs, patience, keep, batchSize, refit
  case model, heatmapLayers, augmentation

  /// Whether the setting has an effect only if a model is trained in steps, and not solved for.
  package var requiresSteps: Bool {
    let settings: [ArmSetting] = [
      .labelSmoothing, .lastLayerInit, .weightDecay, .learningRate, .learningRateMultipliers, .learningRateSchedule,
      .maxGradientNorm, .averageDecay, .epochs, .patience, .keep, .batchSize,
    ]
    return settings.contains(self)
  }

  /// Whether the setting configures the mitigation, and is undefined for arms without one.
  package var requiresMitigation: Bool {
    [.attributionMethod, .targetLayers, .targetClass, .fill, .mask, .startEpoch, .mitigationWeight].contains(self)
  }
}

extension Arm {
  package func hasSame(_ setting: ArmSetting, as other: Arm) -> Bool {
    func agree(on value: (MitigationSettings) -> some Equatable) -> Bool {
      mitigations.map(value) == other.mitigations.map(value)
    }

    if setting.requiresSteps, isSolved || other.isSolved { return true }
    guard ranges(for: setting) == other.ranges(for: setting) else { return false }
    return switch setting {
    case .model: model?.kind == other.model?.kind
    case .heatmapLayers: model?.targetLayers == other.model?.targetLayers
    case .augmentation: model?.augmentation == other.model?.augmentation
    case .classificationLoss: classificationLoss == other.classificationLoss
    case .classWeights: classWeights == other.classWeights
    case .labelSmoothing: labelSmoothing == other.labelSmoothing
    case .mitigation: agree(on: \.type)
    case .attributionMethod: agree(on: \.optimizedMethod)
    case .targetLayers: agree(on: \.targetLayers)
    case .targetClass: agree(on: \.targetClass)
    case .fill: agree(on: \.fill)
    case .mask: agree(on: \.mask) && agree(on: \.maskFraction)
    case .startEpoch: agree { $0.startEpoch ?? 0 }
    case .mitigationWeight: agree(on: \.weight) && agree(on: \.weightRange) && agree { $0.scalesWeight == true }
    case .initialWeights: initialWeights == other.initialWeights
    case .lastLayerInit: (lastLayerInit ?? .nearZero) == (other.lastLayerInit ?? .nearZero)
    case .trainableLayers: trainableLayers == other.trainableLayers
    case .head: head == other.head
    case .batchNorm: (batchNorm ?? .batch) == (other.batchNorm ?? .batch)
    case .optimizer: optimizer == other.optimizer
    case .weightDecay: weightDecay == other.weightDecay
    case .learningRate: learningRate == other.learningRate
    case .learningRateMultipliers: learningRateMultipliers == other.learningRateMultipliers
    case .learningRateSchedule: learningRateSchedule == other.learningRateSchedule
    case .maxGradientNorm: maxGradientNorm == other.maxGradientNorm
    case .averageDecay: averageDecay == other.averageDecay
    case .epochs: epochs == other.epochs
    case .patience: patience == other.patience
    case .keep: keep == other.keep
    case .batchSize: batchSize == other.batchSize
    case .refit: refit == other.refit
    }
  }

  /// Settings in which two arms differ. If they have different numbers of mitigations, the settings of these aren't
  /// listed separately.
  package func differences(from other: Arm) -> [ArmSetting] {
    let hasOtherCount = mitigations.count != other.mitigations.count
    return ArmSetting.allCases.filter { !hasSame($0, as: other) && !(hasOtherCount && $0.requiresMitigation) }
  }
}
