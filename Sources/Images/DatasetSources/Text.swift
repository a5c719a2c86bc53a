import Documents
import Foundation

/// Returns text from a file as errors show it: quoted, truncated and on one line.
package func quoted(_ text: String) -> String {
  DocumentField.quoted(text)
}

/// Returns a text without surrounding spaces.
func trimmed(_ text: some StringProtocol) -> String {
  text.trimmingCharacters(in: .whitespaces)
}

/// Parses a decimal number with a point or, as spreadsheet programs write it in many languages, with a comma.
package func decimalNumber(_ text: String) -> Double? {
  guard text.utf8.allSatisfy("0123456789+-.,eE".utf8.contains) else { return nil }
  return Double(text) ?? Double(text.replacing(",", with: "."))
}

extension String {
  var withTrailingSlash: String { hasSuffix("/") ? self : self + "/" }

  /// The part of a path before its last slash; empty if it has none.
  var parentFolder: String { lastIndex(of: "/").map { String(self[..<$0]) } ?? "" }
}

extension [String] {
  /// Returns the first non-empty texts for an error, quoted and separated by commas.
  package func quotedPrefix(_ maxCount: Int = 20) -> String {
    filter { !$0.isEmpty }.prefix(maxCount).map(quoted).joined(separator: ", ")
  }
}
