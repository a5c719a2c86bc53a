import Documents
import Search

/// A field of a study file in which each list of values or distribution, even a nested one, is replaced by one value.
struct FieldVariant<Selection: SweptValue> {
  let field: DocumentField

  /// The values that were selected; empty if the field had a single value.
  var selections: [Selection] = []
}

/// One of several values that a study file gives for a setting: a `GridValue` or a `SampledField`.
protocol SweptValue {
  /// The name of the arm's setting that contains the value.
  var settingName: String { get }

  /// Returns the variants of the field at a `SettingPath`; `nil` to expand the fields within it instead.
  static func expand(_ field: DocumentField, setting: String) throws -> [FieldVariant<Self>]?
}

extension SweptValue {
  /// Returns all variants of the field at a `SettingPath`.
  static func variants(of field: DocumentField, setting: String) throws -> [FieldVariant<Self>] {
    try expand(field, setting: setting) ?? variants(ofChildrenOf: field, setting: setting)
  }

  /// Returns a variant for each combination of the variants of the fields within a field.
  static func variants(ofChildrenOf field: DocumentField, setting: String) throws -> [FieldVariant<Self>] {
    let children = try field.children(setting: setting)
    guard !children.isEmpty else { return [FieldVariant(field: field)] }
    return try combinations(of: children, in: field).map { chosen in
      FieldVariant(field: field.replacingValues(by: chosen.map(\.field)), selections: chosen.flatMap(\.selections))
    }
  }

  /// Returns the fields of an arm for each combination of the variants of its settings. Settings that do not apply to
  /// the selected values are removed.
  static func variants(ofArm arm: DocumentFields) throws -> [(fields: DocumentFields, selections: [Self])] {
    let settings = Arm.fields.names.compactMap { name in arm[name].map { (field: $0, setting: name) } }
    return try combinations(of: settings, in: arm.mapping).map { chosen in
      var fields = arm
      for (name, variant) in zip(settings.map(\.setting), chosen) {
        fields = fields.setting(name, to: variant.field)
      }
      let selections = chosen.flatMap(\.selections)
      for name in fields.inapplicableSettings(givenVaried: selections.map(\.settingName)) {
        fields = fields.setting(name, to: nil)
      }
      return (fields, selections.filter { fields[$0.settingName] != nil })
    }
  }

  /// Returns the Cartesian product of the variants of some fields. The last field varies fastest.
  private static func combinations(
    of fields: [(field: DocumentField, setting: String)], in parent: DocumentField
  ) throws -> [[FieldVariant<Self>]] {
    let limit = StudyLimits.maxCombinations
    return try fields.map(variants(of:setting:)).reduce([[]]) { combinations, variants in
      guard combinations.count * variants.count <= limit else {
        throw parent.error("the lists of values have more than \(limit) combinations; sample from ranges instead")
      }
      return combinations.flatMap { chosen in variants.map { chosen + [$0] } }
    }
  }
}

extension DocumentFields {
  /// Returns the settings that do not apply to the selected optimizer or loss, if these are among the varied settings.
  /// That is no error, since they apply to the other values.
  fileprivate func inapplicableSettings(givenVaried varied: [String]) -> [String] {
    let optimizer = try? self["optimizer"]?.choice(OptimizerKind.self)
    let loss = (try? self["classification_loss"]?.choice(ClassificationLossKind.self)) ?? .crossEntropy
    var settings: [String] = []
    if varied.contains("optimizer"), optimizer == .adam { settings.append("weight_decay") }
    if varied.contains("classification_loss"), loss != .crossEntropy { settings.append("label_smoothing") }
    return settings
  }
}

extension DocumentField {
  /// Returns the entries of a mapping or the mitigations of a list, with their `SettingPath`s; empty for other fields.
  fileprivate func children(setting: String) throws -> [(field: DocumentField, setting: String)] {
    if node.fields != nil {
      return try entries(expected: "fields").map { ($0.value, "\(setting).\($0.name.node.text ?? "")") }
    }
    guard setting == ArmSetting.mitigationName, node.list?.isEmpty == false else { return [] }
    let items = try items(expected: "mitigations")
    return items.enumerated().map { index, item in (item, items.count == 1 ? setting : "\(setting)\(index + 1)") }
  }
}

extension [DocumentField] {
  /// Throws if a value equals an earlier one, even if it is spelled differently.
  func checkValuesAreDistinct() throws {
    var earlierTexts: [SettingValue: String] = [:]
    for item in self {
      let text = item.node.valueText
      guard let earlier = earlierTexts.updateValue(text, forKey: SettingValue(parsing: text)) else { continue }
      let spelling = text == earlier ? "" : ", which equals \(DocumentField.quoted(earlier))"
      throw item.error("duplicate value \(DocumentField.quoted(text))\(spelling); remove it")
    }
  }
}

extension YAMLNode {
  /// The text of a scalar without quotes, or a list or mapping on one line.
  var valueText: String { text ?? flowText }

  /// The value of an entry of a mapping; `nil` if there is none.
  subscript(entry name: String) -> YAMLNode? {
    fields?.first { $0.name.text == name }?.value
  }
}
