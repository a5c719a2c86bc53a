/// A value in a YAML file that is written for people to edit.
package enum YAMLValue {
  /// A text, which is quoted if necessary.
  case text(String)

  case number(Int)
  case boolean(Bool)

  /// A list in one line: `[a, b]`.
  case list([YAMLValue])

  /// A mapping in one line: `{a: 1, b: 2}`.
  case mapping([(name: String, value: YAMLValue)])

  /// Fields, or the items of a list, on lines of their own.
  case block([YAMLEntry])

  /// The value in one line; empty for a block.
  fileprivate var flowText: String {
    switch self {
    case .text(let text): YAMLText.scalar(text)
    case .number(let number): "\(number)"
    case .boolean(let value): "\(value)"
    case .list(let items): "[\(items.map(\.flowText).joined(separator: ", "))]"
    case .mapping(let fields): "{\(fields.map { "\($0.name): \($0.value.flowText)" }.joined(separator: ", "))}"
    case .block: ""
    }
  }
}

extension YAMLValue: ExpressibleByStringLiteral, ExpressibleByIntegerLiteral {
  package init(stringLiteral text: String) {
    self = .text(text)
  }

  package init(integerLiteral number: Int) {
    self = .number(number)
  }
}

extension YAMLValue: ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral {
  package init(arrayLiteral items: YAMLValue...) {
    self = .list(items)
  }

  package init(dictionaryLiteral fields: (String, YAMLValue)...) {
    self = .mapping(fields.map { (name: $0.0, value: $0.1) })
  }
}

/// A part of a YAML block.
package indirect enum YAMLEntry {
  /// The comment stands at the end of the line.
  case field(String, YAMLValue, comment: String? = nil)

  /// An item of a list.
  case item(YAMLValue)

  case comment(String)

  /// An entry behind `#`, which readers can remove.
  case disabled(YAMLEntry)

  case emptyLine

  /// The lines without indentation, and the comment at the end of each.
  fileprivate var lines: [(text: String, comment: String?)] {
    switch self {
    case .field(let name, .block(let entries), let comment):
      [("\(name):", comment)] + entries.flatMap(\.lines).map { ("  \($0.text)", $0.comment) }
    case .field(let name, let value, let comment): [("\(name): \(value.flowText)", comment)]
    case .item(.block(let entries)):
      entries.flatMap(\.lines).enumerated().map { index, line in
        ((index == 0 ? "- " : "  ") + line.text, line.comment)
      }
    case .item(let value): [("- \(value.flowText)", nil)]
    case .comment(let text): text.split(whereSeparator: \.isNewline).map { ("# \($0)", nil) }
    case .disabled(let entry): entry.lines.map { ("# \($0.text)", $0.comment) }
    case .emptyLine: [("", nil)]
    }
  }
}

extension [YAMLEntry] {
  /// The text of a file with these entries, in which comments at the ends of lines are aligned.
  package var yaml: String {
    let commentColumn = 44
    return flatMap(\.lines).map { line in
      guard let comment = line.comment else { return line.text + "\n" }
      let padding = String(repeating: " ", count: Swift.max(commentColumn - line.text.count, 2))
      return "\(line.text)\(padding)# \(comment)\n"
    }.joined()
  }
}
