import Documents
import Foundation
import Images

extension CSVTable {
  /// Reads a text file or a workbook, without the titles and notes above its header, and without empty rows.
  /// - Parameters:
  ///   - names: the columns that the table may have, by which its header is found.
  ///   - columns: the name or number of the column that the study file states for some fields.
  ///   - isHeader: decides about the first row of the table itself.
  package static func read(
    _ path: String, sheet: String? = nil, encoding: String? = nil,
    naming names: [String] = FieldName.files + FieldName.attributes, columns: [String: String] = [:],
    isHeader: ([String]) -> Bool = { _ in true }
  ) throws -> CSVTable {
    try withErrorLocation(path) {
      let wanted = Set(names.map { $0.lowercased() })
      let isNamed = { (cell: String) in wanted.contains(trimmed(cell).lowercased()) }
      var minWidth = columns.values.compactMap { Int($0) }.max() ?? 1
      var rows = try allRows(of: path, sheet: sheet, encoding: encoding) { words in
        minWidth > 1 && words.count > 1 || words.count(where: isNamed) > 1 || containsImageName(words.dropLast())
      }
      rows.removeAll { !$0.cells.contains(where: isFilled) }
      rows.removeFirst(titleCount(in: rows.prefix(sampleSize), isNamed: isNamed))
      if let header = rows.first, isHeader(header.cells) {
        // Tables that were pasted together repeat their header, and one that is merged over two rows its names.
        let named = header.cells.prefix(sampleSize).enumerated().filter { isNamed($1) }
        rows[1...].removeAll { row in
          row.cells == header.cells || named.count > 1 && named.allSatisfy { row.cells.dropFirst($0).first == $1 }
        }
        minWidth = header.cells.count
      }
      if let first = rows.first, first.isSpaced {
        let image = (columns[FieldName.image] ?? FieldName.image).lowercased()
        let beginsWithFile =
          ["1", first.cells[0].lowercased()].contains(image) || rows.contains { containsImageName([$0.cells[0]]) }
        let isRegular = haveColumnsOfWords(rows, stated: columns)
        for index in rows.indices where beginsWithFile && !isRegular { rows[index].joinFileName(keeping: minWidth) }
      }
      return try CSVTable(rows, file: rows.first?.file ?? path, isHeader: isHeader)
    }
  }

  /// Whether each word is a column. That is not so if a stated column is the end of a name, or if the first words of
  /// different files repeat, as in `benign case (1).png 0`.
  private static func haveColumnsOfWords(_ rows: [Row], stated columns: [String: String]) -> Bool {
    let others = columns.filter { ![FieldName.image, FieldName.mask].contains($0.key) }.values.compactMap { Int($0) }
    let files = Set(rows.compactMap { row in row.cells.first { containsImageName([$0]) } })
    return rows.allSatisfy { $0.cells.count == rows[0].cells.count }
      && 2 * Set(rows.map(\.cells[0])).count > files.count
      && !containsImageName(rows[0].cells.enumerated().filter { others.contains($0.offset + 1) }.map(\.element))
  }

  static func isWorkbook(_ path: String) -> Bool { path.lowercased().hasSuffix(".xlsx") }

  private static func isFilled(_ cell: String) -> Bool { !cell.allSatisfy(\.isWhitespace) }

  private static func allRows(of path: String, sheet: String?, encoding: String?, areSeveral: ([String]) -> Bool) throws
    -> [Row]
  {
    let data = try DocumentFile.data(path: path, expected: "a table", limit: .tableBytes)
    if let archive = try ZipArchive(FileBytes(data, file: path)) {
      return try Workbook(file: path) { try archive.contents(of: $0, limit: .sheetBytes) }.rows(ofSheet: sheet)
    }
    guard !data.starts(with: [0xD0, 0xCF, 0x11, 0xE0]) else {
      throw DatasetError(path, "is an old or an encrypted workbook; save it as .xlsx, without a password")
    }
    return try Row.all(in: data, file: path, encoding: encoding, areSeveral: areSeveral)
  }

  /// Returns the number of rows above the header, which is the row with most of the names. Without such a row, only
  /// single cells in the first column are titles.
  private static func titleCount(in rows: ArraySlice<Row>, isNamed: (String) -> Bool) -> Int {
    let counts = rows.map { $0.cells.lazy.filter(isFilled).prefix(sampleSize).count }
    let usual = counts.sorted().dropFirst(counts.count / 2).first ?? 0
    let cells = rows.map { Array($0.cells.prefix(sampleSize)) }
    let starts = cells.map { $0.firstIndex { !$0.isEmpty } ?? 0 }
    let isTitle = counts.indices.map {
      counts[$0] < min(usual, 2) && starts[$0] == starts.min() && !containsImageName(cells[$0])
    }
    let scores = cells.indices.map {
      isTitle[$0] || containsImageName(cells[$0]) ? 0 : Set(cells[$0]).count(where: isNamed)
    }
    // A single name may be a value, such as the class `patient`.
    let headers = scores.indices.filter { row in
      scores[row] > 1 || scores[row] == 1 && counts[..<row].allSatisfy { $0 < max(usual, 2) }
    }
    return headers.max { scores[$0] < scores[$1] } ?? isTitle.firstIndex(of: false) ?? 0
  }
}

extension CSVTable.Row {
  /// Makes one cell of the words up to the first extension of an image, as in `scan (2).png 0`, if enough cells remain.
  fileprivate mutating func joinFileName(keeping minWidth: Int) {
    guard let end = cells.firstIndex(where: { CSVTable.containsImageName([$0]) }), cells.count - end >= minWidth
    else { return }
    cells.replaceSubrange(...end, with: [cells[...end].joined(separator: " ")])
  }
}
