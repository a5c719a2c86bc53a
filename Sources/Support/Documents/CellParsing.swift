import Foundation

/// Returns a string without surrounding spaces.
package func trimmed(_ text: some StringProtocol) -> String {
  text.trimmingCharacters(in: .whitespacesAndNewlines)
}

/// Parses a number with a decimal point or a decimal comma. For numbers that may have thousands, see `DecimalNotation`.
package func decimalNumber(_ text: String) -> Double? {
  // `Double.init` would also accept `nan`, `inf` and hexadecimal numbers.
  guard strspn(text, "0123456789+-.,eE") == text.utf8.count else { return nil }
  return Double(text) ?? Double(text.replacing(",", with: "."))
}

/// Returns the letters and digits of a name, in lower case.
package func lettersAndDigits(of name: String) -> String {
  name.lowercased().filter { $0.isLetter || $0.isNumber }
}
