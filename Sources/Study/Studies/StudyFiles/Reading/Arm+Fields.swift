import Documents
import Files
import Images
import Mitigations
import Networks
import Search

extension Arm {
  package static let fields = ArmSetting.all.map(\.definition)

  /// The weight decay of AdamW for a head on a frozen backbone, at its default learning rate.
  private static let headWeightDecay = 0.1

  /// Reads the settings of an arm, resolves its defaults, and validates it against its network and images.
  ///
  /// A study is read twice: first without any other file, so that `model.network` may be `nil` and what depends on it
  /// is provisional, and then with its files. Each step needs the one before: model, mitigations, optimizer, the rest.
  /// - Parameter ranges: the ranges of the search space. In `fields`, each is replaced by its upper bound.
  init(name: String, _ fields: DocumentFields, ranges: [SearchDimension], model: ArmModel, in experiment: Experiment)
    throws
  {
    // These placeholders remain only in a linear probe, which L-BFGS fits without minibatches, epochs or a rate.
    self.init(name: name, learningRate: 0, epochs: 1, batchSize: 1)
    self.model = model.kind
    targetLayers = model.targetLayers
    weights = model.weights
    inputNormalization = model.inputNormalization
    try fields.read(ArmSetting.all.filter { !$0.requiresGradientDescent }.compactMap(\.reader), into: &self)
    try readMitigations(fields, network: model.network, source: experiment.source)

    let format = experiment.source.format
    if fields["optimizer"] == nil { optimizer = defaultOptimizer(fields, network: model.network, format: format) }
    // Without the network, it is unknown whether a linear probe is supported, so that all settings are read.
    if isLinearProbe, model.network != nil {
      classWeights = .balanced
    } else {
      try configureGradientDescent(fields, in: experiment)
    }
    if let field = fields["class_weights"] { classWeights = try ClassWeights(field, classes: format.classes) }
    for arm in [self] + variants(atLowerBoundsOf: ranges) {
      try arm.validate(fields, network: model.network, in: experiment)
    }
  }

  /// Reads the field `mitigation`. The meaning of `recommended` depends on the masks and the network.
  private mutating func readMitigations(_ fields: DocumentFields, network: Network?, source: ImageSource) throws {
    let requested = try fields[ArmSetting.mitigationName].map(RequestedMitigation.list) ?? []
    let canDeriveMasksFromAttention = isPretrained && network?.hasAttentionOverFeatureMap == true
    let hasObjectMasks = source.mayHaveMasks ? !source.format.masksMarkIrrelevantRegion : canDeriveMasksFromAttention
    let recommended = MitigationKind.recommended(
      masksMarkObjects: hasObjectMasks, isBackboneFrozen: trainsPretrainedHead)
    mitigations = requested.map { $0.settings ?? MitigationSettings(recommended) }
    if requested.contains(.recommended) { recommendation = recommended }
  }

  /// Returns L-BFGS if a mitigation needs it, or if a linear probe is possible and no field implies minibatches.
  /// Otherwise returns Adam or AdamW; see `usesPyTorchDefaults`.
  private func defaultOptimizer(_ fields: DocumentFields, network: Network?, format: ImageFormat) -> OptimizerKind {
    guard mitigationRequiringLinearProbe == nil else { return .lbfgs }
    // `last_layer_init` does not count: studies set it for all arms, of which only some use gradient descent.
    let setsHyperparameter = ArmSetting.forGradientDescent.contains {
      $0.property != \Arm.lastLayerInit && fields[$0.name] != nil
    }
    // Even a strength of 0 counts, so that all arms of a grid over an augmentation use the same optimizer.
    let setsAugmentation = fields["augmentation"]?.node.fields != nil
    if let network, !setsHyperparameter, !setsAugmentation, linearProbeError(on: network, format: format) == nil {
      return .lbfgs
    }
    return fields.usesPyTorchDefaults ? .adam : .adamw
  }

  /// Sets the defaults of minibatch training, and reads its settings.
  private mutating func configureGradientDescent(_ fields: DocumentFields, in experiment: Experiment) throws {
    applyTrainingDefaults(imageCount: experiment.images.training)
    batchSize = min(batchSize, experiment.minTrainingImageCount)
    learningRateSchedule = fields.usesPyTorchDefaults ? .constant : .warmupLinearDecay
    let usesHeadWeightDecay = !fields.usesPyTorchDefaults && optimizer == .adamw && trainsPretrainedHead
    weightDecay = usesHeadWeightDecay ? Self.headWeightDecay : optimizer.defaultWeightDecay
    if mitigations.contains(where: \.type.needsUniformLastLayer) { lastLayerInit = .uniform }
    try fields.read(ArmSetting.forGradientDescent.compactMap(\.reader), into: &self)
  }

  /// Returns the arm at the lower bound of each integer range, which trials can sample; none for a linear probe.
  private func variants(atLowerBoundsOf ranges: [SearchDimension]) -> [Arm] {
    ranges.compactMap { range in
      guard !isLinearProbe, case .integer(let low, _) = range.distribution else { return nil }
      var arm = self
      NumericSetting(named: range.name)?.apply(&arm, Double(low))
      return arm
    }
  }

  /// Throws if the settings do not fit each other, the network or the images.
  private func validate(_ fields: DocumentFields, network: Network?, in experiment: Experiment) throws {
    if let error = validationError(in: experiment, network: network) { throw fields.mapping.error(error) }
    if let field = fields["class_weights"] {
      try classWeights.check(field, classCount: network?.classCount, batchSize: isLinearProbe ? nil : batchSize)
    }
    if let network, let error = mitigations.map({ noEffectError(of: $0, in: network) }).firstError {
      throw fields.mapping.error(error)
    }
  }
}

extension DocumentFields {
  /// Whether the defaults are Adam at a constant rate, as in plain PyTorch, since the user has chosen a learning rate.
  /// Otherwise they are those that were tuned together with the default rate: AdamW with warm-up and decay.
  fileprivate var usesPyTorchDefaults: Bool { self[ArmSetting.learningRateName] != nil }
}
