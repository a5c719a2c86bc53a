/// Parses a decimal number with a point or, as spreadsheet programs write it in many languages, with a comma.
package func decimalNumber(_ text: String) -> Double? {
  guard text.utf8.allSatisfy("0123456789+-.,eE".utf8.contains) else { return nil }
  return Double(text) ?? Double(text.replacing(",", with: "."))
}
