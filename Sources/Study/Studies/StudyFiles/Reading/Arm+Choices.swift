import Documents
import Search

extension Arm {
  /// Reads an arm with its search space. Each combination of its choices is read like an arm of its own, so that
  /// defaults follow the chosen values, and `heatsweep check` finds every mistake.
  /// - Parameter read: reads fields without distributions. It also gets the ranges whose upper bounds they have.
  init(
    _ armFields: ArmFields, readingAlternativesWith read: (DocumentFields, [SearchDimension]) throws -> Arm
  ) throws {
    var alternatives: [(arm: Arm, sampled: [SampledField])] = []
    var seen: Set<SettingValues> = []
    for variant in try FieldVariant.ofArm(armFields.fields, expanding: SampledField.expand) {
      let inactive = variant.fields.settingsInactive(forOneOfSeveralValuesOf: variant.origins.map(\.name))
      let active = variant.origins.filter { !inactive.contains($0.name) }
      let fields = inactive.reduce(variant.fields) { $0.setting($1, to: nil) }
      var arm = try read(fields, active.map(\.origin).filter { $0.choice == nil }.map(\.dimension))
      arm.sweep = armFields.sweep
      let used = ArmSetting.all.filter(arm.uses).map(\.name)
      let sampled = active.filter { used.contains($0.name) }.map(\.origin)
      if seen.insert(sampled.choices).inserted { alternatives.append((arm, sampled)) }
    }
    self = alternatives[0].arm
    searchSpace = SearchSpace(subspaces: alternatives.map(\.sampled))
    otherAlternatives = alternatives.dropFirst().map(\.arm)
  }
}

extension SearchSpace {
  /// Creates a space from the active fields of each subspace.
  ///
  /// The learning rate is the first dimension, so that arms have the same rates also in a Sobol sequence. The others
  /// have the order of `ArmSetting.all`.
  fileprivate init(subspaces: [[SampledField]]) {
    let order = ["learning_rate"] + ArmSetting.all.map(\.name)
    var paths: Set<String?> = []
    let fields = subspaces.joined().filter { paths.insert($0.path).inserted }
      .map { (field: $0, rank: order.firstIndex(of: SettingPath($0.dimension.name).root) ?? 0) }
      .sorted { $0.rank < $1.rank }.map(\.field)
    self.init(
      dimensions: fields.map(\.dimension),
      subspaces: subspaces.map { active in
        Subspace(
          choices: active.choices, dimensions: fields.indices.filter { active.map(\.path).contains(fields[$0].path) })
      })
  }
}

extension [SampledField] {
  fileprivate var choices: SettingValues {
    reduce(into: [:]) { $0[$1.dimension.name] = $1.choice }
  }
}
