import Documents

/// A value in a list or in `{grid: [...]}`, for which a grid search has an arm.
struct GridValue: SweptValue {
  let value: ArmSweep.Value

  /// The part of the arm's name that identifies the value.
  let label: String

  var settingName: String { SettingPath(value.setting).root }

  /// Values that need the name of their field in an arm's name, since they mean nothing without it.
  private static let genericValues: Set<String> = ["none", "auto", "random", "all", "true"]

  /// List-valued fields, whose grids must be written as `{grid: [...]}`.
  private static let listFields: Set<Substring> = [
    "class_weights", "mitigation", "target_layers", "flip", "mean", "std", "layers",
  ]

  static func expand(_ field: DocumentField, setting: String) throws -> [FieldVariant<GridValue>]? {
    guard !SampledField.isDistribution(field.node, setting: setting) else { return [FieldVariant(field: field)] }
    guard let items = try items(of: field, setting: setting) else { return nil }
    let values = try items.flatMap { try variants(of: $0, setting: setting) }.map(\.field)
    try values.checkValuesAreDistinct()
    return values.map { field in
      let value = ArmSweep.Value(setting: setting, text: field.node.valueText)
      let selection = GridValue(value: value, label: label(of: field.node, setting: setting))
      return FieldVariant(field: field, selections: [selection])
    }
  }

  /// Returns the values that a field lists; `nil` if it has a single value.
  private static func items(of field: DocumentField, setting: String) throws -> [DocumentField]? {
    if field.node[entry: "grid"] != nil {
      return try field.fields(known: ["grid"]).required("grid").items(expected: "values")
    }
    guard field.node.list != nil, !listFields.contains(setting.split(separator: ".").last ?? "") else { return nil }
    return try field.items(expected: "values")
  }

  /// Returns a short label for a value, such as `sgd`, `batch_size_8`, or `contrastive_5` for a mapping.
  private static func label(of node: YAMLNode, setting: String) -> String {
    func words(_ node: YAMLNode) -> [String] {
      if let text = node.text { return [text.replacing(/\.(?:safetensors|onnx)$/, with: "")] }
      return (node.list ?? node.fields?.map(\.value) ?? []).flatMap(words)
    }

    let text = words(node).joined(separator: "_").replacing(/[^A-Za-z0-9._-]/, with: "_")
    let isSelfDescriptive = text.first?.isLetter == true && !genericValues.contains(text)
    return isSelfDescriptive ? text : "\(setting.split(separator: ".").last ?? "")_\(text)"
  }
}
