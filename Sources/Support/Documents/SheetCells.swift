import Foundation

/// Turns the cells of a `Workbook` into texts.
struct SheetCells {
  private enum Format {
    case general, date

    /// A number of digits, as in the ID `007`.
    case padded(Int)
  }

  /// The texts to which cells refer by their indices.
  private let strings: [String]

  /// Whether dates count the days from 1904, instead of from 1900.
  private let is1904: Bool
  private let formatsByStyle: [Format]

  init(strings: [String], styles: XMLTree?, is1904: Bool) {
    self.strings = strings
    self.is1904 = is1904
    let defined = styles?["numFmts"]?.children.map { ($0.text("numFmtId"), $0.text("formatCode") ?? "") } ?? []
    let codes = Dictionary(defined) { first, _ in first }
    formatsByStyle = (styles?["cellXfs"]?.children.filter { $0.name == "xf" } ?? []).map { style in
      guard let code = codes[style.text("numFmtId")] else {
        let number = style.text("numFmtId").flatMap { Int($0) } ?? 0
        return [14...22, 27...36, 45...47, 50...58].contains { $0.contains(number) } ? .date : .general
      }
      if (2...20).contains(code.count), code.allSatisfy({ $0 == "0" }) { return .padded(code.count) }
      let symbols = code.prefix(255).replacing(/"[^"]*"|\[[^\]]*\]|[\\_*]./, with: "").lowercased()
      return symbols.contains(where: "ymdhs".contains) ? .date : .general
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

  /// Returns `nil` for a formula without a stored result.
  func text(in cell: XMLTree) -> String? {
    let type = cell["t"]?.text ?? "n"
    let value = cell["v"]?.text ?? ""
    switch type {
    case "inlineStr": return cell["is"].map(Self.text(of:)) ?? ""
    case "s": return Int(value).flatMap { strings.indices.contains($0) ? strings[$0] : nil } ?? ""
    case "b" where !value.isEmpty: return ["1", "true"].contains(value.lowercased()) ? "TRUE" : "FALSE"
    case "b", "n": break
    default: return Self.unescaped(value)
    }
    guard let number = Double(value), abs(number) < 1e15 else { return value.isEmpty && cell["f"] != nil ? nil : value }
    let style = cell["s"].flatMap { Int($0.text) } ?? 0
    switch formatsByStyle.indices.contains(style) ? formatsByStyle[style] : .general {
    case .date where (0..<3e6).contains(number): return date(number)
    case .padded(let count): return String(format: "%0\(count).0f", number)
    // Spreadsheets store 17 digits, and show at most 15.
    default: return Int(exactly: number).map(String.init) ?? String(format: "%.15g", number)
    }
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
