import Documents
import Foundation
import Search

extension Experiment {
  /// Reads an arm with its search space. Each combination of its choices is read like an arm of its own, so that
  /// defaults follow the chosen values, and `heatsweep check` finds every mistake.
  func arm(from armFields: ArmFields, models: inout ArmModel.Cache, directory: URL?) throws -> Arm {
    var alternatives: [Arm] = []
    var subspaces: [[SampledField]] = []
    var seen: Set<SettingValues> = []
    for (fields, selections) in try SampledField.variants(ofArm: armFields.fields) {
      let ranges = selections.filter { $0.choice == nil }.map(\.dimension)
      let modelKey = ArmModel.fieldNames.map { fields[$0]?.node.flowText }
      let model = try models[modelKey] ?? ArmModel(fields, for: source, directory: directory)
      models[modelKey] = model
      var arm = try Arm(name: armFields.name, fields, ranges: ranges, model: model, in: self)
      arm.sweep = armFields.sweep
      // Variants that differ only in settings without an effect on the arm are the same alternative.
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

  fileprivate init(subspaces: [[SampledField]]) {
    let ordered = Self.settingOrder.flatMap { name in subspaces.joined().filter { $0.settingName == name } }
    var paths: Set<String?> = []
    let fields = ordered.filter { paths.insert($0.path).inserted }
    self.init(
      dimensions: fields.map(\.dimension),
      subspaces: subspaces.map { sampled in
        let indices = fields.indices.filter { sampled.map(\.path).contains(fields[$0].path) }
        return Subspace(choices: sampled.choices, dimensions: indices)
      })
  }
}

extension [SampledField] {
  fileprivate var choices: SettingValues {
    reduce(into: [:]) { $0[$1.dimension.name] = $1.choice }
  }
}
