import Documents
import Search

/// The arm for one combination of the items of all `{choice: [...]}` fields, and the distributions that apply to it.
private struct Alternative {
  let arm: Arm
  let sampledValues: [SampledValue]

  /// The chosen item of each choice, by the path of its setting.
  var choices: SettingValues {
    sampledValues.filter { $0.choice != nil }.reduce(into: [:]) { $0[$1.dimension.name] = $1.choice }
  }
}

extension Experiment {
  /// Reads an arm with its `alternatives` and its search space, which has one subspace for each of them.
  ///
  /// For example, `optimizer: {choice: [adam, sgd]}` gives two alternatives. Each is read like an arm of its own, so
  /// that it gets the defaults of its optimizer, and its mistakes are reported before any trial samples it.
  /// - Returns: the arm, and the names of the settings that one of its alternatives uses.
  func readArm(_ armFields: ArmFields, models: inout ArmModel.Cache) throws -> (arm: Arm, usedNames: Set<String>) {
    var alternatives: [Alternative] = []
    var seen: Set<SettingValues> = []
    var usedNames: Set<String> = []
    // Values without an effect do not count: with L-BFGS, all values of `epochs` give the same alternative or arm.
    for (fields, values) in try SweepExpander<SampledValue>.expand(arm: armFields.fields) {
      let reader = ArmReader(fields: fields, model: try models.load(fields, in: self), experiment: self)
      let arm = try reader.arm(named: armFields.name, ranges: values.filter { $0.choice == nil }.map(\.dimension))
      let names = reader.usedSettings(of: arm).map(\.name)
      // A pruner compares epochs. It is read in any case, since all alternatives of an arm have the same one.
      let isPrunerIdle = arm.pruner != .none && !names.contains("epochs")
      usedNames.formUnion(names.filter { $0 != "pruner" || !isPrunerIdle })
      let alternative = Alternative(arm: arm, sampledValues: values.filter { names.contains($0.settingName) })
      if seen.insert(alternative.choices).inserted { alternatives.append(alternative) }
    }
    // An arm is stored as its first alternative, which exists even without choices.
    var arm = alternatives[0].arm
    arm.otherAlternatives = alternatives.dropFirst().map(\.arm)
    arm.searchSpace = SearchSpace(of: alternatives)
    let effective = armFields.keepingGridValues(of: usedNames)
    arm.updateAlternatives {
      $0.name = effective.name
      $0.sweep = effective.gridPoint
    }
    return (arm, usedNames)
  }
}

extension SearchSpace {
  /// The order of the dimensions. The learning rate is first, so that a Sobol sequence gives all arms the same rates.
  private static let settingOrder = ([ArmSetting.learningRateName] + ArmSetting.all.map(\.name)).uniqued()

  /// Creates a dimension for each distribution in the study file. They are identified by location and not by name,
  /// since each item of a choice of mitigations may have its own range of `mitigation.weight`.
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
