import CYAML
import Processes

/// Builds the nodes of a document from the events of libyaml, and stops as soon as a limit is exceeded. Yams cannot do
/// that: it expands the aliases in keys to hash them, and recurses without a limit.
final class YAMLParser {
  /// A node, with the size and the depth that it has once its aliases are expanded.
  private typealias Tree = (node: YAMLNode, size: Int, depth: Int)
  private typealias Field = (name: YAMLNode, value: YAMLNode)

  /// A pointer, since the state must not move in memory.
  private let parser = UnsafeMutablePointer<yaml_parser_t>.allocate(capacity: 1)
  private let text: String
  private let file: String
  private var event = yaml_event_t()
  private var anchors: [String: Tree] = [:]

  private var line: Int { Int(event.start_mark.line) + 1 }

  init(_ text: String, file: String) {
    self.text = text
    self.file = file
    precondition(yaml_parser_initialize(parser) == 1, "no memory for a parser")
  }

  deinit {
    yaml_event_delete(&event)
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
      guard try advance() == YAML_STREAM_START_EVENT, try advance() == YAML_DOCUMENT_START_EVENT else { return nil }
      let root = try nextTree(level: 0)
      guard try advance() == YAML_DOCUMENT_END_EVENT, try advance() == YAML_STREAM_END_EVENT else {
        throw failure("expected one document, found another one", at: line)
      }
      return root?.node
    }
  }

  private func advance() throws -> yaml_event_type_t {
    yaml_event_delete(&event)
    guard yaml_parser_parse(parser, &event) == 1 else { throw syntaxError() }
    return event.type
  }

  /// Returns `nil` at the end of a list or a mapping.
  private func nextTree(level: Int) throws -> Tree? {
    let type = try advance()
    let line = line
    // The anchor is the first member of each event that has one.
    let anchor = event.data.alias.anchor.map { String(cString: $0) }
    let tree: Tree
    switch type {
    case YAML_ALIAS_EVENT:
      guard let target = anchor.flatMap({ anchors[$0] }) else {
        throw failure("expected YAML, found an error: found undefined alias", at: line)
      }
      try require(.nesting, level + target.depth)
      return target
    case YAML_SCALAR_EVENT:
      let scalar = event.data.scalar
      let text = String(decoding: UnsafeBufferPointer(start: scalar.value, count: scalar.length), as: UTF8.self)
      let node = YAMLNode(content: .text(text, isPlain: scalar.style == YAML_PLAIN_SCALAR_STYLE), line: line)
      tree = (node, 1 + scalar.length, 0)
    case YAML_SEQUENCE_START_EVENT, YAML_MAPPING_START_EVENT:
      try require(.nesting, level + 1)
      var items: [YAMLNode] = []
      var size = 1
      var depth = 0
      while let item = try nextTree(level: level + 1) {
        items.append(item.node)
        size += item.size
        depth = max(depth, item.depth)
        try require(.expandedDocument, size)
      }
      let content: YAMLNode.Content = type == YAML_SEQUENCE_START_EVENT ? .list(items) : .fields(try fields(of: items))
      tree = (YAMLNode(content: content, line: line), size, depth + 1)
    default: return nil
    }
    if let anchor { anchors[anchor] = tree }
    return tree
  }

  /// - Parameter items: names and values in turns.
  private func fields(of items: [YAMLNode]) throws -> [Field] {
    var linesByName: [String: Int] = [:]
    var merged: [Field] = []
    let own: [Field] = try stride(from: 0, to: items.count, by: 2).compactMap { index in
      let name = items[index]
      if case .text("<<", isPlain: true) = name.content {
        merged += try (items[index + 1].list ?? [items[index + 1]]).reversed().flatMap { source in
          if case .fields(let fields) = source.content { return fields }
          throw failure("expected a mapping after `<<`, such as `*base`, or a list of mappings", at: name.line)
        }
        return nil
      }
      // A list item without a space after its hyphen, such as `-name: a`, is a field in YAML.
      if case .text(let text, isPlain: true) = name.content, text.hasPrefix("-"), Double(text) == nil {
        throw failure(
          "write a space after the hyphen: `- \(DocumentField.truncated(String(text.dropFirst())))`", at: name.line)
      }
      if let text = name.text, let firstLine = linesByName[text] {
        throw failure("duplicate field \(DocumentField.quoted(text))", at: firstLine)
      }
      if let text = name.text, !items[index + 1].isNull { linesByName[text] = name.line }
      return (name, items[index + 1])
    }
    guard !merged.isEmpty else { return own }
    // As in PyYAML, a field has its first place and its last value.
    let last = Dictionary((merged + own).map { ($0.name.text, $0) }) { _, later in later }
    return (merged + own).map(\.name.text).uniqued().compactMap { last[$0] }
  }

  private func require(_ limit: InputLimit, _ count: Int) throws {
    guard count <= limit.value else { throw failure("expected \(limit.expectation), found more", at: line) }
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
