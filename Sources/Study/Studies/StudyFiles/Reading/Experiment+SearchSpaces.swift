import Documents
import Search

/// The settings for one combination of items of all `{choice: [...]}` fields, and the distributions that apply to it.
private struct Alternative {
  let settings: TrainingSettings
  let sampledValues: [SampledValue]

  /// The chosen item of each choice, by the path of its setting.
  var choices: SettingValues {
    sampledValues.filter { $0.choice != nil }.reduce(into: [:]) { $0[$1.dimension.name] = $1.choice }
  }
}

extension Experiment {
  /// Reads an arm with its `alternatives` and its search space, which has one subspace per alternative.
  ///
  /// For example, `optimizer: {choice: [adam, sgd]}` gives two alternatives. Each alternative is parsed like a separate
  /// arm, so that it gets the defaults of its optimizer, and its errors are reported before any trial samples it.
  /// - Returns: the arm, and the names of the settings that have an effect on at least one alternative.
  func readArm(_ armFields: ArmFields, models: inout ArmModel.Cache) throws -> (arm: Arm, usedNames: Set<String>) {
    var alternatives: [Alternative] = []
    var seen: Set<SettingValues> = []
    var usedNames: Set<String> = []
    // Combinations that differ only in settings without an effect are merged. With L-BFGS, for example, all values of
    // `epochs` give the same alternative.
    for (fields, values) in try SweepExpander<SampledValue>.expand(arm: armFields.fields) {
      let reader = ArmReader(fields: fields, model: try models.load(fields, in: self), experiment: self)
      let settings = try reader.settings(ranges: values.filter { $0.choice == nil }.map(\.dimension))
      let names = ArmSetting.all.filter(settings.uses).map(\.name)
      // A pruner has no effect on an alternative without epochs. `pruner` is still stored for that alternative, since
      // all alternatives of an arm must have the same pruner, but it is not counted as used.
      let prunerHasNoEffect = settings.pruner != .none && !names.contains("epochs")
      usedNames.formUnion(names.filter { $0 != "pruner" || !prunerHasNoEffect })
      let alternative = Alternative(settings: settings, sampledValues: values.filter { names.contains($0.settingName) })
      if seen.insert(alternative.choices).inserted { alternatives.append(alternative) }
    }
    var arm = Arm(name: armFields.name, alternatives: alternatives.map(\.settings))
    arm.search.space = SearchSpace(of: alternatives)
    arm.search.sampler = try armFields.fields["sampler"]?.choice(SamplerKind.self) ?? arm.search.sampler
    if !arm.samplesTunedHyperparameters {
      usedNames.remove(ArmSetting.startFrom.name)
    } else if let field = armFields.fields[ArmSetting.startFrom.name] {
      let foldCount = source.foldCount ?? 1
      try arm.readStartFrom(field, roundCount: (trialsPerArm + foldCount - 1) / foldCount)
    }
    let effective = armFields.keepingGridValues(of: usedNames)
    arm.name = effective.name
    arm.search.gridPoint = effective.gridPoint
    return (arm, usedNames)
  }
}

extension SearchSpace {
  /// The names of the settings, in the order of their search dimensions. The learning rate comes first, so that a Sobol
  /// sequence gives all arms the same learning rates.
  private static let settingOrder = ([ArmSetting.learningRateName] + ArmSetting.all.map(\.name)).uniqued()

  /// Creates a search space with a dimension for each distribution in the study file. Distributions are identified by
  /// their location in the file and not by the name of their setting, since each item of a choice of mitigations may
  /// have its own range of `mitigation.weight`.
  fileprivate init(of alternatives: [Alternative]) {
    let values = alternatives.flatMap(\.sampledValues)
    let orderedValues = Self.settingOrder.flatMap { name in values.filter { $0.settingName == name } }
    var dimensions: [SearchDimension] = []
    var indexByLocation: [String?: Int] = [:]
    for value in orderedValues where indexByLocation[value.location] == nil {
      indexByLocation[value.location] = dimensions.count
      dimensions.append(value.dimension)
    }
    let subspaces = alternatives.map { alternative in
      let indices = Set(alternative.sampledValues.compactMap { indexByLocation[$0.location] })
      return Subspace(choices: alternative.choices, dimensions: indices.sorted())
    }
    self.init(dimensions: dimensions, subspaces: subspaces)
  }
}
