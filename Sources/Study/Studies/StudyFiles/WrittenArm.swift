import Documents

/// The fields that a study file sets for an arm, as they are written.
package struct WrittenArm {
  /// The YAML mappings of the arm, the experiment and the study, in the order of precedence.
  private let scopes: [YAMLNode]

  /// - Parameter file: `nil` if the study has no file that can be read.
  package init(_ id: ArmID, in file: StudyFile?) {
    let study = file?.root.node
    let experiment = study?[entry: "experiments"]?.item(named: id.experiment)
    let arm = (experiment?[entry: "arms"] ?? study?[entry: "arms"])?.item(named: id.arm)
    scopes = [arm, experiment, study].compactMap(\.self)
  }

  /// Returns the value of a field such as `data.size`; `nil` if it is not set.
  package func value(atPath dottedPath: String) -> YAMLNode? {
    let path = dottedPath.split(separator: ".").map(String.init)
    return scopes.compactMap { scope in path.reduce(Optional(scope)) { $0?[entry: $1] } }.first
  }

  /// Returns the differences between `old` and this arm in the named fields, down to nested fields if possible.
  package func changes(of fields: [String], since old: WrittenArm) -> [SettingChange] {
    fields.flatMap { Self.changes(of: $0, from: old.value(atPath: $0), to: value(atPath: $0)) }
  }

  private static func changes(of field: String, from old: YAMLNode?, to new: YAMLNode?) -> [SettingChange] {
    guard old?.flowText != new?.flowText else { return [] }
    let oldText = old?.flowText ?? "not set"
    let newText = new?.flowText ?? "not set"
    if field == "sampler"
      || [old, new].compactMap(\.self).contains(where: { SampledValue.isDistribution($0, at: field) })
    {
      return [SettingChange(field, .distributions(old: oldText, new: newText))]
    }
    if let oldEntries = entries(of: old, at: field), let newEntries = entries(of: new, at: field) {
      let nested = (oldEntries + newEntries).map(\.name).uniqued().flatMap { name in
        changes(
          of: "\(field).\(name)", from: oldEntries.first { $0.name == name }?.value,
          to: newEntries.first { $0.name == name }?.value)
      }
      if (old?.fields != nil && new?.fields != nil) || nested.contains(where: \.changesSearchSpace) { return nested }
    }
    if field == ArmSetting.mitigationName, let oldItems = old?.list, let newItems = new?.list,
      oldItems.count == newItems.count
    {
      return zip(oldItems, newItems).flatMap { changes(of: field, from: $0, to: $1) }
    }
    return [SettingChange(field, .values(old: oldText, new: newText))]
  }

  /// Returns the entries of a field as a mapping. A field that is not set has no entries, and a mitigation's name
  /// counts as `{type: NAME}`. Returns `nil` for any other value that is not a mapping.
  private static func entries(of node: YAMLNode?, at field: String) -> [(name: String, value: YAMLNode)]? {
    guard let node else { return [] }
    if field == ArmSetting.mitigationName, node.text != nil { return [("type", node)] }
    return node.fields?.map { ($0.name.text ?? "", $0.value) }
  }
}

extension YAMLNode {
  /// Returns the list item whose field `name` is the longest prefix of the argument. Prefixes are matched because a
  /// grid search appends its values to the names of arms.
  fileprivate func item(named name: String) -> YAMLNode? {
    let items = (list ?? []).map { (name: $0[entry: "name"]?.text ?? "", node: $0) }
    return items.filter { name.hasPrefix($0.name) }.max { $0.name.count < $1.name.count }?.node
  }
}
