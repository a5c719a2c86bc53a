import Foundation

/// Names come from other people's files, and their control characters could move the cursor, rewrite earlier lines or
/// set the clipboard. They are escaped as in JSON, which therefore stays valid.
extension String {
  /// The text with all control characters escaped, except line feeds.
  package var safeForTerminal: String {
    // Logs can be large, and are nearly always plain ASCII.
    guard strspn(self, Self.plainCharacters) < utf8.count else { return self }
    return unicodeScalars.map { $0 != "\n" && $0.isControl ? String(format: "\\u%04x", $0.value) : String($0) }.joined()
  }

  /// The text with all control characters escaped, so that it stays on one line.
  package var safeForLine: String {
    guard strspn(self, Self.plainCharacters) < utf8.count || strcspn(self, "\n") < utf8.count else { return self }
    return safeForTerminal.replacingOccurrences(of: "\n", with: "\\n")
  }

  private static let plainCharacters = "\n" + String(decoding: UInt8(ascii: " ")...UInt8(ascii: "~"), as: UTF8.self)
}

extension Unicode.Scalar {
  fileprivate var isControl: Bool {
    [.control, .lineSeparator, .paragraphSeparator].contains(properties.generalCategory) || properties.isBidiControl
  }
}
