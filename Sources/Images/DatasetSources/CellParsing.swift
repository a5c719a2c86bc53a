import Foundation

/// Returns a string without surrounding spaces.
func trimmed(_ text: some StringProtocol) -> String {
  text.trimmingCharacters(in: .whitespacesAndNewlines)
}

/// Parses a number with a decimal point or a decimal comma. For numbers that may have thousands, see `DecimalNotation`.
package func decimalNumber(_ text: String) -> Double? {
  // `Double.init` would also accept `nan`, `inf` and hexadecimal numbers.
  guard text.utf8.allSatisfy("0123456789+-.,eE".utf8.contains) else { return nil }
  return Double(text) ?? Double(text.replacing(",", with: "."))
}
