/// Writes YAML, for study files and for suggestions in errors.
package enum YAMLText {
  static let nulls: Set = ["null", "Null", "NULL", "~"]

  package static func scalar(_ text: String) -> String {
    let scalars = text.unicodeScalars

    func isWord(_ scalar: Unicode.Scalar) -> Bool {
      scalar.properties.isAlphabetic || ("0"..."9").contains(scalar)
    }

    guard let first = scalars.first else { return quoted(text) }
    let hasPlainStart = isWord(first) || "/._".unicodeScalars.contains(first)
    let hasPlainCharacters = scalars.allSatisfy { isWord($0) || " ._/-+()".unicodeScalars.contains($0) }
    let isPlain = hasPlainStart && hasPlainCharacters && scalars.last != " " && !nulls.contains(text)
    return isPlain ? text : quoted(text)
  }

  /// Returns a text in quotation marks, so that it is not read as a number.
  static func quoted(_ text: String) -> String {
    let escaped = text.unicodeScalars.map { scalar in
      switch scalar {
      case "\"", "\\": "\\\(scalar)"
      case _ where scalar.properties.generalCategory == .control:
        "\\x" + (scalar.value < 16 ? "0" : "") + String(scalar.value, radix: 16)
      default: String(scalar)
      }
    }
    return "\"\(escaped.joined())\""
  }
}

extension YAMLNode {
  /// The node in a single line, with lists in square brackets and mappings in braces.
  package var flowText: String {
    switch content {
    case .text(let text, let isPlain):
      // Numbers may contain characters that other plain text cannot begin with, such as `-5`.
      guard isPlain else { return YAMLText.quoted(text) }
      return text.isEmpty || isNull || Double(text) != nil ? text : YAMLText.scalar(text)
    case .list(let items): return "[\(items.map(\.flowText).joined(separator: ", "))]"
    case .fields(let fields):
      let entries = fields.map { "\($0.name.flowText): \($0.value.flowText)" }
      return "{\(entries.joined(separator: ", "))}"
    }
  }
}
