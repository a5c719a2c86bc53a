import Documents
import Files
import Images
import Mitigations
import Networks
import Search

extension Arm {
  package static let fields = ArmSetting.all.map(\.definition)
}

/// Reads the settings of an arm, resolves its defaults, and validates it against its network and dataset.
struct ArmReader {
  /// The fields of the arm, with a single value in place of each grid or distribution.
  let fields: DocumentFields

  let model: ArmModel
  let experiment: Experiment

  /// The weight decay of AdamW for a head on a frozen backbone, at its default learning rate.
  private static let headWeightDecay = 0.1

  /// Whether the network is unknown. A study file is first checked without any other file, and then read again.
  private var isProvisional: Bool { model.network == nil }

  /// Whether the user has chosen a learning rate. The defaults are then Adam without a schedule, as in plain PyTorch.
  /// Otherwise they are those that were tuned with the default learning rate: AdamW with warm-up and decay.
  private var hasExplicitLearningRate: Bool { fields[ArmSetting.learningRateName] != nil }

  /// - Parameter ranges: the ranges of the search space. In `fields`, each is replaced by its upper bound.
  func arm(named name: String, ranges: [SearchDimension]) throws -> Arm {
    var arm = try armWithoutGradientDescent(named: name)
    if fields["optimizer"] == nil { arm.optimizer = defaultOptimizer(for: arm) }
    // A provisional linear probe may turn out to need gradient descent, so that these settings are checked too.
    if arm.isLinearProbe, !isProvisional {
      arm.classWeights = .balanced
    } else {
      try readGradientDescent(into: &arm)
    }
    if let field = fields["class_weights"] {
      arm.classWeights = try ClassWeights(field, classes: experiment.source.format.classes)
    }
    try validate(arm)
    if !arm.isLinearProbe { try validate(arm, atLowerBoundsOf: ranges) }
    return arm
  }

  /// Reads the settings that apply to all optimizers.
  private func armWithoutGradientDescent(named name: String) throws -> Arm {
    // A linear probe has none of these three settings (see `Arm.uses`), and is stored and hashed with these values.
    var arm = Arm(name: name, learningRate: 0, epochs: 1, batchSize: 1)
    arm.model = model.kind
    arm.targetLayers = model.targetLayers
    arm.weights = model.weights
    arm.inputNormalization = model.inputNormalization
    try fields.read(ArmSetting.all.filter { !$0.requiresGradientDescent }.compactMap(\.reader), into: &arm)

    let requested = try fields[ArmSetting.mitigationName].map(RequestedMitigation.list) ?? []
    let recommended = recommendedMitigation(for: arm)
    arm.mitigations = requested.map { $0.settings ?? MitigationSettings(recommended) }
    if requested.contains(.recommended) { arm.recommendation = recommended }
    return arm
  }

  /// Returns the meaning of `mitigation: recommended`. Without masks, a transformer's attention can mark the objects.
  private func recommendedMitigation(for arm: Arm) -> MitigationKind {
    let source = experiment.source
    let hasAttention = arm.isPretrained && model.network?.hasAttentionOverFeatureMap == true
    let masksMarkObjects = source.mayHaveMasks ? !source.format.masksMarkIrrelevantRegion : hasAttention
    return .recommended(masksMarkObjects: masksMarkObjects, isBackboneFrozen: arm.trainsPretrainedHead)
  }

  /// Returns L-BFGS if a mitigation needs it, or if a linear probe is possible and no field implies gradient descent.
  private func defaultOptimizer(for arm: Arm) -> OptimizerKind {
    guard arm.mitigationRequiringLinearProbe == nil else { return .lbfgs }
    let adam: OptimizerKind = hasExplicitLearningRate ? .adam : .adamw
    guard let network = model.network, !impliesGradientDescent else { return adam }
    return arm.linearProbeError(on: network, format: experiment.source.format) == nil ? .lbfgs : adam
  }

  /// Whether a field such as `epochs` or `augmentation` is set, which only gradient descent uses.
  private var impliesGradientDescent: Bool {
    // `last_layer_init` does not count: studies set it for all arms, of which only some use gradient descent.
    let settings = ArmSetting.forGradientDescent.filter { $0.property != \Arm.lastLayerInit }
    // Even `{rotation: 0}` counts, so that all arms of a grid over an augmentation use the same optimizer.
    return settings.contains { fields[$0.name] != nil } || fields["augmentation"]?.node.fields != nil
  }

  /// Sets the defaults of gradient descent, and reads its settings.
  private func readGradientDescent(into arm: inout Arm) throws {
    arm.applyTrainingDefaults(imageCount: experiment.images.training)
    arm.batchSize = min(arm.batchSize, experiment.minTrainingImageCount)
    arm.learningRateSchedule = hasExplicitLearningRate ? .constant : .warmupLinearDecay
    let usesHeadWeightDecay = !hasExplicitLearningRate && arm.optimizer == .adamw && arm.trainsPretrainedHead
    arm.weightDecay = usesHeadWeightDecay ? Self.headWeightDecay : arm.optimizer.defaultWeightDecay
    if arm.mitigations.contains(where: \.type.needsUniformLastLayer) { arm.lastLayerInit = .uniform }
    try fields.read(ArmSetting.forGradientDescent.compactMap(\.reader), into: &arm)
  }

  /// Throws if the settings conflict with each other, the network or the dataset.
  private func validate(_ arm: Arm) throws {
    let network = model.network
    if let error = arm.validationError(in: experiment, network: network) { throw fields.mapping.error(error) }
    if let field = fields["class_weights"] {
      let batchSize = arm.isLinearProbe ? nil : arm.batchSize
      try arm.classWeights.check(field, classCount: network?.classCount, batchSize: batchSize)
    }
    if let network, let error = arm.mitigations.map({ arm.noEffectError(of: $0, in: network) }).firstError {
      throw fields.mapping.error(error)
    }
  }

  /// Throws if the lower bound of an integer range is invalid, such as fewer `epochs` than a mitigation is delayed by.
  private func validate(_ arm: Arm, atLowerBoundsOf ranges: [SearchDimension]) throws {
    for range in ranges {
      guard case .integer(let low, _) = range.distribution else { continue }
      var lowest = arm
      NumericSetting(named: range.name)?.apply(&lowest, Double(low))
      try validate(lowest)
    }
  }
}
