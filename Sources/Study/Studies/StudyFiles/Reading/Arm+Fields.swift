import DatasetSources
import Documents
import Images
import Mitigations
import Networks
import Search

extension Arm {
  package static let fields = ArmSetting.all.map(\.definition)

  /// Returns the own fields of each arm in the field `arms`. Finds errors even if no experiment uses an arm.
  static func list(_ field: DocumentField) throws -> [DocumentFields] {
    // Names are unique even if case is ignored, as some file systems do.
    var names: Set<String> = []
    return try field.items(expected: "arms").map { item in
      let fields = try item.fields(known: ["name"] + Self.fields.names)
      let name = try fields.required("name").name()
      guard names.insert(name.lowercased()).inserted else {
        throw try fields.required("name").error("duplicate arm \(DocumentField.quoted(name))")
      }
      try check(fields)
      return fields
    }
  }

  /// Throws if a setting of arms has an invalid value, also within a list or a choice.
  static func check(_ fields: DocumentFields) throws {
    for setting in ArmSetting.all {
      guard let field = fields[setting.name] else { continue }
      for listed in try FieldVariant.all(of: field, setting: setting.name, expanding: ListedValue.expand) {
        for variant in try FieldVariant.all(of: listed.field, setting: setting.name, expanding: SampledField.expand) {
          try setting.check(variant.field)
        }
      }
    }
  }

  /// Reads the settings of an arm, resolves its defaults, and checks it against its network and images.
  /// - Parameter ranges: the ranges whose upper bounds the fields have.
  init(name: String, _ fields: DocumentFields, ranges: [SearchDimension], model: ArmModel, in experiment: Experiment)
    throws
  {
    try self.init(name: name, trainedInStepsBy: fields, model: model, in: experiment)
    if let network = model.network, try usesLinearProbe(fields, in: experiment, backbone: network) {
      self = try linearProbe(fields, model: model)
    }
    if let field = fields["class_weights"] {
      classWeights = try ClassWeights(field, classes: experiment.source.format.classes)
    }
    try check(fields, network: model.network, in: experiment)
    // Unlike that of other numbers, the lower bound of an integer is likely to be sampled.
    for range in ranges where !isLinearProbe {
      guard case .integer(let low, _) = range.distribution else { continue }
      var lowest = self
      NumericSetting(named: range.name)?.apply(&lowest, Double(low))
      try lowest.check(fields, network: model.network, in: experiment)
    }
  }

  /// Creates the arm as it is trained by gradient descent.
  private init(name: String, trainedInStepsBy fields: DocumentFields, model: ArmModel, in experiment: Experiment) throws
  {
    // The defaults of the other settings depend on the trained layers and the mitigations.
    let isPretrained = model.weights != nil
    let layers = try fields["trainable_layers"].map { try TrainableLayers($0) } ?? .all
    let trainsPretrainedHead = isPretrained && layers == .head
    let choices = try fields["mitigation"].map(MitigationChoice.list) ?? []
    let recommended = experiment.source.recommendedMitigation(
      for: isPretrained ? model.network : nil, isBackboneFrozen: trainsPretrainedHead)
    let mitigations = choices.map { $0.settings(recommending: recommended) }
    let defaults = TrainingDefaults(
      isPretrained: isPretrained, trainableLayers: layers, imageCount: experiment.images.training)

    // A learning rate in the file is meant for Adam at a constant rate, unless the file says otherwise.
    let hasDefaultRate = fields["learning_rate"] == nil
    self.init(
      name: name, mitigations: mitigations, optimizer: hasDefaultRate ? .adamw : .adam,
      learningRate: defaults.learningRate, learningRateSchedule: hasDefaultRate ? .standard : .constant,
      epochs: defaults.epochs, batchSize: defaults.batchSize)
    if headPenalty != nil { optimizer = .lbfgs }
    if choices.contains(.recommended) { recommendation = recommended }
    if mitigations.contains(where: \.type.needsUniformLastLayer) { lastLayerInit = .uniform }
    try read(ArmSetting.all, from: fields, model: model)

    // This default depends on settings that have just been read.
    if fields["weight_decay"] == nil {
      weightDecay = hasDefaultRate && optimizer == .adamw ? defaults.weightDecay : optimizer.defaultWeightDecay
    }
  }

  private mutating func read(_ settings: [ArmSetting], from fields: DocumentFields, model: ArmModel) throws {
    self.model = model.kind
    targetLayers = model.targetLayers
    weights = model.weights
    inputNormalization = model.inputNormalization
    for setting in settings {
      if let field = fields[setting.name] { try setting.read(&self, field) }
    }
  }

