/// Rows of text with aligned columns, for terminals: text on the left, numbers right-aligned. Empty columns are
/// omitted.
package struct TextTable: CustomStringConvertible {
  package let lines: [String]

  /// - Parameter textColumns: the number of leading columns that are left-aligned.
  package init(_ rows: [[String]], textColumns: Int = 1) {
    let rows = rows.map { $0.map(\.safeForLine) }
    let widths = (rows.first ?? []).indices.map { column in rows.map { $0[column].count }.max() ?? 0 }
    lines = rows.map { row in
      let cells = row.indices.filter { widths[$0] > 0 }.map { column in
        let padding = String(repeating: " ", count: widths[column] - row[column].count)
        return column < textColumns ? row[column] + padding : padding + row[column]
      }
      let line = cells.joined(separator: "  ")
      guard let lastVisible = line.lastIndex(where: { $0 != " " }) else { return "" }
      return String(line[...lastVisible])
    }
  }

  package var description: String { lines.joined(separator: "\n") }
}
