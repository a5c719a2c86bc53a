import Documents

// Properties of the settings in `ArmSetting.all` that are needed to expand grids and sampling distributions.
extension ArmSetting {
  /// The names of the fields whose value can itself be a list. For these fields, a list is not a grid:
  /// `flip: [horizontal, vertical]` gives one arm, whereas `epochs: [1, 2]` gives two. A grid over such a field must be
  /// written as `{grid: [...]}`.
  static let listFieldNames: Set<String> = [
    "ignore", "class_weights", "mitigation", "target_layers", "flip", "mean", "std", "layers", "start_from",
  ]

  /// Returns the names of the settings to drop from one point of a grid or choice, because they conflict with a swept
  /// value. For example, with `optimizer: [adam, adamw]`, `weight_decay` is dropped for `adam` instead of being an
  /// error, since it is meant for `adamw`.
  static func inapplicableNames(in fields: DocumentFields, swept sweptNames: [String]) -> [String] {
    func sweptField(_ name: String) -> DocumentField? { sweptNames.contains(name) ? fields[name] : nil }

    // An invalid value is reported later, when the arm is read.
    let optimizer = try? sweptField("optimizer")?.choice(OptimizerKind.self)
    let loss = try? sweptField("classification_loss")?.choice(ClassificationLossKind.self)
    var names: [String] = []
    if optimizer == .adam { names.append("weight_decay") }
    if let loss, loss != .crossEntropy { names.append("label_smoothing") }
    return names
  }
}
