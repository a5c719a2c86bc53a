import Foundation

/// A table of texts, from comma-separated values or from a `Workbook`. An apostrophe that marks a formula as text, as
/// written by `CSVWriter`, is not part of the cell.
package struct CSVTable: Equatable, Sendable {
  /// A row, and the line of the file at which it starts, from 1.
  package struct Row: Equatable, Sendable {
    package let file: String
    package var line: Int
    package var cells: [String]

    /// By column, the cells of a workbook that have a number format, as it shows them; see `NumberFormat`.
    package var shownCells: [Int: String] = [:]

    /// Whether spaces have separated the cells.
    package var isSpaced = false

    /// The file and the line, which identify the row even among those of several files.
    package var location: String { "\(file) line \(line)" }

    /// Returns a cell that names a file or a patient. Unlike a label or a measurement, it is what its author sees.
    package func name(at column: Int) -> String { trimmed(shownCells[column] ?? cells[column]) }

    package func cells(at columns: [Int]) -> [String] { columns.map { cells[$0] } }
  }

  package var file: String

  /// The names in the header, without surrounding spaces, and empty for columns without a name.
  package var columns: [String]

  /// The rows, each with as many cells as there are columns.
  package var rows: [Row]

  /// The number of rows from which the delimiter and the header are found.
  package static let sampleSize = 100

  /// Creates a table in memory, whose rows count as the lines after a header.
  package init(file: String, columns: [String], rows: [[String]]) {
    self.file = file
    self.columns = columns
    self.rows = rows.enumerated().map { Row(file: file, line: $0 + 2, cells: $1) }
  }

  /// - Parameter isHeader: decides about the first row. Without a header, columns are named by their numbers.
  /// - Throws: `CSVError` if the rows are not a table.
  package init(_ all: [Row], file: String, isHeader: ([String]) -> Bool = { _ in true }) throws {
    guard let first = all.first else {
      throw CSVError(file: file, expected: "a header row and data", found: "an empty file")
    }
    self.file = file
    let hasHeader = isHeader(first.cells)
    rows = Array(all.dropFirst(hasHeader ? 1 : 0))
    columns =
      hasHeader
      ? first.cells.map { $0.trimmingCharacters(in: .whitespacesAndNewlines) }
      : (1...first.cells.count).map(String.init)
    // Some headers end with delimiters that no row has, such as that of NIH's boxes. Some rows do, too.
    if let width = rows.map(\.cells.count).max(), columns.dropFirst(width).allSatisfy(\.isEmpty) {
      columns = Array(columns.prefix(width))
    }
    var names: Set<String> = []
    for name in columns where !name.isEmpty && !names.insert(name).inserted {
      throw CSVError(file: file, line: first.line, column: name, expected: "a unique column name", found: "a duplicate")
    }
    for (index, row) in rows.enumerated() where row.cells.count != columns.count {
      guard row.cells.count > columns.count, row.cells[columns.count...].allSatisfy(\.isEmpty) else {
        let expected = "\(columns.count) cells, as in line \(first.line)"
        // R writes such tables.
        let cause = rows.allSatisfy { $0.cells.count == columns.count + 1 } ? " in each row; name every column" : ""
        let fix = row.isSpaced ? "; write a cell that is empty or has spaces in quotation marks" : ""
        throw CSVError(file: file, line: row.line, expected: expected, found: "\(row.cells.count)\(cause)\(fix)")
      }
      rows[index].cells.removeLast(row.cells.count - columns.count)
    }
  }

  /// - Throws: `CSVError` that names a similar column or lists the existing columns.
  package func index(ofColumn name: String) throws -> Int {
    guard let index = columns.firstIndex(of: name) else {
      let suggestion = SpellingSuggestion.text(for: name, among: columns)
      let others = columns.count > 20 ? " and \(columns.count - 20) more" : ""
      let existing = columns.prefix(20).map(CSVError.quoted).joined(separator: ", ") + others
      let found = suggestion.isEmpty ? existing : "none" + suggestion
      throw CSVError(file: file, expected: "a column named \(CSVError.quoted(name))", found: found)
    }
    return index
  }
}

/// An error in a CSV file, in one line.
package struct CSVError: Error, Equatable, CustomStringConvertible, LocalizedError {
  package var file: String

  /// The number of the line, from 1; `nil` for the file as a whole.
  package var line: Int?

  package var column: String?
  package var expected: String
  package var found: String

  package init(file: String, line: Int? = nil, column: String? = nil, expected: String, found: String) {
    self.file = file
    self.line = line
    self.column = column
    self.expected = expected
    self.found = found
  }

  package var location: String {
    var location = file
    if let line { location += " line \(line)" }
    if let column { location += ": column \(Self.quoted(column))" }
    return location
  }

  package var description: String { "\(location): expected \(expected), found \(found)" }

  package var errorDescription: String? { description }

  /// Text from a file for an error: quoted, on one line and truncated.
  package static func quoted(_ text: String) -> String {
    let scalars = text.unicodeScalars
    return "\"\(DocumentField.sanitized(scalars.prefix(60)))\(scalars.count > 60 ? "..." : "")\""
  }
}
