import Documents
import Foundation

/// Terminal lines that are updated in place, with a single write.
struct Screen {
  /// A line that is updated in place.
  struct Line {
    /// The parameter of the terminal's escape sequence "Select Graphic Rendition".
    enum Style: Int {
      case dim = 2
      case yellow = 33
    }

    var text: String
    var style = Style.dim

    /// Whether the line continues in further rows, instead of being cut off.
    var isWrapped = false
  }

  let size: () -> (columns: Int, rows: Int)
  let write: (String) -> Void

  /// Whether the cursor stays below the last line instead of at its end.
  var endsWithNewline = false

  /// Whether the styles of lines are shown.
  var hasColor = false

  /// The widths of the lines that were drawn last, to compute the rows of the lines after the terminal was resized.
  var drawnWidths: [Int] = []

  /// - Parameter above: lines that stay on the terminal and scroll up.
  mutating func draw(_ newLines: [Line], above: [String] = []) {
    let columns = size().columns
    // One cell stays empty, because some terminals wrap full lines.
    let lines = newLines.map { line in
      let text = line.text.safeForLine
      return Line(text: line.isWrapped ? text : String(text.prefix(max(1, columns - 1))), style: line.style)
    }
    let rows = Self.rowCount(ofWidths: drawnWidths, columns: columns)
    let rowsUp = endsWithNewline ? rows : rows - 1
    let moveUp = rowsUp > 0 ? "\u{1B}[\(rowsUp)A" : ""
    let erase = drawnWidths.isEmpty ? "" : "\r\(moveUp)\u{1B}[J"
    let permanentText = above.map { $0.safeForTerminal + "\n" }.joined()
    let styled = lines.map { hasColor ? "\u{1B}[\($0.style.rawValue)m\($0.text)\u{1B}[0m" : $0.text }
    let liveText = styled.joined(separator: "\n") + (endsWithNewline ? "\n" : "")
    // Between ?2026h and ?2026l, the terminal collects changes and shows them at once, without flicker.
    write("\u{1B}[?2026h\(erase)\(permanentText)\(liveText)\u{1B}[?2026l")
    drawnWidths = lines.map(\.text.count)
  }

  /// Writes a line without moving the cursor, as for a log.
  func writeLine(_ line: String) {
    write(line.safeForTerminal + "\n")
  }

  func rowCount(of lines: [Line]) -> Int {
    Self.rowCount(ofWidths: lines.map { $0.isWrapped ? $0.text.count : 1 }, columns: size().columns)
  }

  private static func rowCount(ofWidths widths: [Int], columns: Int) -> Int {
    widths.reduce(0) { $0 + max(1, ($1 + columns - 1) / max(1, columns)) }
  }

  /// The lines that fit on the screen, followed by the number of omitted lines and the footer.
  func fitted(_ lines: [Line], noun: String, footer: [Line] = []) -> [Line] {
    // One row stays free: the cursor needs it if `endsWithNewline` is set.
    let room = max(1, size().rows - 1 - rowCount(of: footer))
    guard lines.count > room else { return lines + footer }
    return lines.prefix(room - 1) + [Line(text: "... and \(lines.count - room + 1) more \(noun)")] + footer
  }
}

func isTerminal(_ descriptor: Int32) -> Bool {
  isatty(descriptor) == 1 && ProcessInfo.processInfo.environment["TERM"] != "dumb"
}

/// Returns the size of a terminal, or 80 columns by 24 rows if it is unknown.
package func terminalSize(of descriptor: Int32) -> (columns: Int, rows: Int) {
  var size = winsize()
  guard ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0, size.ws_col > 0, size.ws_row > 0 else { return (80, 24) }
  return (Int(size.ws_col), Int(size.ws_row))
}

/// Prints the result of a command at once. Unlike `print`, it escapes control characters.
package func writeOutput(_ value: some CustomStringConvertible, terminator: String = "\n") {
  try? FileHandle.standardOutput.write(contentsOf: Data((value.description.safeForTerminal + terminator).utf8))
}

/// Ignores errors: a closed pipe must not stop the program.
package func writeToStandardError(_ text: String) {
  try? FileHandle.standardError.write(contentsOf: Data(text.utf8))
}
