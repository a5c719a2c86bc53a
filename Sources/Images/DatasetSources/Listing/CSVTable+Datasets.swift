import Documents
import Foundation

/// Joins the tables of datasets, and decodes box coordinates and one-hot classes into the columns `box` and `label`.
extension CSVTable {
  /// The cell that a join fills in if one table lacks a row. It is read as a missing value. Its unusual spelling tells
  /// it from an `n/a` in a file, to which `label_values` may give another meaning.
  static let absentCell = "n/A"

  /// Returns this table with the rows of another that has the same columns. If the columns differ, it returns the outer
  /// join on those that both have, with an `absentCell` if a table lacks a row.
  /// - Throws: `DatasetError` if the tables have nothing in common, or if a row would be joined to several.
  func merging(_ other: CSVTable) throws -> CSVTable {
    var merged = self
    guard columns != other.columns else {
      merged.rows += other.rows
      return merged
    }
    let ownIndices = indicesByName
    let otherIndices = other.indicesByName
    let shared = other.columns.filter { ownIndices[$0] != nil }
    let added = other.namedColumns.filter { ownIndices[other.columns[$0]] == nil }
    func keys(of table: CSVTable) -> [[String]] {
      let indicesByName = table.indicesByName
      let indices = shared.compactMap { indicesByName[$0] }
      return table.rows.map { row in indices.map { LabelPolicy.key(of: row.cells[$0]) } }
    }
    let ownKeys = keys(of: self)
    let others = Array(zip(keys(of: other), other.rows))
    let rowsByKey = Dictionary(grouping: others, by: \.0)
    let partners = ownKeys.map { rowsByKey[$0, default: []] }
    let hasAllColumns = shared.count == min(namedColumns.count, other.namedColumns.count)
    guard !shared.isEmpty, hasAllColumns || partners.contains(where: { !$0.isEmpty }) else {
      throw DatasetError(
        other.file,
        expected: "the columns of \(file), or a column with the same name and equally written cells, to join on",
        found: other.columns.quotedList())
    }
    if let repeated = partners.first(where: { $0.count > 1 }) {
      let problem = "line \(repeated[0].1.line) has the same \(shared.quotedList())"
      throw DatasetError(repeated[1].1.location, "\(problem). List the table with the most rows first in `table`")
    }
    merged.columns += added.map { other.columns[$0] }
    for (index, partner) in partners.enumerated() {
      merged.rows[index].cells += added.map { partner.first?.1.cells[$0] ?? Self.absentCell }
    }
    let known = Set(ownKeys)
    let sources = merged.columns.map { otherIndices[$0] }
    for (key, var row) in others where !known.contains(key) {
      row.cells = sources.map { $0.map { row.cells[$0] } ?? Self.absentCell }
      row.shownCells = [:]
      merged.rows.append(row)
    }
    return merged
  }

  /// Whether a row has the name of an image file, and therefore is not a header.
  package static func containsImageName(_ cells: [String]) -> Bool {
    cells.contains { strchr($0, Int32(UInt8(ascii: "."))) != nil && ImageFileName(trimmed($0)).fileExtension != nil }
  }

  /// Whether the file has a header. Without one, the columns are named `1`, `2`, and so on.
  var hasHeader: Bool { !columns.enumerated().allSatisfy { index, name in Int(name) == index + 1 } }

  /// The indices of the columns that have a name. All others are ignored.
  var namedColumns: [Int] { columns.indices.filter { !columns[$0].isEmpty } }

  private var indicesByName: [String: Int] {
    Dictionary(namedColumns.map { (columns[$0], $0) }) { first, _ in first }
  }

  /// Returns the indices of the columns that these names select in a study file, which ignores case.
  private func indices(named names: some Sequence<String>) -> Set<Int> {
    Set(names.compactMap { TableColumns.index(of: $0, among: columns) })
  }

  /// Whether a path is that of a visible CSV or TSV file, or workbook. Excel marks an open workbook by a file `~$NAME`.
  package static func hasTableExtension(_ path: String) -> Bool {
    let name = NSString(string: path)
    return ![".", "~$"].contains(where: name.lastPathComponent.hasPrefix)
      && ["csv", "tab", "tsv", "xlsx"].contains(name.pathExtension.lowercased())
  }

  /// Merges the four columns of a box into a column `box`, unless the table has a column of boxes or of masks.
  /// - Parameter mapping: the columns that the study file selects, by field. They are never merged.
  /// - Returns: the merged columns, which know how to read the box; `nil` if nothing was merged.
  @discardableResult
  mutating func mergeBoxColumns(mapping: [String: String] = [:]) -> BoxColumns? {
    guard let box = BoxColumns.find(in: columns) else { return nil }
    let names = columns.map(lettersAndDigits)
    let hasMaskOrBox = [FieldName.mask, FieldName.box].contains { mapping[$0] != nil || names.contains($0) }
    guard !hasMaskOrBox, indices(named: mapping.values).isDisjoint(with: box.indices) else { return nil }
    let cells = rows.map { row in
      box.indices.map { row.cells[$0] }.filter { $0 != Self.absentCell }.joined(separator: " ")
    }
    replaceColumns(box.indices, with: FieldName.box, cells: cells)
    return box
  }

  /// Decodes one-hot encoded classes into a column `label`, unless the table or the study's `mapping` has one.
  /// For example, the cells `0,1` in the columns `cat,dog` become `dog`.
  mutating func mergeOneHotColumns(mapping: [String: String] = [:]) {
    let hasLabel =
      mapping[FieldName.label] != nil || TableColumns.suggestion(for: FieldName.label, among: columns) != nil
    guard !hasLabel, let indices = oneHotColumns, hasOnlyKnownColumns(besides: indices, mapping: mapping) else {
      return
    }
    let labels = rows.map { row in indices.first { row.number(at: $0) == 1 }.map { columns[$0] } ?? "" }
    replaceColumns(indices, with: FieldName.label, cells: labels)
  }

  /// The columns that contain only 0 and 1; `nil` unless there are several, and each row has exactly one 1 in them.
  private var oneHotColumns: [Int]? {
    let binary = namedColumns.filter { column in rows.allSatisfy { [0, 1].contains($0.number(at: column)) } }
    let isOneHot = rows.allSatisfy { row in binary.count { row.number(at: $0) == 1 } == 1 }
    return binary.count > 1 && isOneHot ? binary : nil
  }

  /// Whether all other columns have a known meaning. In a table with other metadata, one-hot columns may encode an
  /// attribute such as sex instead of the label.
  private func hasOnlyKnownColumns(besides oneHot: [Int], mapping: [String: String]) -> Bool {
    let suggested = [FieldName.image, FieldName.patient].compactMap { TableColumns.suggestion(for: $0, among: columns) }
    let knownNames = Array(mapping.values) + FieldName.files + FieldName.attributes + [FieldName.phase]
    return indices(named: knownNames).union(oneHot + suggested).isSuperset(of: namedColumns)
  }

  /// Appends a column that replaces others. They only lose their names, since a study file may select by number.
  private mutating func replaceColumns(_ indices: [Int], with name: String, cells: [String]) {
    for index in indices {
      columns[index] = ""
    }
    columns.append(name)
    for (index, cell) in cells.enumerated() {
      rows[index].cells.append(cell)
    }
  }
}

extension CSVTable.Row {
  func number(at column: Int) -> Double? {
    decimalNumber(trimmed(cells[column]))
  }
}
