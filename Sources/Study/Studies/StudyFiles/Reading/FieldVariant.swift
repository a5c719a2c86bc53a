import Documents

/// A field of a study file in which each list of values or distribution, even a nested one, is replaced by one value.
///
/// For example, `augmentation: {shift: [0, 0.1], noise: 0.2}` has two variants of `GridValue`:
///
///     field: {shift: 0, noise: 0.2}      sweptValues: [augmentation.shift = 0]
///     field: {shift: 0.1, noise: 0.2}    sweptValues: [augmentation.shift = 0.1]
struct FieldVariant<Value: SweptValue> {
  let field: DocumentField
  var sweptValues: [Value] = []
}

/// One of several values that a study file gives for a setting: a `GridValue` or a `SampledValue`.
///
/// The conforming type expands its own syntax in `ownVariants`. The extension finds that syntax in nested fields, and
/// combines the results. Each `path` is that of a setting or of a field within it, such as `mitigation.weight`.
protocol SweptValue {
  typealias Variant = FieldVariant<Self>

  /// The name of the arm's setting that contains the value, such as `mitigation`.
  var settingName: String { get }

  /// Returns the variants of a field that has this type's syntax, such as a list for a grid; `nil` for other fields.
  static func ownVariants(of field: DocumentField, at path: String) throws -> [Variant]?
}

private typealias FieldAtPath = (field: DocumentField, path: String)

extension SweptValue {
  /// Returns all variants of a field; only the field itself if nothing in it is swept.
  static func variants(of field: DocumentField, at path: String) throws -> [Variant] {
    try ownVariants(of: field, at: path) ?? nestedVariants(of: field, at: path)
  }

  /// Returns a variant for each combination of the variants of the fields within a field.
  static func nestedVariants(of field: DocumentField, at path: String) throws -> [Variant] {
    let children = try field.children(at: path)
    guard !children.isEmpty else { return [FieldVariant(field: field)] }
    return try combinations(of: children, in: field).map { parts in
      FieldVariant(field: field.replacingValues(by: parts.map(\.field)), sweptValues: parts.flatMap(\.sweptValues))
    }
  }

  /// Returns the fields of an arm for each combination of the variants of its settings. Settings that do not apply to
  /// the swept values are removed.
  static func armVariants(of arm: DocumentFields) throws -> [(fields: DocumentFields, sweptValues: [Self])] {
    let settings = Arm.fields.names.compactMap { name in arm[name].map { (field: $0, path: name) } }
    return try combinations(of: settings, in: arm.mapping).map { parts in
      var fields = arm
      for (name, variant) in zip(settings.map(\.path), parts) {
        fields = fields.setting(name, to: variant.field)
      }
      let sweptValues = parts.flatMap(\.sweptValues)
      for name in fields.inapplicableSettings(sweptSettings: sweptValues.map(\.settingName)) {
        fields = fields.setting(name, to: nil)
      }
      return (fields, sweptValues.filter { fields[$0.settingName] != nil })
    }
  }

  /// Returns the Cartesian product of the variants of some fields. The last field varies fastest.
  private static func combinations(of fields: [FieldAtPath], in parent: DocumentField) throws -> [[Variant]] {
    let limit = StudyLimits.maxCombinations
    return try fields.map(variants(of:at:)).reduce([[]]) { combinations, variants in
      guard combinations.count * variants.count <= limit else {
        throw parent.error("the lists of values have more than \(limit) combinations; sample from ranges instead")
      }
      return combinations.flatMap { parts in variants.map { parts + [$0] } }
    }
  }
}

extension DocumentFields {
  /// Returns the settings that do not apply to this optimizer or loss, if it is swept. This is not an error, since they
  /// apply to the other values.
  fileprivate func inapplicableSettings(sweptSettings: [String]) -> [String] {
    let optimizer = try? self["optimizer"]?.choice(OptimizerKind.self)
    let loss = (try? self["classification_loss"]?.choice(ClassificationLossKind.self)) ?? .crossEntropy
    var settings: [String] = []
    if sweptSettings.contains("optimizer"), optimizer == .adam { settings.append("weight_decay") }
    if sweptSettings.contains("classification_loss"), loss != .crossEntropy { settings.append("label_smoothing") }
    return settings
  }
}

extension DocumentField {
  /// Returns the entries of a mapping, or the mitigations of a list, which are numbered if there are several.
  fileprivate func children(at path: String) throws -> [FieldAtPath] {
    if node.fields != nil {
      return try entries(expected: "fields").map { ($0.value, "\(path).\($0.name.node.text ?? "")") }
    }
    guard path == ArmSetting.mitigationName, node.list?.isEmpty == false else { return [] }
    let items = try items(expected: "mitigations")
    return items.enumerated().map { index, item in (item, items.count == 1 ? path : "\(path)\(index + 1)") }
  }
}
