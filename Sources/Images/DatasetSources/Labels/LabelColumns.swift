import Documents

/// The columns of a table that have one label each, such as CheXpert's.
struct LabelColumns {
  /// The warnings and doubts about columns that are probably not read as they were meant.
  private(set) var notes: [ManifestNote] = []

  /// The distinct values in the columns of the findings.
  private(set) var values: Set<String> = []

  private var columns: [(name: String, index: Int)] = []
  private var valuesByCell: [String: ImageLabels.Value] = [:]

  /// Returns whether the column with this index in the table is a label.
  func contains(_ index: Int) -> Bool {
    columns.contains { $0.index == index }
  }

  /// Takes the columns in which every value has a meaning. Fails if none of them is a finding.
  /// - Throws: `DatasetError` if a value has no meaning in a column that the policy names.
  init?(_ indices: [Int], of table: CSVTable, policy: LabelPolicy) throws {
    var withBlanks: [String] = []
    var hasFinding = false
    for index in indices {
      let name = policy.label(named: table.columns[index])
      let isFinding = policy.names.isEmpty ? MultiLabel.isFinding(column: name) : policy.names.contains(name)
      let cells = Set(table.rows.map { $0.cells[index] })
      let unknown = cells.filter { policy.value(of: $0) == nil }
      let unknownRows = table.rows.filter { unknown.contains($0.cells[index]) }
      if let row = unknownRows.first {
        let cell = trimmed(row.cells[index])
        let fix = "Correct it, or set `label_values: {\(YAMLText.scalar(cell).safeForLine): MEANING}`"
        guard !policy.names.contains(name) else {
          throw DatasetError(
            "\(row.location): column \(quoted(table.columns[index]))",
            "\(quoted(cell)) is not known to mean `positive`, `negative`, `uncertain` or `missing`. \(fix)")
        }
        if isFinding, 2 * unknownRows.count <= table.rows.count(where: { !$0.cells[index].isEmpty }) {
          // The cell may have the name of a patient.
          let problem = "\(quoted(name)) is not a label, since its value in line \(row.line) has no known meaning."
          notes.warn(DatasetMessage("\(problem) \(fix).", withoutNames: problem))
        }
        continue
      }
      guard !names.contains(name) else { throw DatasetError(table.file, "two columns have the label \(quoted(name))") }
      columns.append((name, index))
      hasFinding = hasFinding || isFinding || MultiLabel.isFinding(column: name)
      for cell in cells { valuesByCell[cell] = policy.value(of: cell) }
      if isFinding { values.formUnion(cells.map(LabelPolicy.key)) }
      let negatives = Set(cells.filter { valuesByCell[$0] == .negative }.map(LabelPolicy.key))
      if isFinding, negatives.isStrictSuperset(of: [""]) { withBlanks.append(name) }
    }
    guard hasFinding, valuesByCell.values.contains(.positive) else { return nil }
    // A column such as `No Finding` marks the negative images of all labels.
    let ofNormal = columns.filter { !MultiLabel.isFinding(label: $0.name) }
    let marksNormal = table.rows.contains { row in ofNormal.contains { valuesByCell[row.cells[$0.index]] == .positive }
    }
    let hasBlankRow = table.rows.contains { row in columns.allSatisfy { trimmed(row.cells[$0.index]).isEmpty } }
    if withBlanks.isEmpty, marksNormal, hasBlankRow { withBlanks = names }
    if !withBlanks.isEmpty, let note = policy.blankCellDoubt(for: withBlanks.map(quoted).shortList(maxCount: 3)) {
      notes.append(note)
    }
  }

  var names: [String] { columns.map(\.name) }

  func labels(in rows: [CSVTable.Row]) -> ImageLabels {
    let values = columns.map { name, index in
      (name, rows.compactMap { valuesByCell[$0.cells[index]] }.max() ?? .missing)
    }
    return ImageLabels(Dictionary(uniqueKeysWithValues: values))
  }
}
