extension String {
  /// The name of an arm with each of its words shortened, since the arms of a sweep differ in any of them:
  /// `con…-adam-…_16`. `nil` for other texts, and if there are too many words.
  package func abbreviatedName(toLength length: Int) -> String? {
    let words = split(separator: "-")
    guard words.count > 1, !contains(" ") else { return nil }
    return stride(from: length, through: 3, by: -1).lazy
      .map { maxLength in words.map { $0.abbreviated(toLength: maxLength) }.joined(separator: "-") }
      .first { $0.count <= length }
  }
}

extension Substring {
  /// Keeps a number at the end, which is the value of a setting.
  fileprivate func abbreviated(toLength length: Int) -> String {
    guard count > length else { return String(self) }
    return last?.isNumber == true ? "…\(suffix(length - 1))" : "\(prefix(length - 1))…"
  }
}
