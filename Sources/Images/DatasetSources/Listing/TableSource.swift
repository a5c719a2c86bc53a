import Documents
import Images

/// The location of a table, and the mapping from fields (attributes of an image, such as `label`) to its columns.
package struct TableSource: Codable, Sendable, Equatable {
  package enum File: Codable, Sendable, Equatable {
    case csv(String)

    /// Several files, which `CSVTable.merging(_:)` makes one table.
    case merged([String])

    /// The files `Info.cfg` below the dataset's root directory, in the ACDC cardiac MRI dataset.
    case acdcInfo

    package init(_ paths: [String]) {
      self = paths.count == 1 ? .csv(paths[0]) : .merged(paths)
    }
  }

  package var file: File

  /// The name or the number of the column for each field. Columns with the name of a field need no entry.
  package var columns: [String: String]

  /// The fields that are not read, even if a column has their name.
  package var ignoredFields: [String] = []

  /// The sheet of each workbook; `nil` unless the study file names them.
  package var sheets: [String]?

  /// The encoding of text files without a byte order mark; `nil` for UTF-8.
  package var encoding: String?

  package init(_ file: File, columns: [String: String] = [:]) {
    self.file = file
    self.columns = columns
  }

  package var paths: [String] {
    switch file {
    case .csv(let path): [path]
    case .merged(let paths): paths
    case .acdcInfo: []
    }
  }

  /// The path of the first file.
  package var path: String? { paths.first }

  package func mappingPaths(_ transform: (String) -> String) -> TableSource {
    var source = self
    if !paths.isEmpty { source.file = File(paths.map(transform)) }
    return source
  }

  /// - Parameter placeholders: the fields of the paths, on which the table may be joined.
  func read(in folder: DatasetFolder, placeholders: [String]) throws -> CSVTable {
    guard !paths.isEmpty else { return try ACDC.table(in: folder) }
    let tables = try paths.indices.map { try read(fileAt: $0, placeholders: placeholders) }
    return try tables.dropFirst().reduce(tables[0]) { try $0.merging($1) }
  }

  private func read(fileAt index: Int, placeholders: [String]) throws -> CSVTable {
    // A header has no image file name. If all columns are selected by number, it must also have a name such as `label`.
    let areNumbered = !columns.isEmpty && columns.values.allSatisfy { Int($0) != nil }
    let stated = columns.values.filter { Int($0) == nil }
    let names = areNumbered ? [] : stated + placeholders + FieldName.files + FieldName.attributes
    let sheet = sheets?.dropFirst(paths[..<index].count(where: CSVTable.isWorkbook)).first
    var csv = try CSVTable.read(paths[index], sheet: sheet, encoding: encoding, naming: names, columns: columns) {
      cells in
      let hasReservedName = cells.contains { FieldName.attributes.contains($0.lowercased()) }
      return !CSVTable.containsImageName(cells) && (hasReservedName || !areNumbered)
    }
    let naming = [FieldName.image, FieldName.fileName, FieldName.mask, FieldName.patient]
    for name in (naming + placeholders).filter({ $0 != FieldName.label }).map({ columns[$0] ?? $0 }) {
      guard let column = Self.index(ofColumn: name, in: csv) else { continue }
      try csv.requireOneName(inColumn: column)
      for row in csv.rows.indices where csv.rows[row].shownCells[column] != nil {
        csv.rows[row].cells[column] = csv.rows[row].name(at: column)
      }
    }
    return csv
  }

  private static func index(ofColumn name: String, in csv: CSVTable) -> Int? {
    TableColumns.index(of: name, among: csv.columns)
      ?? Int(name).flatMap { (1...csv.columns.count).contains($0) ? $0 - 1 : nil }
  }

  /// Returns the column index of each field: the one that `columns` selects, or else the one with the field's name.
  /// - Parameter fields: the placeholders of the paths, followed by the other fields.
  func columnIndices(of fields: [String], in csv: CSVTable) throws -> [String: Int] {
    var indices = try columns.mapValues { name in
      if let index = Self.index(ofColumn: name, in: csv) { return index }
      let names = csv.columns.quotedList()
      throw DatasetError(csv.file, "no column \(quoted(name)), which is specified in `columns`; the table has \(names)")
    }
    func unusedColumn(named name: String) -> Int? {
      TableColumns.index(of: name, among: csv.columns).flatMap { indices.values.contains($0) ? nil : $0 }
    }
    for field in fields where indices[field] == nil && !ignoredFields.contains(field) {
      indices[field] = unusedColumn(named: field)
    }
    // If rows are joined on placeholders, a column of file names is only metadata.
    if fields.first == FieldName.image, indices[FieldName.image] == nil {
      indices[FieldName.image] = unusedColumn(named: FieldName.fileName)
    }
    if indices[FieldName.view] == nil, let phase = unusedColumn(named: FieldName.phase) {
      let hasSplits = !csv.rows.isEmpty && csv.rows.allSatisfy { DatasetSplit(name: trimmed($0.cells[phase])) != nil }
      if !hasSplits { indices[FieldName.view] = phase }
    }
    return indices
  }

  /// Whether the column of the field `image` has file names. Unless `columns` selects it, it may hold row numbers.
  func hasFileNames(inColumn index: Int?, of csv: CSVTable) -> Bool {
    guard let index else { return false }
    let first = csv.rows.first { !$0.cells[index].isEmpty }?.cells[index] ?? ""
    return columns[FieldName.image] != nil || CSVTable.containsImageName([first])
  }
}

extension CSVTable {
  /// Throws if a number has a format in only some of its cells, which would make two patients of one.
  fileprivate func requireOneName(inColumn column: Int) throws {
    func isPlain(_ row: Row) -> Bool {
      TextNormalization.normalizedID(row.name(at: column)) == TextNormalization.normalizedID(trimmed(row.cells[column]))
    }
    guard rows.contains(where: { $0.shownCells[column] != nil }) else { return }
    let byNumber = Dictionary(rows.filter { !isPlain($0) }.map { ($0.cells[column], $0) }) { first, _ in first }
    for row in rows where isPlain(row) {
      guard let other = byNumber[row.cells[column]] else { continue }
      let shown = "\(quoted(row.cells[column])) is shown as \(quoted(other.name(at: column))) in line \(other.line)"
      throw DatasetError(row.location, "\(shown); give all cells of \(quoted(columns[column])) one number format")
    }
  }
}
