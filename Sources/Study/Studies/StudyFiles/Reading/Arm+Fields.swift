import Documents
import Files
import Images
import Mitigations
import Networks
import Search

extension Arm {
  package static let fields = ArmSetting.all.map(\.definition)

  /// Reads the settings of an arm, resolves its defaults, and validates it against its network and images.
  /// - Parameter ranges: the ranges of the search space, which `fields` has replaced by their upper bounds.
  init(name: String, _ fields: DocumentFields, ranges: [SearchDimension], model: ArmModel, in experiment: Experiment)
    throws
  {
    // The settings of gradient descent keep these values only in a linear probe, which does not use them.
    self.init(name: name, learningRate: 0, epochs: 1, batchSize: 1)
    self.model = model.kind
    targetLayers = model.targetLayers
    weights = model.weights
    inputNormalization = model.inputNormalization
    try fields.read(ArmSetting.all.filter { !$0.requiresGradientDescent }.compactMap(\.reader), into: &self)
    try readMitigations(fields, network: model.network, source: experiment.source)

    let format = experiment.source.format
    if fields["optimizer"] == nil { optimizer = defaultOptimizer(fields, network: model.network, format: format) }
    // Until the network has been read, a linear probe may prove impossible, so all settings are read.
    if isLinearProbe, model.network != nil {
      classWeights = .balanced
    } else {
      try configureGradientDescent(fields, in: experiment)
    }
    if let field = fields["class_weights"] { classWeights = try ClassWeights(field, classes: format.classes) }
    try validate(fields, network: model.network, in: experiment)
    // The lower bound of an integer range is validated too, since it is sampled with a nonzero probability.
    for range in ranges where !isLinearProbe {
      guard case .integer(let low, _) = range.distribution else { continue }
      var lowest = self
      NumericSetting(named: range.name)?.apply(&lowest, Double(low))
      try lowest.validate(fields, network: model.network, in: experiment)
    }
  }

  /// Reads the field `mitigation`. The meaning of `recommended` depends on the masks and the network.
  private mutating func readMitigations(_ fields: DocumentFields, network: Network?, source: ImageSource) throws {
    let requested = try fields[ArmSetting.mitigationName].map(RequestedMitigation.list) ?? []
    let attentionFindsObjects = isPretrained && network?.hasAttentionOverFeatureMap == true
    let recommended = MitigationKind.recommended(
      masksMarkObjects: source.mayHaveMasks ? !source.format.masksMarkIrrelevantRegion : attentionFindsObjects,
      isBackboneFrozen: trainsPretrainedHead)
    mitigations = requested.map { $0.settings ?? MitigationSettings(recommended) }
    if requested.contains(.recommended) { recommendation = recommended }
  }

  /// Returns L-BFGS if a mitigation needs it, or if a linear probe is possible and no field asks for gradient descent.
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
    return fields[ArmSetting.learningRateName] == nil ? .adamw : .adam
  }

  /// Sets the defaults of gradient descent, and reads its settings.
  private mutating func configureGradientDescent(_ fields: DocumentFields, in experiment: Experiment) throws {
    applyTrainingDefaults(imageCount: experiment.images.training)
    batchSize = min(batchSize, experiment.minTrainingImageCount)
    // With a learning rate in the file, the default is that of PyTorch: a constant rate.
    let hasDefaultRate = fields[ArmSetting.learningRateName] == nil
    learningRateSchedule = hasDefaultRate ? .warmupLinearDecay : .constant
    weightDecay =
      hasDefaultRate && optimizer == .adamw && trainsPretrainedHead
      ? Self.headWeightDecay : optimizer.defaultWeightDecay
    if mitigations.contains(where: \.type.needsUniformLastLayer) { lastLayerInit = .uniform }
    try fields.read(ArmSetting.forGradientDescent.compactMap(\.reader), into: &self)
  }

  /// Throws if the settings do not fit each other, the network or the images.
  /// - Parameter network: `nil` if it is unknown, since the files that define it have not been read.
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
