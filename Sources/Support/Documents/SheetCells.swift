import Foundation

/// Turns the cells of a `Workbook` into texts.
struct SheetCells {
  private enum Format {
    case general, date

    /// Only zeros, which fill up an ID such as `007`.
    case padded(NumberFormat?)

    case other(NumberFormat?)
  }

  /// The texts to which cells refer by their indices.
  private let strings: [String]

  /// Whether dates count the days from 1904, instead of from 1900.
  private let is1904: Bool

  /// Whether the writer has left the formulas to the next program. XlsxWriter then stores 0 as their results.
  private let needsCalculation: Bool
  private let formatsByStyle: [Format]

  init(strings: [String], styles: XMLTree?, book: XMLTree) {
    self.strings = strings
    is1904 = ["1", "true"].contains(book["workbookPr"]?.text("date1904"))
    needsCalculation = ["1", "true"].contains(book["calcPr"]?.text("fullCalcOnLoad"))
    let defined = styles?["numFmts"]?.children.map { ($0.text("numFmtId"), $0["formatCode"]?.text ?? "") } ?? []
    let codes = Dictionary(defined) { first, _ in first }
    formatsByStyle = (styles?["cellXfs"]?.children.filter { $0.name == "xf" } ?? []).map { style in
      guard let code = codes[style.text("numFmtId")] else {
        let number = style.text("numFmtId").flatMap { Int($0) } ?? 0
        if [2, 4].contains(number) { return .other(NumberFormat("0.00")) }
        return [14...22, 27...36, 45...47, 50...58].contains { $0.contains(number) } ? .date : .general
      }
      if code.lowercased() == "general" { return .general }
      if code.allSatisfy({ $0 == "0" }) { return .padded(NumberFormat(code)) }
      let symbols = code.prefix(255).replacing(/"[^"]*"|\[[^\]]*\]|[\\_*]./, with: "").lowercased()
      return symbols.contains(where: "ymdhs".contains) ? .date : .other(NumberFormat(code))
    }
  }

  /// Returns the text of a string, which may consist of runs with different fonts.
  static func text(of string: XMLTree) -> String {
    unescaped(string["t"]?.text ?? string.children.filter { $0.name == "r" }.compactMap { $0["t"]?.text }.joined())
  }

  /// Workbooks have `_x000D_` for a carriage return, and `_x005F_` for an underscore that would begin such a code.
  private static func unescaped(_ text: String) -> String {
    guard strstr(text, "_x") != nil else { return text }
    return text.replacing(/_x([0-9A-Fa-f]{4})_/) {
      UInt32($0.1, radix: 16).flatMap(Unicode.Scalar.init).map { "\($0)" } ?? ""
    }
  }

  /// Whether a cell has a formula without a stored result. Only a text can be an empty result.
  func isUncalculated(_ cell: XMLTree) -> Bool {
    guard cell["f"] != nil, cell["is"] == nil else { return false }
    guard let value = cell["v"]?.text else { return true }
    return needsCalculation ? ["", "0"].contains(value) : value.isEmpty && cell["t"]?.text != "str"
  }

  func text(in cell: XMLTree) -> String {
    let value = cell["v"]?.text ?? ""
    switch cell["t"]?.text ?? "n" {
    case "inlineStr": return cell["is"].map(Self.text(of:)) ?? ""
    case "s": return Int(value).flatMap { strings.indices.contains($0) ? strings[$0] : nil } ?? ""
    case "b" where !value.isEmpty: return ["1", "true"].contains(value.lowercased()) ? "TRUE" : "FALSE"
    case "n": return number(in: cell).map { text(of: $0.value, in: $0.format) } ?? value
    default: return Self.unescaped(value)
    }
  }

  /// Returns a number as its format shows it or, if that is unknown, its `text`; `nil` for a cell without a format.
  func shownText(in cell: XMLTree) -> String? {
    guard let (value, format) = number(in: cell) else { return nil }
    return switch format {
    case .general: nil
    case .date, .padded: text(of: value, in: format)
    case .other(let code): code?.text(of: value) ?? text(of: value, in: .general)
    }
  }

  private func number(in cell: XMLTree) -> (value: Double, format: Format)? {
    guard cell["t"]?.text ?? "n" == "n", let value = cell["v"].flatMap({ Double($0.text) }), abs(value) < 1e15
    else { return nil }
    let style = cell["s"].flatMap { Int($0.text) } ?? 0
    return (value, formatsByStyle.indices.contains(style) ? formatsByStyle[style] : .general)
  }

  private func text(of number: Double, in format: Format) -> String {
    if case .date = format, (0..<3e6).contains(number) { return date(number) }
    if case .padded(let code) = format, let text = code?.text(of: number) { return text }
    // Spreadsheets store 17 digits, and show at most 15.
    return Int(exactly: number).map(String.init) ?? String(format: "%.15g", number)
  }

  private func date(_ days: Double) -> String {
    var seconds = Int(((days - (is1904 ? 24_107 : 25_569)) * 86_400).rounded())
    var time = tm()
    gmtime_r(&seconds, &time)
    let day = String(format: "%04d-%02d-%02d", time.tm_year + 1900, time.tm_mon + 1, time.tm_mday)
    let clock = String(format: "%02d:%02d:%02d", time.tm_hour, time.tm_min, time.tm_sec)
    return days < 1 ? clock : days == days.rounded() ? day : "\(day) \(clock)"
  }
}
