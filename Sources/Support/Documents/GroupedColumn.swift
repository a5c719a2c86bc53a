import Foundation

/// The numbers in a column of a table, grouped by another column.
package struct GroupedColumn: Equatable, Sendable {
  package struct Group: Equatable, Sendable {
    package var name: String
    package var values: [Double]

    /// The ID that each value shares with its match in other groups; empty if the value has none.
    package var matchIDs: [String]

    /// The pairs of matched values: the other group's value, then this group's value.
    package func pairs(with other: Group) -> [(Double, Double)] {
      let otherValues = Dictionary(
        zip(other.matchIDs, other.values).filter { matchID, _ in !matchID.isEmpty },
        uniquingKeysWith: { first, _ in first })
      return zip(matchIDs, values).compactMap { matchID, value in otherValues[matchID].map { ($0, value) } }
    }
  }

  /// The groups, in order of first appearance.
  package var groups: [Group] = []

  /// The number of selected rows, including rows that were skipped.
  package var selectedRowCount = 0

  /// Rows without a value or a group.
  package var skippedRowCount: Int { groups.reduce(selectedRowCount) { $0 - $1.values.count } }

  /// - Parameter matchID: the column that identifies matched rows.
  /// - Throws: `CSVError` if a column is missing, a cell is not a number, a group has an ID twice, or no row is
  ///   selected.
  package init(
    table: CSVTable, value: String, group: String, matchID: String? = nil, where conditions: [RowCondition]
  ) throws {
    let valueColumn = try table.index(ofColumn: value)
    let groupColumn = try table.index(ofColumn: group)
    let matchIDColumn = try matchID.map { try table.index(ofColumn: $0) }
    let requiredCells = try conditions.map { (column: try table.index(ofColumn: $0.column), value: $0.value) }
    var groupIndices: [String: Int] = [:]
    for row in table.rows where requiredCells.allSatisfy({ row.cells[$0.column] == $0.value }) {
      selectedRowCount += 1
      let name = row.cells[groupColumn]
      let cell = row.cells[valueColumn].trimmingCharacters(in: .whitespaces)
      guard !name.isEmpty else { continue }
      let groupIndex = groupIndices[name, default: groups.count]
      if groupIndex == groups.count {
        groupIndices[name] = groupIndex
        groups.append(Group(name: name, values: [], matchIDs: []))
      }
      guard !cell.isEmpty else { continue }
      guard let number = Self.number(cell) else {
        throw CSVError(
          file: table.file, line: row.line, column: value, expected: "a number", found: CSVError.quoted(cell))
      }
      let id = matchIDColumn.map { row.cells[$0] } ?? ""
      guard id.isEmpty || !groups[groupIndex].matchIDs.contains(id) else {
        throw CSVError(
          file: table.file, line: row.line, column: matchID ?? "",
          expected: "unique match IDs in group \(CSVError.quoted(name))", found: "\(CSVError.quoted(id)) twice")
      }
      groups[groupIndex].values.append(number)
      groups[groupIndex].matchIDs.append(id)
    }
    guard selectedRowCount > 0 else {
      let filter = conditions.isEmpty ? "" : " where " + conditions.map(\.description).joined(separator: ", ")
      throw CSVError(file: table.file, expected: "rows" + filter, found: "none")
    }
  }

  /// Rejects NaN, since an undefined value must not go unnoticed, and finite numbers that overflow a Double.
  private static func number(_ text: String) -> Double? {
    guard let number = Double(text), !number.isNaN else { return nil }
    return number.isFinite || text.lowercased().contains("inf") ? number : nil
  }
}

/// A condition on the rows of a table, COLUMN=VALUE. The cell must equal the value exactly.
package struct RowCondition: Equatable, Sendable, CustomStringConvertible {
  package var column: String
  package var value: String

  package init(column: String, value: String) {
    self.column = column
    self.value = value
  }

  package init?(argument: String) {
    guard let sign = argument.firstIndex(of: "="), sign != argument.startIndex else { return nil }
    column = String(argument[..<sign])
    value = String(argument[argument.index(after: sign)...])
  }

  package var description: String { "\(column)=\(value)" }
}
