import Documents

/// The conventions of datasets that give an image several labels. Each label is a binary task of its own.
package enum MultiLabel {
  /// The number of patients with a label, and of those without it, that its experiment needs.
  package static let minPatientCount = 10

  static let advice = "To train a binary classifier for each label, set `labels: all`"

  /// Whether a label says more than that the image has no other.
  package static func isFinding(label: String) -> Bool {
    !["nofinding", "nofindings", "none", "normal", "healthy", "negative"].contains(TableColumns.normalized(label))
  }

  static func isFinding(column: String) -> Bool {
    // A longer name, such as `Age-related macular degeneration`, has a word like `age` by chance.
    let isOwnMeaning = ColumnMeaning(name: column) == .unknown || column.split { !$0.isLetter }.count > 3
    return isFinding(label: column) && isOwnMeaning && !ColumnMeaning.namesSplits(column)
  }

  /// Returns a text that is the same for `Pleural Effusion` and `pleural_effusion`, but not for `ER+` and `ER-`.
  static func spellingKey(_ label: String) -> String {
    label.lowercased().replacing("_", with: " ")
  }

  /// Returns the label that a name stands for; `nil` if there is none.
  static func label(spelled name: String, among labels: [String]) -> String? {
    labels.contains(name) ? name : labels.first { $0.count > 1 && spellingKey($0) == spellingKey(name) }
  }

  /// Returns the two classes of a label, the positive one last.
  package static func classes(of label: String) -> [String] {
    ["no \(label)", label]
  }

  /// Rejects a table whose labels are multi-hot encoded, with one column per label.
  static func rejectMultiHotLabels(of table: CSVTable) throws {
    // In tables such as CheXpert's, -1 and empty cells stand for unknown findings.
    let columns = table.columns.indices.filter { column in
      table.rows.allSatisfy { trimmed($0.cells[column]).isEmpty || [-1, 0, 1].contains($0.number(at: column)) }
    }
    for row in table.rows {
      let names = columns.filter { row.number(at: $0) == 1 }.map { table.columns[$0] }
      guard names.count > 1 else { continue }
      throw DatasetError(
        "\(table.file) line \(row.line)",
        "the image has the labels \(quoted(names[0])) and \(quoted(names[1])). \(advice)")
    }
  }
}
