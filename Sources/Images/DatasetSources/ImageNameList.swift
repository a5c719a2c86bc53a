import Documents

/// A text file with the name of an image in each line, or a table with a column of such names.
package struct ImageNameList {
  package let table: CSVTable

  /// The index of the column that most likely names the images.
  package let column: Int

  /// The name in each row of the table.
  package var names: [String] { cells(in: column) }

  /// Of a table, takes the column with file names, or else one with a name such as `image_id`, or else the first.
  package init(path: String, of images: ImageNameIndex) throws {
    guard CSVTable.hasTableExtension(path) else {
      table = try withErrorLocation(path) { try Self.table(ofList: path, images: images) }
      column = 0
      return
    }
    table = try CSVTable.read(path) {
      !CSVTable.containsImageName($0) && !$0.allSatisfy { $0.contains(where: \.isNumber) }
    }
    let withFiles = zip(table.columns, table.rows.first?.cells ?? []).map { CSVTable.containsImageName([$1]) ? $0 : "" }
    let titles = withFiles.allSatisfy(\.isEmpty) ? table.columns : withFiles
    column = TableColumns.suggestion(for: FieldName.image, among: titles) ?? titles.firstIndex { !$0.isEmpty } ?? 0
  }

  private func cells(in column: Int) -> [String] { table.rows.map { $0.name(at: column) } }

  /// Returns the name in each row, and makes sure that these are from the right column.
  /// - Parameter stated: the column of the images in the dataset's own table. Unless this table has file names, the
  ///   candidates are that column and one with a title such as `image_id`. If there is neither, all columns are.
  /// - Throws: `DatasetError` if the names could as well be in another candidate. That happens if the images are
  ///   numbered, and so are the rows or the patients.
  func names(of images: ImageNameIndex, inColumn stated: String?) throws -> [String] {
    if CSVTable.containsImageName(Array(self.names.prefix(1))) { return self.names }
    let isTitled = table.columns[column].lowercased().contains(/(?:^|[^a-z])(?:image|img|file)/)
    let declared = [stated.flatMap { TableColumns.index(of: $0, among: table.columns) }, isTitled ? column : nil]
      .compactMap(\.self)
    let candidates = declared.isEmpty ? [column] + table.namedColumns : declared
    let names = cells(in: candidates[0])
    let count = images.matchCount(of: names)
    let rival = candidates.first {
      // Two thirds as many matches suffice, since the right column may lack some images.
      cells(in: $0) != names && 3 * images.matchCount(of: cells(in: $0)) > 2 * count
    }
    guard let rival else { return names }
    throw DatasetError(
      table.file,
      """
      it is not clear which column names the images; it may be \(quoted(table.columns[rival])). Remove the other \
      columns of identifiers
      """)
  }

  /// Returns a column for each word at which the names may begin, that with the most images first. Names may have
  /// spaces, and other cells may stand around them, as in `P7 scan (2).png ill`.
  private static func table(ofList path: String, images: ImageNameIndex) throws -> CSVTable {
    let text = try DocumentFile.text(path: path, expected: "a list of images", limit: .tableBytes)
    let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    let words = lines.map { $0.split { $0.isWhitespace || ",;\"".contains($0) } }
    var readings = [(title: "line", names: lines.map(trimmed))]
    let width = min(words.map(\.count).max() ?? 0, 10)
    for start in 0..<width where width > 1 {
      let names = zip(lines, words).map { line, words in
        guard start < words.count else { return "" }
        let last = words[start...].first { CSVTable.containsImageName([String($0)]) } ?? words[start]
        return String(line[words[start].startIndex..<last.endIndex])
      }
      // Further words that mostly repeat are labels.
      guard start == 0 || 2 * Set(names).count > names.count(where: { !$0.isEmpty }) else { continue }
      readings.append(("word \(start + 1)", names))
    }
    // Beside the names of files, numbers are labels, even if images have such names.
    let ofFiles = readings.filter { reading in
      2 * reading.names.count { CSVTable.containsImageName([$0]) } > words.count { !$0.isEmpty }
    }
    if !ofFiles.isEmpty { readings = ofFiles }
    let counts = readings.count > 1 ? readings.map { Double(images.matchCount(of: $0.names)) } : [0]
    readings = descendingOrder(of: counts).map { readings[$0] }
    let rows = lines.indices.map { line in readings.map { $0.names[line] } }
    var list = CSVTable(file: path, columns: readings.map(\.title), rows: rows)
    // A list has no header.
    for index in list.rows.indices { list.rows[index].line -= 1 }
    list.rows.removeAll { $0.cells.allSatisfy(\.isEmpty) }
    return list
  }
}
