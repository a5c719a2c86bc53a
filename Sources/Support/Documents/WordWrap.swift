extension String {
  /// Returns the text in lines of at most `width` characters. A longer word gets a line of its own, and so does code in
  /// backticks, which is never divided. Nonbreaking spaces join words.
  /// - Parameter indentation: the indentation of all lines except the first.
  package func wrapped(toWidth width: Int, indentation: String = "") -> [String] {
    var lines: [String] = []
    for word in matches(of: /(?:`[^`]*`|\[[^\]]*\]\(|\u{A0}|\S)+/).map(\.output) {
      if let last = lines.last, last.count + 1 + word.count <= width {
        lines[lines.count - 1] += " \(word)"
      } else {
        lines.append((lines.isEmpty ? "" : indentation) + word)
      }
    }
    return lines
  }
}
