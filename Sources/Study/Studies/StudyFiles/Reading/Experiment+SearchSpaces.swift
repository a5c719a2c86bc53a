import Documents
import Search

extension Experiment {
  /// Reads an arm with its search space. Each combination of categorical values is read like an arm of its own (an
  /// alternative) and gets its own subspace, so that defaults follow the values, and every mistake is found early.
  func arm(from armFields: ArmFields, models: inout ArmModel.Cache) throws -> Arm {
    var alternatives: [Arm] = []
    var subspaces: [[SampledValue]] = []
    var seen: Set<SettingValues> = []
    for (fields, sampledValues) in try SampledValue.armVariants(of: armFields.fields) {
      let ranges = sampledValues.filter { $0.choice == nil }.map(\.dimension)
      let model = try models.model(fields, in: self)
      var arm = try Arm(name: armFields.name, fields, ranges: ranges, model: model, in: self)
      arm.sweep = armFields.sweep
      // Combinations that differ only in settings without an effect on the arm are the same alternative.
      let usedSettings = ArmSetting.all.filter(arm.uses).map(\.name)
      let subspace = sampledValues.filter { usedSettings.contains($0.settingName) }
      guard seen.insert(subspace.choices).inserted else { continue }
      alternatives.append(arm)
      subspaces.append(subspace)
    }
    // There is always a first alternative, which stands for the arm.
    var arm = alternatives.removeFirst()
    arm.otherAlternatives = alternatives
    arm.searchSpace = SearchSpace(subspaces: subspaces)
    return arm
  }
}

extension SearchSpace {
  /// The order of the dimensions. The learning rate is first, so that a Sobol sequence gives all arms the same rates.
  private static let settingOrder = ([ArmSetting.learningRateName] + ArmSetting.all.map(\.name)).uniqued()

  /// - Parameter subspaces: the sampled values of each combination of categorical values.
  fileprivate init(subspaces: [[SampledValue]]) {
    let ordered = Self.settingOrder.flatMap { name in subspaces.joined().filter { $0.settingName == name } }
    let locations = ordered.map(\.location).uniqued()
    let dimensions = locations.compactMap { location in ordered.first { $0.location == location }?.dimension }
    let indexedSubspaces = subspaces.map { values in
      let indices = locations.indices.filter { index in values.contains { $0.location == locations[index] } }
      return Subspace(choices: values.choices, dimensions: indices)
    }
    self.init(dimensions: dimensions, subspaces: indexedSubspaces)
  }
}

extension [SampledValue] {
  fileprivate var choices: SettingValues {
    reduce(into: [:]) { $0[$1.dimension.name] = $1.choice }
  }
}
