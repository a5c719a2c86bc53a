package struct YAMLNode {
  package enum Content {
    /// A plain scalar has no quotes. Only plain scalars can be numbers.
    case text(String, isPlain: Bool)

    case list([YAMLNode])
    case fields([(name: YAMLNode, value: YAMLNode)])
  }

  package let content: Content

  /// The number of the line, from 1.
  package let line: Int

  package var text: String? {
    if case .text(let text, _) = content {
      text
    } else {
      nil
    }
  }

  package var list: [YAMLNode]? {
    if case .list(let items) = content {
      items
    } else {
      nil
    }
  }

  var isNull: Bool {
    if case .text(let text, isPlain: true) = content { YAMLText.nulls.contains(text) } else { false }
  }

  /// The fields of a mapping, except those that are `null`. A field without any value stays, as a likely mistake.
  package var fields: [(name: YAMLNode, value: YAMLNode)]? {
    if case .fields(let fields) = content {
      fields.filter { !$0.value.isNull }
    } else {
      nil
    }
  }
}

extension YAMLText {
  /// Returns a document without its comments. A `#` in a scalar stays, since removing it would change a value.
  package static func removingComments(from text: String) -> String {
    guard text.utf8.contains(UInt8(ascii: "#")) else { return text }

    func values(_ lines: [Substring?]) -> String? {
      (try? YAMLParser(lines.compactMap(\.self).joined(separator: "\n"), file: "").document())?.flowText
    }

    /// Returns the line up to each `#`, as `nil` if nothing is left of it.
    func shortenings(of line: Substring) -> [Substring?] {
      line.indices.filter { line[$0] == "#" }.map { start in
        line[..<start].lastIndex { !$0.isWhitespace }.map { line[...$0] }
      }
    }

    let original = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
    let expected = values(original)
    var lines: [Substring?] = original.map { shortenings(of: $0).first ?? $0 }
    if values(lines) != expected {
      lines = original
      for (index, line) in original.enumerated() {
        for candidate in shortenings(of: line) + [line] {
          lines[index] = candidate
          if candidate == line || values(lines) == expected { break }
        }
      }
    }
    return lines.compactMap(\.self).joined(separator: "\n")
  }
}
