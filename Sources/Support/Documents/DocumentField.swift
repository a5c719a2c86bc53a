/// A value in a document, with its path and line for errors.
package struct DocumentField {
  package let node: YAMLNode

  /// The path of the field, such as `experiments[0].arms[1].epochs`; `nil` for the whole document.
  package let path: String?

  package let file: String

  /// The line at which the field begins, from 1.
  let line: Int

  private func child(_ node: YAMLNode, path: String?, line: Int) -> DocumentField {
    DocumentField(node: node, path: path, file: file, line: line)
  }

  /// `problem` states what is wrong, then how to fix it.
  package func error(_ problem: String) -> DocumentError {
    DocumentError(file: file, line: line, field: path, Self.sanitized(problem.unicodeScalars))
  }

  /// - Parameter suggestion: begins with a semicolon, or is empty.
  package func error(expected: String, found: String? = nil, suggestion: String = "") -> DocumentError {
    error("expected \(expected), found \(found ?? valueDescription)\(suggestion)")
  }

  private var valueDescription: String {
    switch node.content {
    case .fields: "a mapping"
    case .list(let items): items.isEmpty ? "an empty list" : "a list"
    case .text(let text, isPlain: false): "the text \"\(Self.truncated(text))\""
    case .text(let text, isPlain: true): text.isEmpty ? "nothing" : Self.quoted(text)
    }
  }

  package static func quoted(_ text: String) -> String {
    "`\(truncated(text))`"
  }

  /// Returns a text with at most 40 characters, sanitized.
  package static func truncated(_ text: String) -> String {
    let scalars = text.unicodeScalars.prefix(41)
    return sanitized(scalars.prefix(40)) + (scalars.count > 40 ? "..." : "")
  }

  /// Escapes control characters, which could break the line or control the terminal.
  package static func sanitized(_ scalars: some Sequence<Unicode.Scalar>) -> String {
    scalars.map { $0.properties.generalCategory == .control ? $0.escaped(asASCII: true) : String($0) }.joined()
  }
}

extension DocumentField {
  package func integer(in range: ClosedRange<Int>) throws -> Int {
    func parse(_ text: String) -> Int? {
      Int(text).flatMap { range.contains($0) ? $0 : nil }
    }

    guard let value = plainText.flatMap(parse) else {
      throw error(
        expected: "an integer from \(range.lowerBound) to \(range.upperBound)",
        suggestion: numberSuggestion { parse($0) != nil })
    }
    return value
  }

  package func seed() throws -> UInt64 {
    guard let text = plainText, let value = UInt64(text) else {
      throw error(expected: "an integer from 0 to \(UInt64.max)")
    }
    return value
  }

  package func number(in range: ClosedRange<Double>) throws -> Double {
    func parse(_ text: String) -> Double? {
      // Swift also accepts hexadecimal numbers.
      guard text.utf8.allSatisfy("0123456789+-.eE".utf8.contains), let value = Double(text) else { return nil }
      return range.contains(value) ? value : nil
    }

    guard let value = plainText.flatMap(parse) else {
      throw error(
        expected: "a number from \(range.lowerBound) to \(range.upperBound)",
        suggestion: numberSuggestion(isFraction: range.upperBound <= 1) { parse($0) != nil })
    }
    return value
  }

  /// A name that can be part of the names of directories, files and columns.
  package func name() throws -> String {
    guard let name = node.text, name.utf8.count <= 40, Self.isName(name) else {
      throw error(
        expected: "a name of 1 to 40 letters, digits, `.`, `-` and `_` that starts with a letter or digit",
        suggestion: nameSuggestion)
    }
    return name
  }

  /// Returns whether a text has the characters of a `name()`, whatever its length.
  package static func isName(_ text: String) -> Bool {
    text.utf8.first.map(asciiLettersAndDigits.utf8.contains) == true
      && text.utf8.allSatisfy((asciiLettersAndDigits + "._-").utf8.contains)
  }

  static let asciiLettersAndDigits = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

  /// Text that satisfies a condition; `expected` describes it in errors.
  package func text(expected: String, where isValid: (String) -> Bool) throws -> String {
    guard let text = node.text, isValid(text) else { throw error(expected: expected) }
    return text
  }

  package func bool() throws -> Bool {
    switch plainText {
    case "true", "True", "TRUE": true
    case "false", "False", "FALSE": false
    default: throw error(expected: "`true` or `false`")
    }
  }

  package func choice<Choice: RawRepresentable<String> & CaseIterable>(_ type: Choice.Type) throws -> Choice {
    // The force-unwrap is safe, since `choice` returns the name of a case.
    Choice(rawValue: try choice(among: type.allCases.map(\.rawValue)))!
  }

