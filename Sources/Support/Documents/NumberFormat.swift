import Foundation

/// A number format of a workbook (ECMA-376, 18.8.31) that consists of digits and fixed texts, such as `"IMG_"0000`.
/// Separators of thousands are left out, since no name has them.
struct NumberFormat {
  /// The text of a digit is shown if the number is too short for it.
  private var parts: [(text: String, isDigit: Bool)] = []
  private var decimalCount: Int?

  /// Returns `nil` for dates, percentages, fractions, exponents and conditions.
  init?(_ code: String) {
    for match in code.prefix(255).matches(of: /"([^"]*)"|\\(.)|\[[^\]<>=]*\]|[_*].|,|((?i:general)|.)/) {
      guard let symbol = match.3?.lowercased() else {
        parts.append((String(match.1 ?? match.2 ?? ""), false))
        continue
      }
      if symbol == ";" { break }
      if "ymdhse%?/[".contains(symbol) { return nil }
      let isDigit = ["0", "#", "@", "general"].contains(symbol)
      parts.append((isDigit && symbol != "0" ? "" : String(match.0), isDigit))
      decimalCount = decimalCount.map { $0 + (isDigit ? 1 : 0) } ?? (symbol == "." ? 0 : nil)
    }
  }

  /// Returns `nil` if the format would round the number, and so give different numbers one name.
  func text(of number: Double) -> String? {
    let fixed = String(format: "%.\(decimalCount ?? 0)f", number)
    guard number >= 0, Double(fixed) == number, let first = parts.firstIndex(where: \.isDigit) else { return nil }
    var digits = fixed.filter(\.isNumber)
    var texts = parts.map(\.text)
    for index in parts.indices.reversed() where parts[index].isDigit && !digits.isEmpty {
      texts[index] = index == first ? digits : String(digits.removeLast())
    }
    return texts.joined()
  }
}
