import CYAML

/// A node of a YAML document.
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

  package var fields: [(name: YAMLNode, value: YAMLNode)]? {
    if case .fields(let fields) = content {
      fields
    } else {
      nil
    }
  }
}

/// A parser based on libyaml, whose state must not move in memory.
struct YAMLParser: ~Copyable {
  /// The limit of nesting. Study files use fewer than ten levels.
  static let maxDepth = 100

  private let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
  private let text: String
  private let file: String

  init(_ text: String, file: String) {
    self.text = text
    self.file = file
    precondition(yaml_parser_initialize(parser) == 1, "no memory for a parser")
  }

  deinit {
    yaml_parser_delete(parser)
    parser.deallocate()
  }

  /// The only document in the text; `nil` if there is none. A second document is an error.
  func document() throws -> YAMLNode? {
    var text = text
    return try text.withUTF8 { bytes in
      guard let start = bytes.baseAddress, !bytes.isEmpty else { return nil }
      yaml_parser_set_encoding(parser, YAML_UTF8_ENCODING)
      yaml_parser_set_input_string(parser, start, bytes.count)
      let root = try nextDocument()
      _ = try nextDocument(isFirst: false)
      return root
    }
  }

  private func nextDocument(isFirst: Bool = true) throws -> YAMLNode? {
    var document = yaml_document_t()
    guard yaml_parser_load(parser, &document) == 1 else { throw syntaxError() }
    defer { yaml_document_delete(&document) }
    guard yaml_document_get_root_node(&document) != nil else { return nil }
    guard isFirst else {
      throw failure("expected one document, found another one", at: Int(document.start_mark.line) + 1)
    }
    return try node(1, of: &document, within: [])
  }

  /// - Parameters:
  ///   - number: the node's index, from 1. An alias has the number of its target.
  ///   - outer: the nodes that contain this one.
  private func node(_ number: Int32, of document: inout yaml_document_t, within outer: [Int32]) throws -> YAMLNode {
    // The number comes from the document, so the node exists.
    let node = yaml_document_get_node(&document, number)!.pointee
    let line = Int(node.start_mark.line) + 1
    // An alias must not be inside its own target. The wording is libyaml's for an alias without a target.
    guard !outer.contains(number) else {
      throw failure("expected YAML, found an error: found undefined alias", at: line)
    }
    guard outer.count < Self.maxDepth else {
      throw failure("expected YAML, found an error: too many levels of nesting", at: line)
    }
    let path = outer + [number]
    switch node.type {
    case YAML_SEQUENCE_NODE:
      let items = node.data.sequence.items
      let numbers = UnsafeBufferPointer(start: items.start, count: items.top - items.start)
      return YAMLNode(content: .list(try numbers.map { try self.node($0, of: &document, within: path) }), line: line)
    case YAML_MAPPING_NODE:
      let pairs = node.data.mapping.pairs
      var linesByName: [String: Int] = [:]
      let fields = try UnsafeBufferPointer(start: pairs.start, count: pairs.top - pairs.start).map { pair in
        let name = try self.node(pair.key, of: &document, within: path)
        // A list item without a space after its hyphen, such as `-name: a`, is a field in YAML.
        if case .text(let text, isPlain: true) = name.content, text.hasPrefix("-"), Double(text) == nil {
          throw failure(
            "write a space after the hyphen: `- \(DocumentField.truncated(String(text.dropFirst())))`", at: name.line)
        }
        if let text = name.text, let firstLine = linesByName.updateValue(name.line, forKey: text) {
          throw failure("duplicate field \(DocumentField.quoted(text))", at: firstLine)
        }
        return (name: name, value: try self.node(pair.value, of: &document, within: path))
      }
      return YAMLNode(content: .fields(fields), line: line)
    default:
      let scalar = node.data.scalar
      let text = String(decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
      return YAMLNode(content: .text(text, isPlain: scalar.style == YAML_PLAIN_SCALAR_STYLE), line: line)
    }
  }

  private func failure(_ problem: String, at line: Int?) -> DocumentError {
    DocumentError(file: file, line: line, problem)
  }

  private func syntaxError() -> DocumentError {
    let parser = parser.pointee

    func string(_ text: UnsafePointer<CChar>?) -> String? {
      text.map { String(cString: $0) }
    }

    let problem = string(parser.problem) ?? "no memory"
    guard parser.error != YAML_READER_ERROR else {
      let lineCount = text.utf8.prefix(parser.problem_offset).count { $0 == UInt8(ascii: "\n") }
      return failure("expected text, found an error: \(problem)", at: lineCount + 1)
    }
    let diagnosis = YAMLDiagnosis(text)
    let end = parser.problem_mark
    let start = parser.context == nil ? end : parser.context_mark
    if let mistake = diagnosis.mistake(problem, at: (end.line, end.column), start: (start.line, start.column)) {
      return failure(mistake.description, at: mistake.line + 1)
    }
    let context = string(parser.context).map { " \($0)" } ?? ""
    let firstLine = start.line == end.line ? "" : " from line \(start.line + 1) on"
    return failure(
      "expected YAML, found an error: \(problem)\(context)\(firstLine)", at: min(end.line + 1, diagnosis.lines.count))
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
