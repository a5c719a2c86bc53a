import Documents

/// The columns of a table that have one label each, such as CheXpert's: 1, 0, -1 for uncertain, or nothing.
struct LabelColumns {
  /// A column with more cells of another kind is no label.
  private static let maxDamagedFraction = 0.02

  /// A sentence about each column with damaged cells.
  private(set) var notes: [SensitiveText] = []

  private var columns: [(name: String, index: Int)] = []
  private var valuesByCell: [String: ImageLabels.Value] = [:]

  /// Fails if the table has no such columns except those with another meaning, such as sex.
  /// - Parameter known: the labels of the models that are tested; empty for training images.
  init?(of table: MetadataTable, known: [String]) {
    // The second of two columns is taken for the field `label`, whatever its name.
    for index in table.unusedColumns + [table.columns[FieldName.label]].compactMap(\.self) {
      let title = trimmed(table.csv.columns[index])
      let name = MultiLabel.label(spelled: title, among: known) ?? title
      let cells = Set(table.csv.rows.map { $0.cells[index] })
      let others = cells.filter { ImageLabels.Value(cell: $0) == nil }
      let damaged = others.isEmpty ? [] : table.csv.rows.filter { others.contains($0.cells[index]) }
      let filledCount = table.csv.rows.count { !$0.cells[index].isEmpty }
      guard !names.contains(name), 2 * damaged.count <= filledCount else { continue }
      if let row = damaged.first {
        let example: SensitiveText = "\(damaged.count), such as \(names: quoted(row.cells[index])) in line \(row.line)"
        guard Double(damaged.count) <= Self.maxDamagedFraction * Double(filledCount) else {
          if MultiLabel.isFinding(column: name) {
            notes.append("\(quoted(name)) is no label, since too many cells are not 1, 0 or -1: \(example).")
          }
          continue
        }
        notes.append("Cells of \(quoted(name)) that are not 1, 0 or -1 count as uncertain: \(example).")
      }
      columns.append((name, index))
      for cell in cells {
        valuesByCell[cell] = ImageLabels.Value(cell: cell)
      }
    }
    guard valuesByCell.values.contains(.present), names.contains(where: MultiLabel.isFinding(column:)) else {
      return nil
    }
    // A table with only 1 and -1, such as CelebA's, has no other way to say no.
    if Set(valuesByCell.keys.map { decimalNumber(trimmed($0)) }) == [1, -1] {
      valuesByCell = valuesByCell.mapValues { $0 == .present ? .present : .absent }
    }
  }

  var names: [String] { columns.map(\.name) }

  /// Returns whether the rows of an image differ in a label.
  func disagree(_ rows: [CSVTable.Row]) -> Bool {
    rows.dropFirst().contains { labels(in: [$0]) != labels(in: [rows[0]]) }
  }

  func labels(in rows: [CSVTable.Row]) -> ImageLabels {
    // Of an image that the table does not list, nothing is known.
    let values = columns.map { name, index in
      (name, rows.compactMap { valuesByCell[$0.cells[index]] }.max() ?? .uncertain)
    }
    return ImageLabels(Dictionary(uniqueKeysWithValues: values))
  }
}
