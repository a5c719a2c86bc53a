import DatasetSources
import Documents
import Files
import Images
import Mitigations
import Networks
import Search

extension Arm {
  package static let fields = ArmSetting.all.map(\.definition)

  /// Returns the fields of an item of `arms`, without the inherited ones.
  static func ownFields(of item: DocumentField) throws -> DocumentFields {
    try item.fields(known: ["name"] + fields.names)
  }

  /// Throws if an item of `arms` is invalid, even if no experiment uses it.
  static func check(list: DocumentField) throws {
    // Names must differ in more than their case, which some file systems ignore.
    var names: Set<String> = []
    for item in try list.items(expected: "arms") {
      let fields = try ownFields(of: item)
      let name = try fields.required("name").name()
      guard names.insert(name.lowercased()).inserted else {
        throw try fields.required("name").error("duplicate arm \(DocumentField.quoted(name))")
      }
      try check(fields)
    }
  }

  /// Throws if a setting of arms has an invalid value, also within a list or a choice.
  static func check(_ fields: DocumentFields) throws {
    for setting in ArmSetting.all {
      guard let field = fields[setting.name] else { continue }
      for gridPoint in try GridValue.variants(of: field, setting: setting.name) {
        for variant in try SampledField.variants(of: gridPoint.field, setting: setting.name) {
          try setting.check(variant.field)
        }
      }
    }
  }

  /// Reads the settings of an arm, resolves its defaults, and validates it against its network and images.
  /// - Parameter ranges: the ranges of the search space, which `fields` has replaced by their upper bounds.
  init(name: String, _ fields: DocumentFields, ranges: [SearchDimension], model: ArmModel, in experiment: Experiment)
    throws
  {
    // An arm begins as a linear probe, which needs only the settings that all arms have.
    self.init(name: name, optimizer: .lbfgs, learningRate: 0, epochs: 1, batchSize: 1)
    self.model = model.kind
    targetLayers = model.targetLayers
    weights = model.weights
    inputNormalization = model.inputNormalization
    try fields.read(ArmSetting.all.filter { !$0.requiresGradientDescent }.compactMap(\.reader), into: &self)
    try readMitigations(fields, network: model.network, source: experiment.source)

    let format = experiment.source.format
    if let network = model.network, usesLinearProbe(fields, backbone: network, format: format) {
      classWeights = .balanced
    } else {
      try configureGradientDescent(fields, imageCount: experiment.images.training)
    }
    if let field = fields["class_weights"] { classWeights = try ClassWeights(field, classes: format.classes) }
    try validate(fields, network: model.network, in: experiment)
    // The lower bound of an integer range is validated too, since it is often sampled, unlike that of a real range.
    for range in ranges where !isLinearProbe {
      guard case .integer(let low, _) = range.distribution else { continue }
      var lowest = self
      NumericSetting(named: range.name)?.apply(&lowest, Double(low))
      try lowest.validate(fields, network: model.network, in: experiment)
    }
  }

  /// Reads the field `mitigation`. The meaning of `recommended` depends on the masks and the network.
  private mutating func readMitigations(_ fields: DocumentFields, network: Network?, source: ImageSource) throws {
    let choices = try fields[ArmSetting.mitigationName].map(MitigationChoice.list) ?? []
    let attentionFindsObjects = isPretrained && network?.hasAttentionOverFeatureMap == true
    let recommended = MitigationKind.recommended(
      masksMarkObjects: source.mayHaveMasks ? !source.format.masksMarkIrrelevantRegion : attentionFindsObjects,
      isBackboneFrozen: trainsPretrainedHead)
    mitigations = choices.map { $0.settings ?? MitigationSettings(recommended) }
    if choices.contains(.recommended) { recommendation = recommended }
  }

  /// Returns whether the head is a linear probe: if the fields require that, or if it is possible and no field asks for
  /// gradient descent.
  private func usesLinearProbe(_ fields: DocumentFields, backbone: Network, format: ImageFormat) -> Bool {
    guard fields["optimizer"] == nil else { return isLinearProbe }
    guard mitigationRequiringLinearProbe == nil else { return true }
    // Studies set `last_layer_init` for all their arms, of which only some are trained by gradient descent.
    let setsHyperparameter = ArmSetting.forGradientDescent.contains {
      $0.property != \Arm.lastLayerInit && fields[$0.name] != nil
    }
    // In a sweep over the strength of an augmentation, the arm with 0 is trained like the others.
    let setsAugmentation = fields["augmentation"]?.node.fields != nil
    return !setsHyperparameter && !setsAugmentation && reasonAgainstLinearProbe(on: backbone, format: format) == nil
  }

