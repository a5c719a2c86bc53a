import Documents

/// A value in a list or in `{grid: [...]}`, which makes an arm.
struct ListedValue {
  let value: ArmSweep.Value

  /// The words for the name of the arm.
  let label: String

  /// Fields of which a list is a single value.
  private static let listFields: Set<Substring> = [
    "class_weights", "mitigation", "target_layers", "flip", "mean", "std", "layers",
  ]

  /// Returns a variant for each value that a field lists; see `FieldVariant.Expansion`.
  static func expand(_ field: DocumentField, setting: String) throws -> [FieldVariant<ListedValue>]? {
    guard !SampledField.isDistribution(field.node, setting: setting) else { return [FieldVariant(field: field)] }
    guard let items = try items(of: field, setting: setting) else { return nil }
    var variants: [FieldVariant<ListedValue>] = []
    for item in items {
      for variant in try FieldVariant.all(of: item, setting: setting, expanding: expand) {
        let node = variant.field.node
        let value = ArmSweep.Value(setting: setting, text: node.text ?? node.flowText)
        if let earlier = variants.lazy.flatMap(\.origins).first(where: { $0.value == value }) {
          throw item.duplicateError(value.text, of: earlier.value.text)
        }
        let origin = ListedValue(value: value, label: label(of: node, setting: setting))
        variants.append(FieldVariant(field: variant.field, origins: [origin]))
      }
    }
    return variants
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
    let speaksForItself = text.first?.isLetter == true && !["none", "auto", "random", "all", "true"].contains(text)
    return speaksForItself ? text : "\(setting.split(separator: ".").last ?? "")_\(text)"
  }
}
