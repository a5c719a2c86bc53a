import Documents
import Files
import Foundation

extension DocumentField {
  /// Returns a path. If `directory` is set, the path is resolved against it, and must exist and be of `kind`, if set.
  package func path(_ directory: URL?, expected: String, kind: PathKind? = .file) throws -> String {
    let path = try nonEmptyText(expected: "the path of \(expected)")
    guard let directory else { return path }
    let expanded = UserDirectory.expandingTilde(in: path)
    let absolute = expanded.hasPrefix("/") ? URL(fileURLWithPath: expanded) : directory.appendingPathComponent(path)
    let url = absolute.standardizedFileURL
    let shown = Self.sanitized(url.path.unicodeScalars)
    guard let found = PathKind(of: url.path) else { throw error("file not found: \(shown)") }
    guard kind == nil || kind == found else {
      throw error(expected: expected, found: "a \(found == .directory ? "directory" : "file") at \(shown)")
    }
    return url.path
  }

  /// Returns text that is not empty and has no null characters.
  package func nonEmptyText(expected: String) throws -> String {
    try text(expected: expected) { !$0.isEmpty && !$0.utf8.contains(0) }
  }

  func columnName() throws -> String {
    try text(expected: "the name of a column") { !$0.isEmpty }
  }

  package func reject(_ reason: String) throws {
    throw error("not allowed: \(reason)")
  }

  /// Returns the items of a list of two; `expected` describes the list in errors.
  func pair(expected: String) throws -> (DocumentField, DocumentField) {
    guard let items = try? items(expected: expected), items.count == 2 else { throw error(expected: expected) }
    return (items[0], items[1])
  }

  /// Whether the value is a path with `*` or placeholders such as `{id}`, which YAML reads as a mapping if unquoted.
  package var isPattern: Bool { node.text?.contains(where: "{*".contains) ?? (node.fields != nil) }

  /// Parses a pattern, or a list of patterns. An empty list is rejected like an invalid pattern.
  func patterns() throws -> [WildcardPattern] {
    guard node.list?.isEmpty == false else { return [try pattern()] }
    return try items(expected: "patterns").map { try $0.pattern() }
  }

  func pattern() throws -> WildcardPattern {
    let text = try nonEmptyText(expected: #"a pattern of paths in quotation marks, such as "{label}/*.png""#)
    do {
      return try WildcardPattern(text)
    } catch {
      throw self.error(error.description)
    }
  }

  /// Whether this value of the field `masks` is the path of a folder.
  var isMaskFolder: Bool { !isPattern && maskSearch == nil }

  /// The value of the field `masks` if it is neither a folder nor a pattern.
  package var maskSearch: MaskSearch? { node.text == MaskSearch.disabled.rawValue ? .disabled : nil }
}

extension DocumentFields {
  /// Rejects the first of the fields that is set.
  func reject(_ names: [String], _ reason: String) throws {
    try names.compactMap { self[$0] }.first?.reject(reason)
  }
}
