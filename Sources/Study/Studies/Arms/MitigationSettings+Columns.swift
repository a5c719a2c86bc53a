import Mitigations

/// The nested fields of the setting `mitigation`, as columns of tables and as numeric hyperparameters.
extension MitigationSettings {
  static let columns: [SettingColumn] = [
    .list("mitigation", ifEmpty: "none") { $0.mitigations.map(\.type.name) },
    .number("mitigation.weight") { $0.mitigationWeight },
    // `mitigation.weight` shows a single weight, so an arm with several mitigations lists all weights in this column.
    .list("mitigation.weights") { $0.mitigations.count > 1 ? $0.mitigations.map { "\($0.weight)" } : [] },
    column("method") { $0.type.usesActivationMaps ? $0.method.rawValue : nil },
    column("target_layers") { $0.targetLayers.isEmpty ? "default" : $0.targetLayers.joined(separator: "+") },
    column("target_class") { $0.targetClass.rawValue },
    column("ignore") { $0.ignored?.names.joined(separator: " ") },
    column("mask") { $0.mask.rawValue },
    column("scale") { $0.type.fields.contains(.scale) ? ($0.scalesWeight ? "automatic" : "none") : nil },
    column("fill") { $0.fill?.rawValue },
    .number("mitigation.step_size") { $0.mitigations.first { $0.type.fields.contains(.stepSize) }?.stepSize },
    // For an arm with several mitigations, the next two columns show the smallest fraction and the longest delay.
    .number("mitigation.mask_fraction") { $0.mitigations.map(\.maskFraction).min() },
    .number("mitigation.delay_epochs") { $0.mitigations.map { Double($0.delayEpochs) }.max() },
  ]

  /// Returns the numeric hyperparameters of `TrainingSettings.mitigations[index]`.
  static func numericSettings(at index: Int) -> [NumericSetting] {
    [
      NumericSetting("mitigation.weight", \.mitigations[index].weight, in: StudyLimits.mitigationWeight),
      NumericSetting("mitigation.mask_fraction", \.mitigations[index].maskFraction, in: StudyLimits.fraction),
      NumericSetting("mitigation.delay_epochs", \.mitigations[index].delayEpochs, in: StudyLimits.delayEpochs),
      NumericSetting("mitigation.step_size", \.mitigations[index].stepSize, in: StudyLimits.stepSize),
    ]
  }

  /// Returns the column `mitigation.<field>`, which joins the field's values in all of an arm's mitigations with `+`.
  private static func column(
    _ field: String, _ text: @escaping @Sendable (MitigationSettings) -> String?
  ) -> SettingColumn {
    .list("mitigation.\(field)") { $0.mitigations.compactMap(text) }
  }
}