  /// Returns whether the head is a linear probe: if the study file says so, or if that is possible and the file does
  /// not ask for steps.
  private func usesLinearProbe(_ fields: DocumentFields, in experiment: Experiment, backbone: Network) throws -> Bool {
    // Studies set `last_layer_init` for all their arms, of which only some are trained by gradient descent.
    let stepSettings = ArmSetting.all.filter { $0.requiresSteps && $0.property != \Arm.lastLayerInit }
    // In a sweep over the strength of an augmentation, the arm with 0 is trained like the others.
    let hasAugmentation = fields["augmentation"]?.node.fields != nil
    let asksForSteps = fields["optimizer"] != nil || hasAugmentation || stepSettings.contains { fields[$0.name] != nil }
    guard isLinearProbe || !asksForSteps else { return false }
    if let obstacle = obstacleToLinearProbe(backbone: backbone, format: experiment.source.format) {
      if let name = headPenalty?.name {
        throw fields.mapping.error("`\(name)` \(obstacle); to train by gradient descent, use `mitigation: contrastive`")
      }
      if isLinearProbe { throw fields.mapping.error("`optimizer: lbfgs` \(obstacle); set `optimizer: adamw`") }
      return false
    }
    return true
  }

  /// Returns this arm as a linear probe. The fields that configure steps are meant for other arms, and
  /// are ignored.
  private func linearProbe(_ fields: DocumentFields, model: ArmModel) throws -> Arm {
    var arm = Arm(
      name: name, mitigations: mitigations, optimizer: .lbfgs, learningRate: 0, epochs: 1, batchSize: 1)
    arm.recommendation = recommendation
    arm.classWeights = .balanced
    try arm.read(ArmSetting.all.filter { !$0.requiresSteps }, from: fields, model: model)
    return arm
  }

  /// Throws if the settings do not fit each other, the network or the images.
  /// - Parameter network: `nil` if it is unknown, since the files that define it have not been read.
  private func check(_ fields: DocumentFields, network: Network?, in experiment: Experiment) throws {
    let field = fields.mapping
    let source = experiment.source
    // Without classes, the images have not been read, and the recommendation may still change.
    if let type = recommendation, mitigations.count(where: { $0.type == type }) > 1, !source.format.classes.isEmpty {
      throw field.error("mitigation: `recommended` means `\(type.name)`, which is also listed; remove one")
    }
    if refit, let obstacle = obstacleToRefitting(on: source) { throw field.error("`refit` \(obstacle)") }
    guard batchSize <= experiment.images.training else {
      throw field.error(
        """
        batch_size \(batchSize) is larger than the \(experiment.images.training) training images of experiment \
        `\(experiment.name)`
        """
      )
    }
    if let network {
      for mitigation in mitigations {
        if let error = network.layerNameError(in: mitigation.targetLayers) { throw field.error("mitigation: \(error)") }
        if let error = mitigation.unsupportedLayerError(in: network) { throw field.error(error) }
      }
      if let error = localizerError(in: network, format: source.format) { throw field.error(error) }
    }
    if let field = fields["class_weights"], classWeights != .equal {
      try classWeights.check(field, classCount: network?.classCount, batchSize: isLinearProbe ? .max : batchSize)
    }
    if let error = combinationError ?? network.flatMap({ layerError(in: $0) }) { throw field.error(error) }
    for mitigation in mitigations {
      switch mitigation.implementation.requirement {
      case .masks where !experiment.learnsRegionsFromAttention(self):
        try source.requireMasks(for: "mitigation", at: field)
      case .counterexamples where source.customDataset?.settings.counterexampleFolder == nil:
        throw field.error("`\(mitigation.type.name)` needs images: set `counterexamples` in `data`")
      case .groups: try source.requireGroups(for: mitigation.type.name, at: field)
      case .masks, .counterexamples, nil: break
      }
    }
    if let error = network.flatMap(ineffectiveMitigationError) { throw field.error("mitigation: \(error)") }
  }
}

extension ImageSource {
  /// Throws unless the images have groups that some images contradict.
  fileprivate func requireGroups(for name: String, at field: DocumentField) throws {
    // Without classes, the images have not been read.
    guard !format.classes.isEmpty else { return }
    guard let group = customDataset?.group, format.groups != CounterexampleGroup.names else {
      throw field.error("`\(name)` needs groups: set `group` in `data` to the name of a column, such as `scanner`")
    }
    guard group.determinesClass else { return }
    throw field.error(
      """
      `\(name)` needs training images that contradict the group, but \(DocumentField.quoted(group.name)) has a single \
      value in each class, or a single class for each value; set `group` in `data` to another column
      """)
  }

  /// Returns the best mitigation for the kind of masks and of network. No image takes part in this choice.
  /// - Parameter pretrained: the network, whose attention may replace masks; `nil` unless it is pretrained.
  fileprivate func recommendedMitigation(for pretrained: Network?, isBackboneFrozen: Bool) -> MitigationKind {
    let marksObjects = mayHaveMasks ? !format.masksMarkIrrelevantRegion : pretrained?.hasAttentionOverFeatureMap == true
    return .recommended(masksMarkObjects: marksObjects, isBackboneFrozen: isBackboneFrozen)
  }
}
