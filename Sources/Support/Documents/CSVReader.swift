import CCSV
import Foundation
import Processes

extension CSVTable.Row {
  /// Returns the rows of a text, which may differ in their numbers of cells. Empty lines are no rows.
  /// - Parameter areSeveral: whether a row, split at spaces, must be several cells, even if other rows differ from it.
  package static func all(
    in data: Data, file: String, encoding: String? = nil, areSeveral: ([String]) -> Bool = { _ in false }
  ) throws -> [Self] {
    let advice = ", or for a `table` set its `encoding`, such as `cp1252`"
    let text = try DocumentFile.utf8(of: data, path: file, encoding: encoding, advice: advice)
    let delimiter = delimiter(in: text, areSeveral: areSeveral)
    try DocumentFile.check(.tableCells, counting: "\(Unicode.Scalar(delimiter))\n\r", in: text, path: file)
    let reader = CSVReader(file: file, delimiter: delimiter)
    try reader.read(text)
    return reader.rows
  }

  /// Returns the tab, semicolon or comma that gives most of the first rows the same number of cells, at least two.
  /// Spaces are common within cells, and so count only without such a delimiter, and if they fit all these rows
  /// or the cells of one `areSeveral`.
  private static func delimiter(in text: Data, areSeveral: ([String]) -> Bool) -> UInt8 {
    func sample(_ delimiter: UInt8) -> [[String]] {
      let reader = CSVReader(file: "", delimiter: delimiter)
      // The error of the best delimiter is reported when all rows are read.
      try? reader.read(text, maxRows: CSVTable.sampleSize)
      return reader.rows.map(\.cells)
    }

    func fit(of delimiter: UInt8) -> (rowCount: Int, width: Int) {
      let counts = Dictionary(sample(delimiter).map { ($0.count, 1) }, uniquingKeysWith: +)
      return counts.map { (rowCount: $1, width: $0) }.max { $0 < $1 } ?? (0, 1)
    }

    let fits = "\t;,".utf8.map { (delimiter: $0, fit: fit(of: $0)) }.filter { $0.fit.width > 1 }
    if let best = fits.max(by: { $0.fit < $1.fit }) { return best.delimiter }
    let spaced = sample(UInt8(ascii: " "))
    let isTable = spaced.allSatisfy { $0.count == max(spaced[0].count, 2) } || spaced.contains(where: areSeveral)
    return UInt8(ascii: isTable ? " " : ",")
  }
}

/// Collects the rows that libcsv finds, and counts their lines.
private final class CSVReader {
  private static let chunkSize = 1 << 16

  private(set) var rows: [CSVTable.Row] = []
  private let delimiter: UInt8
  private var row: CSVTable.Row
  private var maxRows = Int.max
  private var lineBreaksInRow = 0
  private var lastTerminator: Int32 = 0

  private var splitsAtSpaces: Bool { delimiter == CSV_SPACE }

  init(file: String, delimiter: UInt8) {
    self.delimiter = delimiter
    row = CSVTable.Row(file: file, line: 1, cells: [])
  }

  func read(_ text: Data, maxRows: Int = .max) throws {
    self.maxRows = maxRows
    var parser = csv_parser()
    csv_init(&parser, 0)
    defer { csv_free(&parser) }
    csv_set_delim(&parser, delimiter)
    csv_set_blk_size(&parser, 1 << 22)
    let context = Unmanaged.passUnretained(self).toOpaque()
    let addCell: @convention(c) (UnsafeMutableRawPointer?, Int, UnsafeMutableRawPointer?) -> Void = {
      CSVReader.from($2).add(UnsafeRawBufferPointer(start: $0, count: $1))
    }
    let endRow: @convention(c) (Int32, UnsafeMutableRawPointer?) -> Void = { CSVReader.from($1).endRow(at: $0) }
    for start in stride(from: 0, to: text.count, by: Self.chunkSize) where rows.count < maxRows {
      var chunk = Array(text.dropFirst(start).prefix(Self.chunkSize))
      if splitsAtSpaces { chunk.replace([UInt8(CSV_TAB)], with: [delimiter]) }
      var position = 0
      func parse(upTo end: Int, options: Int32) -> Bool {
        csv_set_opts(&parser, UInt8(options | CSV_STRICT_FINI | CSV_REPALL_NL | CSV_EMPTY_IS_NULL))
        position += chunk[position...].withUnsafeBytes {
          csv_parse(&parser, $0.baseAddress, end - position, addCell, endRow, context)
        }
        return position == end
      }
      while !parse(upTo: chunk.count, options: CSV_STRICT) {
        // Within a cell that has none around it, a quotation mark is text, as in `5" ruler`.
        guard parser.quoted == 0, parse(upTo: position + 1, options: 0) else {
          throw error(expected: "quotation marks around whole cells, and doubled within them", found: "another one")
        }
      }
      guard row.cells.count <= InputLimit.tableColumns.value else {
        throw error(expected: InputLimit.tableColumns.expectation, found: "more")
      }
    }
    guard rows.count >= maxRows || csv_fini(&parser, addCell, endRow, context) == 0 else {
      throw error(expected: "a closing quotation mark for the cell that begins here", found: "the end of the file")
    }
  }

  private static func from(_ context: UnsafeMutableRawPointer?) -> CSVReader {
    // libcsv passes back the context, which is not null.
    Unmanaged<CSVReader>.fromOpaque(context!).takeUnretainedValue()
  }

  private func error(expected: String, found: String) -> CSVError {
    CSVError(file: row.file, line: row.line + lineBreaksInRow, expected: expected, found: found)
  }

  private func add(_ bytes: UnsafeRawBufferPointer) {
    // Only an empty cell without quotation marks has no address. Between spaces, it is no cell.
    guard bytes.baseAddress != nil || !splitsAtSpaces else { return }
    let cell = String(decoding: bytes, as: UTF8.self)
    if bytes.contains(where: { $0 == CSV_LF || $0 == CSV_CR }) {
      lineBreaksInRow += cell.count { ["\n", "\r", "\r\n"].contains($0) }
    }
    row.cells.append(SpreadsheetText.unescaped(cell))
  }

  private func endRow(at terminator: Int32) {
    // libcsv reports both halves of CR LF.
    let isSecondHalf = row.cells.isEmpty && terminator == CSV_LF && lastTerminator == CSV_CR
    row.isSpaced = splitsAtSpaces
    if !row.cells.isEmpty, rows.count < maxRows { rows.append(row) }
    row = CSVTable.Row(file: row.file, line: row.line + lineBreaksInRow + (isSecondHalf ? 0 : 1), cells: [])
    lineBreaksInRow = 0
    lastTerminator = terminator
  }
}
