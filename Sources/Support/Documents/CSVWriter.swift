import Foundation

/// Writes comma-separated values (RFC 4180). `CSVTable` reads them back.
package enum CSVWriter {
  /// The cells as a line, with a line feed at the end.
  package static func line(_ cells: [String]) -> String {
    cells.map(encoded).joined(separator: ",") + "\n"
  }

  /// The cell, in quotation marks if it contains a comma, quotation mark, line break or null character, or
  /// has spaces around it.
  private static func encoded(_ cell: String) -> String {
    let text = SpreadsheetText.escaped(cell)
    // Compares bytes, since CR LF is a single Character, as is a quotation mark with a combining mark.
    let isPadded = [text.utf8.first, text.utf8.last].contains { $0.map(" \t".utf8.contains) == true }
    guard isPadded || strcspn(text, ",\"\r\n") < text.utf8.count else { return text }
    let quote = UInt8(ascii: "\"")
    let bytes = text.utf8.flatMap { $0 == quote ? [quote, quote] : [$0] }
    return String(decoding: [quote] + bytes + [quote], as: UTF8.self)
  }
}

/// Text that spreadsheet programs would execute as a formula, which may come from another machine. An apostrophe in
/// front marks it as text: `=1+1` becomes `'=1+1`. The Python package has the same rule in `_spreadsheets.py`.
enum SpreadsheetText {
  /// A formula that already has apostrophes in front gets another one, so that `unescaped` can restore it.
  static func escaped(_ cell: String) -> String {
    isFormula(cell) ? "'" + cell : cell
  }

  static func unescaped(_ cell: String) -> String {
    cell.utf8.first == apostrophe && isFormula(cell) ? String(cell.dropFirst()) : cell
  }

  private static let apostrophe = UInt8(ascii: "'")

  private static func isFormula(_ cell: String) -> Bool {
    // Most cells are settled by their first byte.
    guard strspn(cell, "'=@\t\r+-") > 0 else { return false }
    let text = cell.utf8.drop { $0 == apostrophe }
    switch text.first {
    case UInt8(ascii: "="), UInt8(ascii: "@"), UInt8(ascii: "\t"), UInt8(ascii: "\r"): return true
    // Numbers remain numbers, and a sign alone is text. After an apostrophe, no reader has to know what a number is.
    case UInt8(ascii: "+"), UInt8(ascii: "-"):
      return cell.utf8.first == apostrophe || text.count > 1 && (Double(cell) == nil || text.contains(0))
    default: return false
    }
  }
}
