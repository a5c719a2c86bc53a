/// The character that separates the cells of a table. Error messages show the names of the cases.
enum CSVDelimiter: CaseIterable {
  case comma
  case semicolon
  case tab

  /// Any number of spaces and tabs.
  case space

  private static let sampleSize = 20

  /// The delimiter that divides each of the first rows into the same number of cells, at least two. Spaces count only
  /// if the header has no other delimiter, since they are also common within cells.
  init(detectedIn bytes: [UInt8]) {
    let candidates = Self.allCases.map { delimiter in
      func cellCounts(rows: Int) -> [Int]? {
        var parser = CSVParser(bytes: bytes, file: "", delimiter: delimiter)
        return try? parser.rows(limit: rows).map(\.cells.count)
      }

      let isConsistent = cellCounts(rows: Self.sampleSize).map { Set($0).count == 1 } ?? false
      return (delimiter: delimiter, columns: cellCounts(rows: 1)?.first ?? 1, isConsistent: isConsistent)
    }.filter { $0.columns > 1 }
    let withoutSpaces = candidates.filter { $0.delimiter != .space }
    let consistent = withoutSpaces.filter(\.isConsistent)
    // If no delimiter fits all rows, the most likely delimiter gives the most helpful error.
    let preferred = consistent.isEmpty ? withoutSpaces : consistent
    if let widest = preferred.max(by: { $0.columns < $1.columns }) {
      self = widest.delimiter
    } else {
      self = candidates.first(where: \.isConsistent)?.delimiter ?? .comma
    }
  }

  var byte: UInt8 {
    switch self {
    case .comma: UInt8(ascii: ",")
    case .semicolon: UInt8(ascii: ";")
    case .tab: UInt8(ascii: "\t")
    case .space: UInt8(ascii: " ")
    }
  }
}

/// Splits a table as specified by RFC 4180: quoted cells may contain delimiters, line breaks and doubled quotes. Empty
/// lines, and spaces around quoted cells are ignored. Works on bytes, since Swift treats CR LF as one character.
struct CSVParser {
  private static let quote = UInt8(ascii: "\"")
  private static let carriageReturn = UInt8(ascii: "\r")
  private static let lineFeed = UInt8(ascii: "\n")
  private static let space = UInt8(ascii: " ")
  private static let tab = UInt8(ascii: "\t")
  private let bytes: [UInt8]
  private let file: String
  private let delimiter: CSVDelimiter
  private var position = 0
  private var line = 1

  /// - Parameter bytes: text in UTF-8 without a byte order mark.
  init(bytes: [UInt8], file: String, delimiter: CSVDelimiter) {
    self.bytes = bytes
    self.file = file
    self.delimiter = delimiter
  }

  mutating func rows(limit: Int = .max) throws -> [CSVTable.Row] {
    var rows: [CSVTable.Row] = []
    while rows.count < limit {
      let start = position
      skipSpaces()
      guard position < bytes.count else { break }
      if consumeLineEnd() { continue }
      position = start
      rows.append(try row())
    }
    return rows
  }

  private mutating func row() throws -> CSVTable.Row {
    var row = CSVTable.Row(file: file, line: line, cells: [])
    if delimiter == .space { skipSpaces() }
    repeat {
      row.cells.append(try cell())
    } while consumeDelimiter()
    _ = consumeLineEnd()
    return row
  }

  private mutating func cell() throws -> String {
    let start = position
    skipSpaces()
    if consume(Self.quote) { return try quotedCell() }
    position = start
    while position < bytes.count, !isCellEnd(bytes[position]) {
      guard bytes[position] != Self.quote else {
        throw CSVError(
          file: file, line: line, expected: "quotation marks only around whole cells", found: "one inside a cell")
      }
      position += 1
    }
    return String(decoding: bytes[start..<position], as: UTF8.self)
  }

  private mutating func quotedCell() throws -> String {
    let firstLine = line
    var content: [UInt8] = []
    while true {
      guard position < bytes.count else {
        throw CSVError(
          file: file, line: firstLine, expected: "a closing quotation mark for the cell that begins here",
          found: "the end of the file")
      }
      let start = position
      if consume(Self.quote) {
        // A single quotation mark closes the cell; a doubled mark stands for the character itself.
        guard consume(Self.quote) else { break }
        content.append(Self.quote)
      } else {
        if !consumeLineEnd() { position += 1 }
        content += bytes[start..<position]
      }
    }
    if delimiter != .space { skipSpaces() }
    guard position == bytes.count || isCellEnd(bytes[position]) else {
      throw CSVError(
        file: file, line: line, expected: "a \(delimiter) or a line break after a closing quotation mark",
        found: "more text")
    }
    return String(decoding: content, as: UTF8.self)
  }

  private func isCellEnd(_ byte: UInt8) -> Bool {
    byte == delimiter.byte || byte == Self.lineFeed || byte == Self.carriageReturn
      || (delimiter == .space && byte == Self.tab)
  }

  private func isSpace(_ byte: UInt8) -> Bool {
    byte == Self.space || (delimiter == .space && byte == Self.tab)
  }

  /// Skips spaces, and tabs if they belong to the delimiter.
  private mutating func skipSpaces() {
    while position < bytes.count, isSpace(bytes[position]) {
      position += 1
    }
  }

  /// Skips a delimiter, and returns whether another cell follows.
  private mutating func consumeDelimiter() -> Bool {
    guard delimiter == .space else { return consume(delimiter.byte) }
    skipSpaces()
    // Spaces at the end of a line separate nothing.
    return position < bytes.count && !isCellEnd(bytes[position])
  }

  /// Skips CR LF, LF or CR, if present, and counts the line. Returns whether there was a line end.
  private mutating func consumeLineEnd() -> Bool {
    let hasCarriageReturn = consume(Self.carriageReturn)
    guard consume(Self.lineFeed) || hasCarriageReturn else { return false }
    line += 1
    return true
  }

  /// Skips the next byte if it is this one, and returns whether it was.
  private mutating func consume(_ byte: UInt8) -> Bool {
    guard position < bytes.count, bytes[position] == byte else { return false }
    position += 1
    return true
  }
}
