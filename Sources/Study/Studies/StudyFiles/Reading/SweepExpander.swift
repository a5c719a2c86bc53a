import Documents

/// One of several values that a study file gives for a setting: a `GridValue` or a `SampledValue`.
protocol SweepValue {
  /// The name of the arm's setting that contains the value, such as `mitigation`.
  var settingName: String { get }

  /// Expands a field that uses this type's syntax, such as a list for a grid, into one `Expansion` per value. Returns
  /// `nil` for a field that does not use that syntax.
  static func expand(_ field: DocumentField, at path: String) throws -> [Expansion<Self>]?
}

/// A field in which each list of values or distribution is replaced by one value.
struct Expansion<Value: SweepValue> {
  let field: DocumentField

  /// The grid values or sampled values that were substituted into `field`.
  var values: [Value] = []
}

/// Expands the grids or the distributions of a field, however deeply they are nested, into all their combinations.
///
/// For example, `augmentation: {shift: [0, 0.1], noise: 0.2}` has two expansions of `GridValue`:
///
///     field: {shift: 0, noise: 0.2}      values: [augmentation.shift = 0]
///     field: {shift: 0.1, noise: 0.2}    values: [augmentation.shift = 0.1]
///
/// Each `path` is the text of a `SettingPath`, such as `augmentation.shift`.
enum SweepExpander<Value: SweepValue> {
  private typealias Child = (field: DocumentField, path: String)

  /// Returns the fields of an arm for each combination of its swept values. Settings that conflict with the values of a
  /// combination are removed from it; see `ArmSetting.inapplicableNames`.
  static func expand(arm: DocumentFields) throws -> [(fields: DocumentFields, values: [Value])] {
    let settings = Arm.fields.names.compactMap { name in arm[name].map { (field: $0, path: name) } }
    return try combinations(of: settings, in: arm.mapping).map { combination in
      var fields = arm
      for (name, expansion) in zip(settings.map(\.path), combination) {
        fields = fields.setting(name, to: expansion.field)
      }
      let values = combination.flatMap(\.values)
      for name in ArmSetting.inapplicableNames(in: fields, swept: values.map(\.settingName)) {
        fields = fields.setting(name, to: nil)
      }
      return (fields, values.filter { fields[$0.settingName] != nil })
    }
  }

  /// Returns all expansions of a field; only the field itself if nothing in it is swept.
  static func expand(_ field: DocumentField, at path: String) throws -> [Expansion<Value>] {
    try Value.expand(field, at: path) ?? expandChildren(of: field, at: path)
  }

  /// Expands each nested field of `field`, and returns one expansion per element of the Cartesian product of the
  /// results.
  static func expandChildren(of field: DocumentField, at path: String) throws -> [Expansion<Value>] {
    let children = try children(of: field, at: path)
    guard !children.isEmpty else { return [Expansion(field: field)] }
    return try combinations(of: children, in: field).map { combination in
      Expansion(field: field.replacingValues(by: combination.map(\.field)), values: combination.flatMap(\.values))
    }
  }

  /// Returns the nested fields with their paths: the entries of a mapping, or the items of a list of mitigations.
  private static func children(of field: DocumentField, at path: String) throws -> [Child] {
    if field.node.fields != nil {
      return try field.entries(expected: "fields").map { ($0.value, "\(path).\($0.name.node.text ?? "")") }
    }
    guard path == ArmSetting.mitigationName, field.node.list?.isEmpty == false else { return [] }
    let items = try field.items(expected: "mitigations")
    // Several mitigations have the paths `mitigation1`, `mitigation2`, and so on.
    return items.enumerated().map { index, item in (item, items.count == 1 ? path : "\(path)\(index + 1)") }
  }

  /// Returns the Cartesian product of the expansions of some fields. The last field varies fastest.
  private static func combinations(of children: [Child], in parent: DocumentField) throws -> [[Expansion<Value>]] {
    let limit = StudyLimits.maxCombinations
    return try children.map { try expand($0.field, at: $0.path) }.reduce([[]]) { combinations, expansions in
      guard combinations.count * expansions.count <= limit else {
        throw parent.error("the lists of values have more than \(limit) combinations; sample from ranges instead")
      }
      return combinations.flatMap { combination in expansions.map { combination + [$0] } }
    }
  }
}
