/// A setting in which arms can differ. Those with `requiresMitigation` are properties of `Mitigation`.
public enum ArmSetting: CaseIterable, Sendable {
  case classificationLoss, classWeights, labelSmoothing, mitigation, attributionMethod, targetLayers, targetClass, fill,
    mask

  case startEpoch, mitigationWeight, initialWeights, lastLayerInit, trainableLayers, batchNorm, optimizer, weightDecay,
    learningRate

  case learningRateMultipliers, learningRateSchedule, maxGradientNorm, averageDecay, epochs, patience, keep, batchSize

  /// Whether the setting configures the mitigation, and is undefined for arms without one.
  public var requiresMitigation: Bool {
    [.attributionMethod, .targetLayers, .targetClass, .fill, .mask, .startEpoch, .mitigationWeight].contains(self)
  }
}

extension Arm {
  public func hasSame(_ setting: ArmSetting, as other: Arm) -> Bool {
    let term = mitigation
    let otherTerm = other.mitigation
    if setting.requiresMitigation, (term == nil) != (otherTerm == nil) { return false }
    return switch setting {
    case .classificationLoss: classificationLoss == other.classificationLoss
    case .classWeights: classWeights == other.classWeights
    case .labelSmoothing: labelSmoothing == other.labelSmoothing
    case .mitigation: term?.type == otherTerm?.type
    case .attributionMethod: term?.optimizedMethod == otherTerm?.optimizedMethod
    case .targetLayers: term?.targetLayers == otherTerm?.targetLayers
    case .targetClass: term?.targetClass == otherTerm?.targetClass
    case .fill: term?.fill == otherTerm?.fill
    case .mask: term?.mask == otherTerm?.mask && term?.maskFraction == otherTerm?.maskFraction
    case .startEpoch: term?.startEpoch ?? 0 == otherTerm?.startEpoch ?? 0
    case .mitigationWeight:
      term?.weight == otherTerm?.weight && term?.weightRange == otherTerm?.weightRange
        && (term?.scalesWeight == true) == (otherTerm?.scalesWeight == true)
    case .initialWeights: initialWeights == other.initialWeights
    case .lastLayerInit: lastLayerInit ?? .nearZero == other.lastLayerInit ?? .nearZero
    case .trainableLayers: trainableLayers == other.trainableLayers
    case .batchNorm: batchNorm ?? .batch == other.batchNorm ?? .batch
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
    }
  }

  /// Settings in which two arms differ. If only one has a mitigation, its settings aren't listed separately.
  public func differences(from other: Arm) -> [ArmSetting] {
    let onlyOneHasMitigation = (mitigation == nil) != (other.mitigation == nil)
    return ArmSetting.allCases.filter { !hasSame($0, as: other) && !(onlyOneHasMitigation && $0.requiresMitigation) }
  }
}

extension Mitigation {
  /// The method whose maps the loss changes: an activation map or the input gradient; `nil` for other losses.
  public var optimizedMethod: AttributionMethodKind? {
    type.usesActivationMaps ? method : type.weightScaleExponent > 0 ? .inputGradient : nil
  }
}
