import Documents

/// The handling of tables that give an image several labels. Models are trained on one class per image.
enum MultiLabel {
  /// The characters between the labels in a cell, as in `Effusion|Infiltration`.
  static let separators: [Character] = ["|", ";", ","]

  static let problem = "several labels per image are not supported"

  /// Returns a hint on how to train one label against the rest.
  static func advice(label: String) -> String {
    "To train a binary classifier for one label, set `single_label: \(YAMLText.scalar(label))`"
  }

  static func labels(in cell: String) -> [String] {
    cell.split(whereSeparator: separators.contains).map(trimmed)
  }

  /// Returns the two classes of the field `single_label`, the positive one last.
  static func classes(ofSingleLabel label: String) -> [String] {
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
        """
        the image has the labels \(quoted(names[0])) and \(quoted(names[1])), but \(problem). To train a binary \
        classifier for one label, name its column: `columns: {label: \(YAMLText.scalar(names[0]))}`
        """)
    }
  }
}
