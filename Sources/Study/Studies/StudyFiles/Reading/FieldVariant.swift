import Documents

/// One value of a field that may have several: a list, `{grid: [...]}`, or a mapping that contains these.
struct FieldVariant {
  /// The field without alternatives. The upper bound stands for a range.
  let field: StudyField

  /// The alternatives that were chosen, with words for the name of an arm.
  var choices: [(value: ArmSweep.Value, label: String)] = []

  /// The settings that are sampled from ranges, with the fields that define them.
  var ranges: [(setting: NumericSetting, field: StudyField)] = []

  /// The maximum number of combinations. More are probably a mistake.
  static let maxCount = 1000

  /// Fields of which a list is a single value.
  private static let listFields: Set<Substring> = [
    "class_weights", "mitigation", "target_layers", "flip", "mean", "std", "layers", "values",
  ]

  /// - Parameters:
  ///   - setting: the path of the field, such as `mitigation.weight`.
  ///   - listsValues: whether `{values: [...]}` stands for alternatives, instead of values that trials take in turn.
  static func all(of field: StudyField, setting: String, listsValues: Bool = false) throws -> [FieldVariant] {
    if let items = try alternatives(in: field, setting: setting, listsValues: listsValues) {
      return try variants(of: items, setting: setting, listsValues: listsValues)
    }
    if let numeric = NumericSetting(named: setting), isRange(field, of: numeric) {
      let high = try field.fields(known: ["low", "high", "sampler"]).required("high")
      return [FieldVariant(field: high, ranges: [(numeric, field)])]
    }
    let parts = try parts(of: field, setting: setting)
    guard !parts.isEmpty else { return [FieldVariant(field: field)] }
    let variants = try parts.map { try all(of: $0.field, setting: $0.setting, listsValues: listsValues) }
    return try combinations(of: variants, at: field).map { chosen in
      FieldVariant(
        field: field.replacingValues(by: chosen.map(\.field)), choices: chosen.flatMap(\.choices),
        ranges: chosen.flatMap(\.ranges))
    }
  }

  /// Returns all ways to choose one variant of each field. The last field varies fastest.
  static func combinations(of fields: [[FieldVariant]], at field: StudyField) throws -> [[FieldVariant]] {
    try fields.reduce([[]]) { combinations, variants in
      guard combinations.count * variants.count <= maxCount else {
        throw field.error("the lists of values have more than \(maxCount) combinations; sample from ranges instead")
      }
      return combinations.flatMap { chosen in variants.map { chosen + [$0] } }
    }
  }

  /// Returns the values that a field lists; `nil` if the field has a single value.
  private static func alternatives(in field: StudyField, setting: String, listsValues: Bool) throws -> [StudyField]? {
    let name = setting.split(separator: ".").last ?? ""
    if field.node.list != nil { return listFields.contains(name) ? nil : try field.items(expected: "values") }
    if field.hasEntry("grid") { return try field.fields(known: ["grid"]).required("grid").items(expected: "values") }
    guard listsValues, name == "learning_rate" || name == "weight", field.hasEntry("values") else { return nil }
    let entry = try field.entries(expected: "fields").first { $0.name.node.text == "values" }
    return try entry?.value.items(expected: "numbers")
  }

  private static func variants(of items: [StudyField], setting: String, listsValues: Bool) throws -> [FieldVariant] {
    var variants: [FieldVariant] = []
    for item in items {
      for var variant in try all(of: item, setting: setting, listsValues: listsValues) {
        // A range is named after its bounds.
        let node = variant.ranges.isEmpty ? variant.field.node : item.node
        let value = ArmSweep.Value(setting: setting, text: node.text ?? node.flowText)
        if let earlier = variants.lazy.compactMap(\.choices.first?.value).first(where: { $0 == value }) {
          throw item.duplicateError(value.text, of: earlier.text)
        }
        variant.choices = [(value, label(of: node, setting: setting))]
        variants.append(variant)
      }
    }
    return variants
  }

  /// A range of weights without a sampler is searched together with the learning rate.
  private static func isRange(_ field: StudyField, of setting: NumericSetting) -> Bool {
    setting.name == "mitigation.weight" ? field.hasEntry("sampler") : field.node.fields != nil
  }

  /// The entries of a mapping, or the mitigations of a list; empty for other fields.
  private static func parts(of field: StudyField, setting: String) throws -> [(field: StudyField, setting: String)] {
    if field.node.fields != nil {
      return try field.entries(expected: "fields").map { ($0.value, "\(setting).\($0.name.node.text ?? "")") }
    }
    guard setting == "mitigation", field.node.list?.isEmpty == false else { return [] }
    let items = try field.items(expected: "mitigations")
    return items.enumerated().map { index, item in (item, items.count == 1 ? setting : "\(setting)\(index + 1)") }
  }

  /// Returns a short label for a value, such as `sgd`, `batch_size_8`, or `contrastive_5` for a mapping.
  private static func label(of node: YAMLNode, setting: String) -> String {
    func words(_ node: YAMLNode) -> [String] {
      if let text = node.text { return [text.replacing(/\.(?:safetensors|onnx)$/, with: "")] }
      return (node.list ?? node.fields?.map(\.value) ?? []).flatMap(words)
    }

    let text = words(node).joined(separator: "_").replacing(/[^A-Za-z0-9._-]/, with: "_")
    let speaksForItself = text.first?.isLetter == true && !["none", "random", "all", "true"].contains(text)
    return speaksForItself ? text : "\(setting.split(separator: ".").last ?? "")_\(text)"
  }
}

extension StudyField {
  /// Returns the error for a value of a list that equals an earlier one, in whatever spelling.
  func duplicateError(_ text: String, of earlier: String) -> DocumentError {
    let spelling = text == earlier ? "" : ", which equals \(Self.quoted(earlier))"
    return error("duplicate value \(Self.quoted(text))\(spelling); remove it")
  }

  fileprivate func hasEntry(_ name: String) -> Bool {
    node.fields?.contains { $0.name.text == name } ?? false
  }
}