  /// Sets the defaults of gradient descent, and reads its settings.
  /// - Parameter imageCount: the number of training images.
  private mutating func configureGradientDescent(_ fields: DocumentFields, imageCount: Int) throws {
    applyTrainingDefaults(imageCount: imageCount)
    // With a learning rate in the file, the defaults are those of PyTorch: Adam at a constant rate.
    let hasDefaultRate = fields[ArmSetting.learningRateName] == nil
    if fields["optimizer"] == nil, mitigationRequiringLinearProbe == nil { optimizer = hasDefaultRate ? .adamw : .adam }
    learningRateSchedule = hasDefaultRate ? .standard : .constant
    weightDecay =
      hasDefaultRate && optimizer == .adamw && trainsPretrainedHead
      ? Self.headWeightDecay : optimizer.defaultWeightDecay
    if mitigations.contains(where: \.type.needsUniformLastLayer) { lastLayerInit = .uniform }
    try fields.read(ArmSetting.forGradientDescent.compactMap(\.reader), into: &self)
  }

  // MARK: Validation

  /// Throws if the settings do not fit each other, the network or the images.
  /// - Parameter network: `nil` if it is unknown, since the files that define it have not been read.
  private func validate(_ fields: DocumentFields, network: Network?, in experiment: Experiment) throws {
    var errors = [datasetError(in: experiment), network.flatMap { networkError(in: $0, of: experiment) }]
    errors += [conflictingSettingsError] + mitigations.map { requirementError(of: $0, in: experiment) }
    if let error = errors.firstError { throw fields.mapping.error(error) }
    if let field = fields["class_weights"], classWeights != .equal {
      try classWeights.check(field, classCount: network?.classCount, batchSize: isLinearProbe ? nil : batchSize)
    }
    if let network, let error = mitigations.map({ noEffectError(of: $0, in: network) }).firstError {
      throw fields.mapping.error("mitigation: \(error)")
    }
  }

  /// Returns an error message if the settings do not fit the images of an experiment; otherwise `nil`.
  private func datasetError(in experiment: Experiment) -> String? {
    let source = experiment.source
    // Until the images have been read, the recommendation may still change.
    if source.format.isResolved, let recommendation, mitigations.count(where: { $0.type == recommendation }) > 1 {
      return "mitigation: `recommended` means `\(recommendation.name)`, which is also listed; remove one"
    }
    if refit, let error = refitError(on: source) { return error }
    let imageCount = source.foldCounts?.map(\.training).min() ?? experiment.images.training
    guard batchSize > imageCount else { return nil }
    return "batch_size \(batchSize) is larger than the \(imageCount) training images of experiment `\(experiment.name)`"
  }

  /// Returns an error message if the images lack the masks, counterexamples or groups that a mitigation needs.
  private func requirementError(of mitigation: MitigationSettings, in experiment: Experiment) -> String? {
    let source = experiment.source
    let name = mitigation.type.name
    switch mitigation.implementation.requirement {
    case .masks where !experiment.learnsRegionsFromAttention(self):
      return source.missingMasksError(for: ArmSetting.mitigationName)
    case .counterexamples where source.customDataset?.settings.counterexampleFolder == nil:
      return "`\(name)` needs images: set `counterexamples` in `data`"
    case .groups where source.format.isResolved:
      guard let group = source.customDataset?.group, source.format.groups != CounterexampleGroup.names else {
        return "`\(name)` needs groups: set `group` in `data` to the name of a column, such as `scanner`"
      }
      guard group.determinesClass else { return nil }
      return """
        `\(name)` needs training images that contradict the group, but \(DocumentField.quoted(group.name)) has a \
        single value in each class, or a single class for each value; set `group` in `data` to another column
        """
    case .masks, .counterexamples, .groups, nil: return nil
    }
  }
}
