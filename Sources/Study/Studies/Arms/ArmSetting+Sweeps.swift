import Documents

// What grids and distributions need to know about the settings in `ArmSetting.all`.
extension ArmSetting {
  /// The settings, and the fields within them, that take a list as one value. `flip: [horizontal, vertical]` is
  /// therefore one arm, unlike `epochs: [1, 2]`, and a grid over them must be written as `{grid: [...]}`.
  static let listFieldNames: Set<String> = [
    "class_weights", "mitigation", "target_layers", "flip", "mean", "std", "layers",
  ]

  /// Returns the settings that do not apply to the value of a swept setting. They are not mistakes, since they apply to
  /// its other values: with `optimizer: [adam, adamw]`, a `weight_decay` is meant for `adamw`.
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
