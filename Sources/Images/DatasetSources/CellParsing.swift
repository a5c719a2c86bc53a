import Foundation

/// Returns a string without surrounding spaces.
func trimmed(_ text: some StringProtocol) -> String {
  text.trimmingCharacters(in: .whitespaces)
}

/// Parses a number with a decimal point or a decimal comma. A comma never separates thousands: `1,000` is 1.
package func decimalNumber(_ text: String) -> Double? {
  // `Double.init` would also accept `nan`, `inf` and hexadecimal numbers.
  guard text.utf8.allSatisfy("0123456789+-.,eE".utf8.contains) else { return nil }
  return Double(text) ?? Double(text.replacing(",", with: "."))
}
