extension String {
  /// Abbreviates an arm's hyphenated name to at most `length` characters, such as `con…-adam-…_16`. Every word is kept
  /// in shortened form, since the arms of a sweep can differ in any word. Returns `nil` if the text is not a hyphenated
  /// name, or has too many words to fit.
  package func abbreviatedName(toLength length: Int) -> String? {
    let words = split(separator: "-")
    guard words.count > 1, !contains(" ") else { return nil }
    return stride(from: length, through: 3, by: -1).lazy
      .map { maxLength in words.map { $0.abbreviated(toLength: maxLength) }.joined(separator: "-") }
      .first { $0.count <= length }
  }
}

extension Substring {
  /// Shortens a word to `length` characters. If it ends with a number, which is the value of a setting, the end is kept
  /// instead of the start.
  fileprivate func abbreviated(toLength length: Int) -> String {
    guard count > length else { return String(self) }
    return last?.isNumber == true ? "…\(suffix(length - 1))" : "\(prefix(length - 1))…"
  }
}
