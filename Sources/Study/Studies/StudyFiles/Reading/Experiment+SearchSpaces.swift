import Documents
import Search

extension Experiment {
  /// Reads an arm with its search space. Each combination of categorical values (an alternative) is read like an arm
  /// of its own, so that defaults follow the chosen values, and every mistake is found early.
  func arm(from armFields: ArmFields, models: inout ArmModel.Cache) throws -> Arm {
    var alternatives: [Arm] = []
    var subspaces: [[SampledField]] = []
    var seen: Set<SettingValues> = []
    for (fields, selections) in try SampledField.variants(ofArm: armFields.fields) {
      let ranges = selections.filter { $0.choice == nil }.map(\.dimension)
      let model = try models.model(fields, in: self)
      var arm = try Arm(name: armFields.name, fields, ranges: ranges, model: model, in: self)
      arm.sweep = armFields.sweep
      // Combinations that differ only in settings without an effect on the arm are the same alternative.
      let usedSettings = ArmSetting.all.filter(arm.uses).map(\.name)
      let subspace = selections.filter { usedSettings.contains($0.settingName) }
      guard seen.insert(subspace.choices).inserted else { continue }
      alternatives.append(arm)
      subspaces.append(subspace)
    }
    var arm = alternatives.removeFirst()
    arm.otherAlternatives = alternatives
    arm.searchSpace = SearchSpace(subspaces: subspaces)
    return arm
  }
}

extension SearchSpace {
  /// The order of the dimensions. The learning rate is first, so that a Sobol sequence gives all arms the same rates.
  private static let settingOrder = ([ArmSetting.learningRateName] + ArmSetting.all.map(\.name)).uniqued()

  /// - Parameter subspaces: the sampled fields of each combination of categorical values.
  fileprivate init(subspaces: [[SampledField]]) {
    let ordered = Self.settingOrder.flatMap { name in subspaces.joined().filter { $0.settingName == name } }
    let paths = ordered.map(\.path).uniqued()
    let dimensions = paths.compactMap { path in ordered.first { $0.path == path }?.dimension }
    let indexedSubspaces = subspaces.map { fields in
      let ownPaths = fields.map(\.path)
      return Subspace(choices: fields.choices, dimensions: paths.indices.filter { ownPaths.contains(paths[$0]) })
    }
    self.init(dimensions: dimensions, subspaces: indexedSubspaces)
  }
}

extension [SampledField] {
  fileprivate var choices: SettingValues {
    reduce(into: [:]) { $0[$1.dimension.name] = $1.choice }
  }
}
