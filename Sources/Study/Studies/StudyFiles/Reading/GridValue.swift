import Documents

/// One value on an axis of a grid search, which a study file writes as a list or as `{grid: [...]}`.
struct GridValue: SweepValue {
  let value: GridPoint.Value

  /// The part of the arm's name that identifies the value.
  let label: String

  var settingName: String { SettingPath(value.setting).root }

  /// Values that are prefixed with the name of their field in an arm's name, as in `weights_none`. Stored trial IDs
  /// contain these arm names, so this set must not change.
  private static let genericValues: Set<String> = ["none", "auto", "random", "all", "true"]

  static func expand(_ field: DocumentField, at path: String) throws -> [Expansion<GridValue>]? {
    // A distribution counts as one value, so that the list in `{choice: [...]}` is not taken for a grid.
    guard !SampledValue.isDistribution(field.node, at: path) else { return [Expansion(field: field)] }
    guard let items = try gridItems(of: field, at: path) else { return nil }
    let fields = try items.flatMap { try SweepExpander<GridValue>.expand($0, at: path) }.map(\.field)
    try fields.checkValuesAreDistinct()
    return fields.map { field in
      let value = GridPoint.Value(setting: path, text: field.node.valueText)
      return Expansion(field: field, values: [GridValue(value: value, label: label(of: field.node, at: path))])
    }
  }

  /// Returns the items of a grid; `nil` if the field has a single value.
  private static func gridItems(of field: DocumentField, at path: String) throws -> [DocumentField]? {
    if field.node[entry: "grid"] != nil {
      return try field.fields(known: ["grid"]).required("grid").items(expected: "values")
    }
    guard field.node.list != nil, !ArmSetting.listFieldNames.contains(SettingPath(path).fieldName) else { return nil }
    return try field.items(expected: "values")
  }

  /// Returns a short label for a value, such as `sgd`, `batch_size_8`, or `contrastive_5` for a mapping.
  private static func label(of node: YAMLNode, at path: String) -> String {
    func scalars(_ node: YAMLNode) -> [String] {
      if let text = node.text { return [text.replacing(/\.(?:safetensors|onnx|heatsweep)$/, with: "")] }
      return (node.list ?? node.fields?.map(\.value) ?? []).flatMap(scalars)
    }

    let text = scalars(node).joined(separator: "_").replacing(/[^A-Za-z0-9._-]/, with: "_")
    let isSelfDescriptive = text.first?.isLetter == true && !genericValues.contains(text)
    return isSelfDescriptive ? text : "\(SettingPath(path).fieldName)_\(text)"
  }
}
