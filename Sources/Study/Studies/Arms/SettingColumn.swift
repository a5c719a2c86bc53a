import Search

/// A column of the trial table that shows one setting, or one nested field of a setting.
package struct SettingColumn: Sendable {
  /// The path of the field in a study file, such as `mitigation.weight`.
  package let field: String

  package let isNumeric: Bool

  /// Returns the column's value; `nil` if there is none, as for `mitigation.weight` without a mitigation.
  package let value: @Sendable (TrainingSettings, ArmSearch) -> SettingValue?

  /// The name of the column, such as `mitigation_weight`.
  package var name: String { field.replacing(".", with: "_") }

  package func value(in trial: Trial) -> SettingValue? {
    value(trial.settings, trial.search)
  }

  static func number(_ field: String, _ number: @escaping @Sendable (TrainingSettings) -> Double?) -> SettingColumn {
    SettingColumn(field: field, isNumeric: true) { settings, _ in number(settings).map(SettingValue.number) }
  }

  static func text(_ field: String, _ text: @escaping @Sendable (TrainingSettings) -> String?) -> SettingColumn {
    SettingColumn(field: field, isNumeric: false) { settings, _ in text(settings).map(SettingValue.text) }
  }

  /// Returns a column whose value is a list of texts, joined with `+`.
  /// - Parameter placeholder: the value to show for an empty list.
  static func list(
    _ field: String, ifEmpty placeholder: String? = nil, _ texts: @escaping @Sendable (TrainingSettings) -> [String]
  ) -> SettingColumn {
    .text(field) { settings in
      let texts = texts(settings)
      return texts.isEmpty ? placeholder : texts.joined(separator: "+")
    }
  }
}

extension SettingColumn {
  /// The columns of all settings. A column's value is `nil` for an arm on which its setting has no effect.
  package static let all = ArmSetting.all.flatMap { setting in
    setting.columns.map { column in
      SettingColumn(field: column.field, isNumeric: column.isNumeric) { $0.uses(setting) ? column.value($0, $1) : nil }
    }
  }

  /// Looks up the column of a field, such as `mitigation.weight`; `nil` if the field has no column.
  package init?(field: String) {
    guard let column = Self.all.first(where: { $0.field == field }) else { return nil }
    self = column
  }

  /// Returns the columns whose values differ between the trials. Trials without a value in a column are ignored.
  package static func varying(among trials: [Trial]) -> [SettingColumn] {
    all.filter { Set(trials.compactMap($0.value(in:))).count > 1 }
  }
}
