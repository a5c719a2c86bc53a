import Foundation
import Processes

/// An `.xlsx` workbook (ECMA-376), whose cells are read as the texts that its author sees, except that numbers are not
/// rounded or decorated, and that dates are written as in ISO 8601.
package struct Workbook {
  private let file: String
  private let part: (String) throws -> Data?
  private let book: XMLTree

  /// The parts that the workbook refers to.
  private let relationships: [XMLTree]

  /// - Parameter part: returns a file of the zip archive; `nil` if there is none.
  package init(file: String, part: @escaping (String) throws -> Data?) throws {
    guard let book = try part("xl/workbook.xml"), let links = try part("xl/_rels/workbook.xml.rels") else {
      throw CSVError(file: file, expected: "a table", found: "another kind of workbook or archive; save it as .xlsx")
    }
    self.file = file
    self.part = part
    self.book = try XMLTree(parsing: book, file: file)
    relationships = try XMLTree(parsing: links, file: file).children
  }

  /// Returns the rows of a sheet, all with the same number of cells.
  /// - Parameter name: `nil` for the only visible sheet that has cells.
  package func rows(ofSheet name: String?) throws -> [CSVTable.Row] {
    let sheets = book["sheets"]?.children.filter { $0.name == "sheet" } ?? []
    let candidates = sheets.filter {
      name == nil ? $0.text("state") ?? "visible" == "visible" : $0.text("name") == name
    }
    var strings: [String] = []
    let hasStrings = { (link: XMLTree) in link.text("Type")?.hasSuffix("/sharedStrings") == true }
    _ = try tree(where: hasStrings) { element in
      if element.name == "si" { strings.append(SheetCells.text(of: element)) }
      return element.name == "si"
    }
    let cells = SheetCells(
      strings: strings, styles: try tree { $0.text("Type")?.hasSuffix("/styles") == true }, book: book)
    var found: [Result<[CSVTable.Row], any Error>] = []
    for sheet in candidates where found.count < 2 {
      // Rows are identified by their file and line, and two tables may be sheets of one file.
      var reader = SheetReader(file: name.map { "\(file), sheet \($0)" } ?? file, cells: cells)
      let rows = Result {
        let rest = try tree(where: { $0.text("Id") == sheet.text("id") }, consume: { try reader.consume($0) })
        return reader.finishedRows(merging: rest?["mergeCells"]?.children ?? [])
      }
      if (try? rows.get().isEmpty) != true { found.append(rows) }
    }
    guard found.count < 2, name == nil || !candidates.isEmpty else {
      let names = sheets.prefix(20).map { CSVError.quoted($0.text("name") ?? "") }.joined(separator: ", ")
      throw CSVError(
        file: file, expected: name.map { "the sheet \(CSVError.quoted($0))" } ?? "one sheet with cells",
        found: "\(names); for a `table`, name one in `sheet`, or else save it alone")
    }
    return try found.first?.get() ?? []
  }

  private func tree(where isWanted: (XMLTree) -> Bool, consume: @escaping (XMLTree) throws -> Bool = { _ in false })
    throws -> XMLTree?
  {
    guard let target = relationships.first(where: isWanted)?.text("Target") else { return nil }
    let data = try part(target.hasPrefix("/") ? String(target.dropFirst()) : "xl/" + target)
    return try data.map { try XMLTree(parsing: $0, file: file, consume: consume) }
  }
}

/// Collects the filled rows of a sheet.
private struct SheetReader {
  let file: String
  let cells: SheetCells
  var rows: [CSVTable.Row] = []
  var line = 0
  var width = 0

  mutating func consume(_ element: XMLTree) throws -> Bool {
    guard element.name == "row" else { return false }
    line = element["r"].flatMap { Int32($0.text) }.map(Int.init) ?? line + 1
    var texts: [String] = []
    var shown: [Int: String] = [:]
    var column = -1
    for cell in element.children where cell.name == "c" {
      column = cell["r"].flatMap { Self.position($0.text[...])?.column } ?? column + 1
      guard !cells.isUncalculated(cell) else {
        throw CSVError(
          file: file, line: line, expected: "a value in the cell \(CSVError.quoted(cell["r"]?.text ?? ""))",
          found: "a formula that was never calculated; open the workbook, and save it again")
      }
      let text = cells.text(in: cell)
      guard !text.isEmpty, column >= texts.count else { continue }
      shown[column] = cells.shownText(in: cell)
      texts += repeatElement("", count: column - texts.count) + [text]
    }
    if !texts.isEmpty { rows.append(CSVTable.Row(file: file, line: line, cells: texts, shownCells: shown)) }
    width = max(width, texts.count)
    guard width * rows.count <= InputLimit.tableCells.value else {
      let found = "\(rows.count) rows of \(width) columns; delete any stray cell on the right"
      throw CSVError(file: file, expected: InputLimit.tableCells.expectation, found: found)
    }
    return true
  }

  /// Returns the rows with equal widths. A merged cell gives its value to each of its rows, as a patient's does.
  mutating func finishedRows(merging ranges: [XMLTree]) -> [CSVTable.Row] {
    for index in rows.indices {
      rows[index].cells += repeatElement("", count: width - rows[index].cells.count)
    }
    let indices = Dictionary(zip(rows.map(\.line), rows.indices)) { first, _ in first }
    for range in ranges {
      let corners = range["ref"]?.text.split(separator: ":").compactMap(Self.position) ?? []
      guard corners.count == 2, corners[0].column < width, let first = indices[corners[0].line] else { continue }
      let column = corners[0].column
      var index = first + 1
      while index < rows.count, rows[index].line <= corners[1].line, rows[index].cells[column].isEmpty,
        !rows[first].cells[column].isEmpty
      {
        rows[index].cells[column] = rows[first].cells[column]
        rows[index].shownCells[column] = rows[first].shownCells[column]
        index += 1
      }
    }
    return rows
  }

  /// Returns the column from 0, and the line from 1, of a name such as `B12`.
  private static func position(_ name: Substring) -> (column: Int, line: Int)? {
    let letters = name.utf8.prefix(while: (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains)
    guard (1...3).contains(letters.count), let line = Int(name[letters.endIndex...]) else { return nil }
    return (letters.reduce(0) { 26 * $0 + Int($1 - UInt8(ascii: "A")) + 1 } - 1, line)
  }
}