  package func choice(among names: [String], expected: String? = nil) throws -> String {
    guard let text = node.text, names.contains(text) else {
      let list = names.map { "`\($0)`" }
      throw error(
        expected: expected ?? "\(list.dropLast().joined(separator: ", ")) or \(list[list.count - 1])",
        suggestion: SpellingSuggestion.text(for: node.text ?? "", among: names))
    }
    return text
  }

  /// The text if it is not quoted: quoted numbers are text.
  private var plainText: String? {
    if case .text(let text, isPlain: true) = node.content {
      text
    } else {
      nil
    }
  }
}

extension DocumentField {
  /// The items of a list that is not empty; `expected` names them in errors.
  package func items(expected: String) throws -> [DocumentField] {
    guard let items = node.list, !items.isEmpty else {
      throw error(expected: "a list of \(expected)", suggestion: listSuggestion)
    }
    return items.enumerated().map { index, item in
      child(item, path: "\(path ?? "")[\(index)]", line: item.line)
    }
  }

  /// The items of a list, or this field if it is a single value.
  package func itemOrItems(expected: String) throws -> [DocumentField] {
    node.text != nil ? [self] : try items(expected: expected)
  }

  /// The entries of a mapping with arbitrary names, in file order; `expected` describes them in errors.
  package func entries(expected: String) throws -> [(name: DocumentField, value: DocumentField)] {
    guard let fields = node.fields else { throw error(expected: expected) }
    return fields.map { key, value in
      let name = key.text ?? "?"
      let path = [path, Self.truncated(name)].compactMap { $0 }.joined(separator: ".")
      return (child(key, path: self.path, line: key.line), child(value, path: path, line: key.line))
    }
  }

  /// The fields of a mapping; any name that is not in `known` is an error.
  package func fields(known: [String]) throws -> DocumentFields {
    guard node.fields != nil else {
      let names = known.prefix(15).joined(separator: ", ")
      let ellipsis = known.count > 15 ? ", ..." : ""
      throw error(
        expected: "a mapping with the fields \(names)\(ellipsis)", suggestion: mappingSuggestion(known: known))
    }
    var fields: [String: DocumentField] = [:]
    for (key, value) in try entries(expected: "fields") {
      guard let name = key.node.text else { throw key.error(expected: "a field name") }
      guard known.contains(name) else { throw value.unknownFieldError(name, known: known) }
      fields[name] = value
    }
    return DocumentFields(mapping: self, fields: fields)
  }

  private func unknownFieldError(_ name: String, known: [String]) -> DocumentError {
    let suggestions = [
      Self.punctuationSuggestion(fieldName: name), SpellingSuggestion.text(for: name, among: known),
      "; known are \(known.joined(separator: ", "))",
    ]
    return error("unknown field" + (suggestions.first { !$0.isEmpty } ?? ""))
  }
}

extension DocumentField {
  /// This mapping or list with other values, in the order of its entries or items.
  package func replacingValues(by values: [DocumentField]) -> DocumentField {
    let nodes = values.map(\.node)
    let content: YAMLNode.Content = node.fields.map { .fields(zip($0, nodes).map { ($0.name, $1) }) } ?? .list(nodes)
    return child(YAMLNode(content: content, line: node.line), path: path, line: line)
  }

  /// This mapping with an entry added or replaced. If this is no mapping, the result has only that entry.
  package func settingEntry(_ name: String, to value: DocumentField) -> DocumentField {
    let key = YAMLNode(content: .text(name, isPlain: true), line: value.line)
    let others = node.fields?.filter { $0.name.text != name } ?? []
    return child(YAMLNode(content: .fields(others + [(key, value.node)]), line: node.line), path: path, line: line)
  }

  /// This mapping without some of its entries.
  package func removingEntries(named names: [String]) -> DocumentField {
    guard let fields = node.fields else { return self }
    let kept = fields.filter { !names.contains($0.name.text ?? "") }
    return child(YAMLNode(content: .fields(kept), line: node.line), path: path, line: line)
  }
}

package struct DocumentFields {
  package let mapping: DocumentField
  fileprivate let fields: [String: DocumentField]

  package subscript(_ name: String) -> DocumentField? { fields[name] }

  /// Returns these fields together with the fields of an outer mapping that are not set here.
  package func inheriting(_ outer: DocumentFields) -> DocumentFields {
    DocumentFields(mapping: mapping, fields: fields.merging(outer.fields) { inner, _ in inner })
  }

  /// - Parameter field: `nil` to remove it.
  package func setting(_ name: String, to field: DocumentField?) -> DocumentFields {
    var changed = fields
    changed[name] = field
    return DocumentFields(mapping: mapping, fields: changed)
  }

  package func required(_ name: String) throws -> DocumentField {
    guard let field = fields[name] else { throw mapping.error("missing field `\(name)`") }
    return field
  }
}
