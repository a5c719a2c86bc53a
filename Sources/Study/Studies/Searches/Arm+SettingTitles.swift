import Documents

extension Arm {
  /// Returns the name by which users know a `SettingPath`. One of several mitigations is named by its type, as in
  /// `cam_variance.weight`, unless the type varies or is repeated. Study files accept both.
  package func title(ofSetting name: String) -> String {
    let path = SettingPath(name)
    let field = path.withoutIndex.dropFirst(path.root.count)
    let types = Set(alternatives.map { $0.mitigations.dropFirst(path.index).first?.type })
    guard name != path.withoutIndex, !field.isEmpty, field != ".type", types.count == 1, let type = types.first ?? nil,
      type.formula == nil, alternatives[0].mitigations.count(where: { $0.type == type }) == 1
    else { return name }
    return type.rawValue + field
  }
}

extension Experiment {
  /// Returns the title of one of the `sweptSettings`, which may belong to another mitigation in each arm.
  package func title(ofSetting name: String) -> String {
    let sweeping = arms.filter {
      $0.samples(name) || $0.search.gridValues.map(\.setting).contains(name)
    }
    return sweeping.map { $0.title(ofSetting: name) }.uniqued().joined(separator: " or ")
  }
}
