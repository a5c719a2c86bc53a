import Documents

/// The columns of a table that have one label each, such as CheXpert's: 1, 0, -1 for uncertain, or nothing.
struct LabelColumns {
  /// A column with more cells of another kind is no label.
  private static let maxDamagedFraction = 0.02

  /// A sentence about each column with damaged cells, which count as uncertain.
  private(set) var notes: [ManifestNote] = []

  private var columns: [(name: String, index: Int)] = []
  private var valuesByCell: [String: ImageLabels.Value] = [:]

  /// Fails if the table has a column `label`, or no such columns except those with another meaning, such as sex.
  init?(of table: MetadataTable) {
    guard table.columns[FieldName.label] == nil else { return nil }
    for index in table.unusedColumns {
      let name = trimmed(table.csv.columns[index])
      let cells = Set(table.csv.rows.map { $0.cells[index] })
      let others = cells.filter { ImageLabels.Value(cell: $0) == nil }
      let damaged = others.isEmpty ? [] : table.csv.rows.filter { others.contains($0.cells[index]) }
      let filledCount = table.csv.rows.count { !$0.cells[index].isEmpty }
      guard Double(damaged.count) <= Self.maxDamagedFraction * Double(filledCount), !names.contains(name) else {
        continue
      }
      if let row = damaged.first {
        let example: SensitiveText = "\(names: quoted(row.cells[index])) in line \(row.line)"
        notes.append(
          "Cells of \(quoted(name)) that are not 1, 0 or -1 count as uncertain: \(damaged.count), such as \(example).")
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
