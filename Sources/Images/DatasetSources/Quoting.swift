import Documents

/// Returns a string from a file as messages show it: in backticks, truncated and on one line.
package func quoted(_ text: String) -> String {
  DocumentField.quoted(text)
}

extension [String] {
  /// Returns up to `maxCount` non-empty strings as examples for a message, quoted and separated by commas.
  package func quotedList(maxCount: Int = 20) -> String {
    filter { !$0.isEmpty }.prefix(maxCount).map(quoted).joined(separator: ", ")
  }
}
