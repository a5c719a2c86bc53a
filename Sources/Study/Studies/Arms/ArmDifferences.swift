import Documents
import Search

extension Study {
  /// One text per experiment with several arms: a heading, and a table of the settings in which the arms differ,
  /// including defaults. Experiments whose tables are identical share one text.
  package var armDifferences: [String] {
    let compared = experiments.filter { $0.arms.count > 1 }
    let tables = compared.map { ArmDifferences(among: $0.arms).lines }
    return tables.uniqued().map { table in
      let names = zip(compared, tables).filter { $1 == table }.map(\.0.baseName).uniqued()
      let subject = "The arms of \(names.count == 1 ? "experiment" : "experiments") \(names.list("and"))"
      guard !table.isEmpty else { return "\(subject) have the same settings." }
      return (["\(subject) differ in these settings:"] + table).joined(separator: "\n  ")
    }
  }
}

/// A table of the settings in which arms differ. Arms on which a setting has no effect are ignored for that setting.
private struct ArmDifferences {
  private let names: [String]

  /// One row per differing field: the name of the field, followed by its value in each arm.
  private let rows: [[String]]

  init(among arms: [Arm]) {
    names = arms.map(\.name)
    rows = ArmSetting.all.flatMap { Self.rows(of: $0, among: arms) }
  }

  /// The table, with a line per arm or per field, whichever is narrower; empty if the arms do not differ.
  var lines: [String] {
    guard !rows.isEmpty else { return [] }
    let byField = [["arm"] + names] + rows
    let byArm = byField[0].indices.map { index in byField.map { $0[index] } }
    let tables = [byArm, byField].map { TextTable($0, textColumns: .max).lines }
    return tables.min { $0.map(\.count).max() ?? 0 < $1.map(\.count).max() ?? 0 } ?? []
  }

  private static func rows(of setting: ArmSetting, among arms: [Arm]) -> [[String]] {
    func row(_ field: String, _ values: [String?]) -> [String]? {
      Set(values.compactMap(\.self)).count > 1 ? [field] + values.map { $0 ?? "-" } : nil
    }

    let rows = setting.columns.compactMap { column in row(column.field, arms.map { $0.text(of: column, in: setting) }) }
    guard rows.isEmpty else { return rows }
    // Different networks or weights files can have the same name. A number is then appended to tell them apart.
    let users = arms.filter { $0.alternatives[0].uses(setting) }
    let owners = arms.map { arm in users.firstIndex { $0.hasSame(setting, as: arm) } }
    let distinct = owners.uniqued()
    let values = zip(arms, owners).map { arm, owner in
      arm.text(of: setting.columns[0], in: setting).map { "\($0) (\((distinct.firstIndex(of: owner) ?? 0) + 1))" }
    }
    return row(setting.name, values).map { [$0] } ?? []
  }
}

extension Arm {
  /// Returns the table cell for a column: the values or ranges that the arm's trials can have, such as `adam or sgd`.
  /// Returns `nil` if the column does not apply to the arm.
  fileprivate func text(of column: SettingColumn, in setting: ArmSetting) -> String? {
    let texts = zip(alternatives, search.space.subspaces).compactMap { alternative, subspace -> String? in
      guard alternative.uses(setting) else { return nil }
      let dimensions = subspace.dimensions.map { search.space.dimensions[$0] }
      let range = dimensions.first { SettingPath($0.name).withoutIndex == column.field }?.distribution.bounds
      guard let range else { return column.value(alternative, search)?.description }
      return "\(SettingValue.number(range.lowerBound)) to \(SettingValue.number(range.upperBound))"
    }
    return texts.isEmpty ? nil : texts.uniqued().joined(separator: " or ")
  }
}
