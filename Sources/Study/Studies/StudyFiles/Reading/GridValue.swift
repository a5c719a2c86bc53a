import Documents

/// One of the values in a list or in `{grid: [...]}`, each of which becomes an arm of a grid search.
struct GridValue: SweptValue {
  let value: GridPoint.Value

  /// The part of the arm's name that identifies the value.
  let label: String

  var settingName: String { SettingPath(value.setting).root }

  /// Values that need the name of their field in an arm's name, since they mean nothing without it.
  private static let genericValues: Set<String> = ["none", "auto", "random", "all", "true"]

  /// List-valued fields, whose grids must be written as `{grid: [...]}`.
  private static let listFields: Set<Substring> = [
    "class_weights", "mitigation", "target_layers", "flip", "mean", "std", "layers",
  ]

  static func ownVariants(of field: DocumentField, at path: String) throws -> [Variant]? {
    guard !SampledValue.isDistribution(field.node, at: path) else { return [FieldVariant(field: field)] }
    guard let items = try items(of: field, at: path) else { return nil }
    let values = try items.flatMap { try variants(of: $0, at: path) }.map(\.field)
    try values.checkValuesAreDistinct()
    return values.map { field in
      let value = GridPoint.Value(setting: path, text: field.node.valueText)
      let gridValue = GridValue(value: value, label: label(of: field.node, at: path))
      return FieldVariant(field: field, sweptValues: [gridValue])
    }
  }

  /// Returns the values that a field lists; `nil` if it has a single value.
  private static func items(of field: DocumentField, at path: String) throws -> [DocumentField]? {
    if field.node[entry: "grid"] != nil {
      return try field.fields(known: ["grid"]).required("grid").items(expected: "values")
    }
    guard field.node.list != nil, !listFields.contains(path.split(separator: ".").last ?? "") else { return nil }
    return try field.items(expected: "values")
  }

  /// Returns a short label for a value, such as `sgd`, `batch_size_8`, or `contrastive_5` for a mapping.
  private static func label(of node: YAMLNode, at path: String) -> String {
    func words(_ node: YAMLNode) -> [String] {
      if let text = node.text { return [text.replacing(/\.(?:safetensors|onnx)$/, with: "")] }
      return (node.list ?? node.fields?.map(\.value) ?? []).flatMap(words)
    }

    let text = words(node).joined(separator: "_").replacing(/[^A-Za-z0-9._-]/, with: "_")
    let isSelfDescriptive = text.first?.isLetter == true && !genericValues.contains(text)
    return isSelfDescriptive ? text : "\(path.split(separator: ".").last ?? "")_\(text)"
  }
}
