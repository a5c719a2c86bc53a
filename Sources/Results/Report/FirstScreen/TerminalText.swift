import Documents

/// Sentences and tables as lines that fit the width of a terminal.
package enum TerminalText {
  private static let width = 100

  /// Wraps sentences to the terminal's width. Each sentence starts on a new line, and its continuation lines are
  /// indented.
  package static func lines(_ sentences: [String], indentation: String = "  ") -> [String] {
    sentences.flatMap { $0.safeForLine.wrapped(toWidth: width, indentation: indentation) }.map(\.withPlainSpaces)
  }

  /// Returns a next step on one line, or with its command on a line of its own.
  static func lines(ofStep start: String, command: String) -> [String] {
    let line = "\(start) \(command)"
    return line.count <= width ? [line.safeForLine] : lines([start], indentation: "") + ["  \(command.safeForLine)"]
  }

  /// Returns the lines of a table. Columns that do not fit continue in a further table below, which repeats the first
  /// column.
  /// - Parameter rows: the column titles, followed by the rows. If the rows differ in length, the result is empty.
  static func lines(ofTable rows: [[String]]) -> [String] {
    guard let count = rows.first?.count, count > 1, rows.allSatisfy({ $0.count == count }) else { return [] }
    func lines(_ columns: [Int]) -> [String] {
      TextTable(rows.map { row in ([0] + columns).map { row[$0].withPlainSpaces } }, textColumns: count).lines
    }
    var parts = [[1]]
    for column in 2..<count {
      let last = parts.removeLast()
      parts += lines(last + [column]).allSatisfy { $0.count <= width } ? [last + [column]] : [last, [column]]
    }
    return joined(parts.map(lines))
  }

  /// Returns some blocks of lines with a blank line between them.
  static func joined(_ blocks: [[String]]) -> [String] { Array(blocks.filter { !$0.isEmpty }.joined(separator: [""])) }
}

extension String {
  fileprivate var withPlainSpaces: String { replacing("\u{A0}", with: " ") }
}
