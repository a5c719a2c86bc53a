import Documents

/// A text file with the name of an image in each line, or a table with a column of such names.
package struct ImageNameList {
  package let table: CSVTable

  /// The index of the column that most likely names the images.
  package let column: Int

  /// The name in each row of the table.
  package var names: [String] { cells(in: column) }

  /// Of a table, takes the column with file names, or else one with a name such as `image_id`, or else the first.
  package init(path: String) throws {
    if CSVTable.hasTableExtension(path) {
      table = try CSVTable.read(path) {
        !CSVTable.containsImageName($0) && !$0.allSatisfy { $0.contains(where: \.isNumber) }
      }
    } else {
      let text = try withErrorLocation(path) {
        try DocumentFile.text(path: path, expected: "a list of images", limit: .tableBytes)
      }
      let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
      var list = CSVTable(file: path, columns: [FieldName.image], rows: lines.map { [Self.name(inLine: $0)] })
      // A list has no header.
      for index in list.rows.indices { list.rows[index].line -= 1 }
      list.rows.removeAll { $0.cells == [""] }
      table = list
    }
    let withFiles = zip(table.columns, table.rows.first?.cells ?? []).map { CSVTable.containsImageName([$1]) ? $0 : "" }
    let titles = withFiles.allSatisfy(\.isEmpty) ? table.columns : withFiles
    column = TableColumns.suggestion(for: FieldName.image, among: titles) ?? titles.firstIndex { !$0.isEmpty } ?? 0
  }

  private func cells(in column: Int) -> [String] { table.rows.map { trimmed($0.cells[column]) } }

  /// Returns the name in each row, and makes sure that these are from the right column.
  /// - Parameter stated: the column of the images in the dataset's own table. Unless this table has file names, the
  ///   candidates are that column and one with a title such as `image_id`. If there is neither, all columns are.
  /// - Throws: `DatasetError` if the names could as well be in another candidate. That happens if the images are
  ///   numbered, and so are the rows or the patients.
  func names(of images: ImageNameIndex, inColumn stated: String?) throws -> [String] {
    func imageCount(of names: [String]) -> Int {
      Set(names).count { (try? images.indices(of: $0, location: ""))?.isEmpty == false }
    }

    if CSVTable.containsImageName(Array(self.names.prefix(1))) { return self.names }
    let isTitled = table.columns[column].lowercased().contains(/(?:^|[^a-z])(?:image|img|file)/)
    let declared = [stated.flatMap { TableColumns.index(of: $0, among: table.columns) }, isTitled ? column : nil]
      .compactMap(\.self)
    let candidates = declared.isEmpty ? [column] + table.namedColumns : declared
    let names = cells(in: candidates[0])
    let count = imageCount(of: names)
    let rival = candidates.first {
      // Two thirds as many matches suffice, since the right column may lack some images.
      cells(in: $0) != names && 3 * imageCount(of: cells(in: $0)) > 2 * count
    }
    guard let rival else { return names }
    throw DatasetError(
      table.file,
      """
      it is not clear which column names the images; it may be \(quoted(table.columns[rival])). Remove the other \
      columns of identifiers
      """)
  }

  /// Returns a line without the class that may follow the name of a file, as in `cat/1.png 0`.
  private static func name(inLine line: Substring) -> String {
    let start = line.lastIndex(where: \.isWhitespace).map { trimmed(line[..<$0]) } ?? ""
    return CSVTable.containsImageName([start]) ? start : trimmed(line)
  }
}
