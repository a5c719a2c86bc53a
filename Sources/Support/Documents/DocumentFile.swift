import Foundation

/// Reads text files.
package enum DocumentFile {
  /// - Parameter expected: the kind of file in errors, such as `a study file`.
  /// - Throws: `DocumentError` for a file that is missing, too large, not a regular file, or not UTF-8.
  package static func text(path: String, expected: String, maxBytes: Int) throws -> String {
    try text(of: data(path: path, expected: expected, maxBytes: maxBytes), path: path)
  }

  /// Reads a file that the user has not named explicitly, and rejects it if others can write it.
  /// - Parameter known: contents that are accepted from any writer; `nil` if there are none.
  /// - Throws: `DocumentError` as `text` does, and if other contents may be from another user.
  package static func textUnlessWritableByOthers(path: String, expected: String, maxBytes: Int, known: String?) throws
    -> String
  {
    let (data, otherWriters) = try read(path: path, expected: expected, maxBytes: maxBytes)
    if let otherWriters, data != known.map({ Data($0.utf8) }) {
      let change = known == nil ? "" : "has changed, but "
      throw DocumentError(file: path, "\(change)\(otherWriters); \(otherWriters.fix)")
    }
    return try text(of: data, path: path)
  }

  /// Returns the bytes of a document in any encoding.
  package static func data(path: String, expected: String, maxBytes: Int) throws -> Data {
    try read(path: path, expected: expected, maxBytes: maxBytes).data
  }

  private static func text(of data: Data, path: String) throws -> String {
    guard let text = String(validating: data, as: UTF8.self) else {
      let lines = data.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
      let line = lines.firstIndex { String(validating: $0, as: UTF8.self) == nil }.map { $0 + 1 }
      throw DocumentError(file: path, line: line, "expected UTF-8 text, found invalid bytes; save the file as UTF-8")
    }
    return text
  }

  private static func read(
    path: String, expected: String, maxBytes: Int
  ) throws -> (data: Data, otherWriters: OtherWriters?) {
    func error(found: String) -> DocumentError {
      DocumentError(file: path, "expected \(expected), found \(found)")
    }
    let resolved = URL(fileURLWithPath: path).resolvingSymlinksInPath().path
    // Opening a named pipe would wait for a writer.
    let descriptor = open(resolved, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY)
    guard descriptor >= 0 else {
      let code = errno
      throw error(found: description(ofError: code) + (code == ENOENT ? fileSuggestion(for: resolved) : ""))
    }
    let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    var status = stat()
    fstat(descriptor, &status)
    // Reading a device or a pipe might never end.
    guard status.st_mode & S_IFMT == S_IFREG else {
      throw error(found: status.st_mode & S_IFMT == S_IFDIR ? "a directory" : "something that is not a regular file")
    }
    guard status.st_size <= maxBytes else {
      throw DocumentError(file: path, "expected at most \(maxBytes) bytes, found a larger file")
    }
    let otherWriters = OtherWriters(descriptor: descriptor, status: status)
    guard let data = try? file.readToEnd() ?? Data() else { throw error(found: "a file that cannot be read") }
    return (data, otherWriters)
  }

  /// `; did you mean ...?` with a file that has a similar name or another extension; empty if there is none.
  private static func fileSuggestion(for path: String) -> String {
    let missing = URL(fileURLWithPath: path)
    let names = (try? FileManager.default.contentsOfDirectory(atPath: missing.deletingLastPathComponent().path)) ?? []

    // Extensions would make all names similar.
    func stem(_ name: String) -> String {
      URL(fileURLWithPath: name).deletingPathExtension().lastPathComponent
    }

    let name = missing.lastPathComponent
    let nearest = SpellingSuggestion.nearest(to: stem(name), among: names.map(stem)) ?? stem(name)
    guard let similar = names.sorted().first(where: { $0 != name && stem($0) == nearest }) else { return "" }
    return "; did you mean `\(similar)`?"
  }

  private static func description(ofError code: Int32) -> String {
    switch code {
    case ENOENT: "no such file"
    case EACCES: "no permission to read it"
    default: "a file that cannot be read (\(String(cString: strerror(code))))"
    }
  }
}

extension DocumentField {
  /// The maximum number of aliases. Nested aliases can make a small file expand exponentially ("billion laughs"), so
  /// their number is limited.
  private static let maxAliases = 20

  /// Parses the text of a YAML document.
  package init(document text: String, file: String, expected: String) throws {
    // Every alias begins with an asterisk. Asterisks in comment lines do not count.
    let lines = text.split(whereSeparator: \.isNewline).filter { line in
      let unindented = line.drop { $0 == " " || $0 == "\t" }
      return !unindented.hasPrefix("#")
    }
    guard lines.lazy.flatMap(\.utf8).count(where: { $0 == UInt8(ascii: "*") }) <= Self.maxAliases else {
      throw DocumentError(file: file, "expected at most \(Self.maxAliases) aliases (`*`), found more")
    }

    // libyaml takes minutes for thousands of nested lists.
    var depth = 0
    for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
      for byte in line.utf8 {
        if "[{".utf8.contains(byte) {
          depth += 1
        } else if "]}".utf8.contains(byte) {
          depth = max(0, depth - 1)
        }
      }
      guard depth <= YAMLParser.maxDepth else {
        throw DocumentError(file: file, line: index + 1, "expected YAML, found an error: too many levels of nesting")
      }
    }

    // Some editors write a byte order mark, which libyaml would take for the first character.
    let content = text.unicodeScalars.first == "\u{FEFF}" ? String(text.unicodeScalars.dropFirst()) : text
    guard let root = try YAMLParser(content, file: file).document(), root.text != "" else {
      throw DocumentError(file: file, "expected \(expected), found an empty file")
    }
    self.init(node: root, path: nil, file: file, line: root.line)
  }
}

/// An error in a document, in one line: `FILE:LINE: FIELD: PROBLEM`.
package struct DocumentError: Error, Equatable, Sendable, CustomStringConvertible, LocalizedError {
  package let file: String

  /// The number of the line, from 1; `nil` for the file as a whole.
  package let line: Int?

  /// The path of the field, such as `experiments[0].arms[1].epochs`; `nil` if no single field is affected.
  package let field: String?

  package let problem: String

  package init(file: String, line: Int? = nil, field: String? = nil, _ problem: String) {
    self.file = file
    self.line = line
    self.field = field
    self.problem = problem
  }

  package var description: String {
    let location = line.map { "\(file):\($0)" } ?? file
    return ([location] + [field, problem].compactMap { $0 }).joined(separator: ": ")
  }

  package var errorDescription: String? { description }
}
