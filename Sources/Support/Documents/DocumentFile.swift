import Foundation
import Processes

package enum DocumentFile {
  /// - Parameter expected: the kind of file in errors, such as `a study file`.
  /// - Throws: `DocumentError` for a file that is missing, too large, not a regular file, or no text.
  package static func text(path: String, expected: String, limit: InputLimit = .documentBytes) throws -> String {
    try text(of: data(path: path, expected: expected, limit: limit), path: path)
  }

  /// Reads a file that the user has not named explicitly, and rejects it if others can write it.
  /// - Parameter known: contents that are accepted from any writer; `nil` if there are none.
  /// - Throws: `DocumentError` as `text` does, and if other contents may be from another user.
  package static func textUnlessWritableByOthers(path: String, expected: String, known: String?) throws
    -> String
  {
    let (data, otherWriters) = try read(path: path, expected: expected, limit: .documentBytes)
    let text = try text(of: data, path: path)
    if let otherWriters, text != known {
      let change = known == nil ? "" : "has changed, but "
      throw DocumentError(file: path, "\(change)\(otherWriters); \(otherWriters.fix)")
    }
    return text
  }

  /// Returns the bytes of a document in any encoding.
  package static func data(path: String, expected: String, limit: InputLimit) throws -> Data {
    try read(path: path, expected: expected, limit: limit).data
  }

  package static func text(of data: Data, path: String) throws -> String {
    String(decoding: try utf8(of: data, path: path), as: UTF8.self)
  }

  /// Converts text to UTF-8 without a byte order mark. Such a mark takes precedence over `encoding`.
  /// - Parameter advice: the end of the error for other bytes.
  static func utf8(of data: Data, path: String, encoding: String? = nil, advice: String = "") throws -> Data {
    let marks: KeyValuePairs<String, [UInt8]> = [
      "UTF-8": [0xEF, 0xBB, 0xBF], "UTF-32LE": [0xFF, 0xFE, 0, 0], "UTF-32BE": [0, 0, 0xFE, 0xFF],
      "UTF-16LE": [0xFF, 0xFE], "UTF-16BE": [0xFE, 0xFF],
    ]
    let mark = marks.first { data.starts(with: $0.value) }
    let name = mark?.key ?? encoding ?? "UTF-8"
    let key = lettersAndDigits(of: name)
    // Python ignores the punctuation in a name, but iconv knows only some spellings.
    let spellings = [pythonEncodings[key] ?? name, name.replacing("_", with: "-"), key, "CP" + key]
    guard let converter = spellings.first(where: isKnown).map({ iconv_open("UTF-8", $0) }) else {
      let found = DocumentField.quoted(name)
      throw DocumentError(file: path, "unknown `encoding` \(found); use a name of `iconv --list`, such as `latin1`")
    }
    defer { iconv_close(converter) }
    var input = data.dropFirst(mark?.value.count ?? 0)
    // No byte becomes more than three.
    var output = Data(count: 3 * input.count)
    var unread = input.count
    var unused = output.count
    input.withUnsafeMutableBytes { source in
      output.withUnsafeMutableBytes { target in
        var from = source.baseAddress?.assumingMemoryBound(to: CChar.self)
        var to = target.baseAddress?.assumingMemoryBound(to: CChar.self)
        _ = iconv(converter, &from, &unread, &to, &unused)
        // Some converters hold the last letter back, since an accent might follow.
        _ = iconv(converter, nil, nil, &to, &unused)
      }
    }
    output.removeLast(unused)
    if mark == nil, output != data, data.contains(where: { $0 > 127 }), String(validating: data, as: UTF8.self) != nil {
      throw DocumentError(
        file: path, "expected \(name) text, found UTF-8; save all tables as UTF-8, without `encoding`")
    }
    // iconv reads the bytes of `\` and `~` as the signs of Japanese and Korean fonts, which garbles paths.
    let signs = ["SHIFT_JIS": ["¥": "\\", "‾": "~"], "JOHAB": ["₩": "\\"]]
    for (sign, character) in signs[pythonEncodings[key] ?? key.uppercased(), default: [:]] {
      output = Data(String(decoding: output, as: UTF8.self).replacing(sign, with: character).utf8)
    }
    // UTF-16 without a mark is valid UTF-8, with a zero beside each letter.
    let end = output.prefix(2).firstIndex(of: 0) ?? output.count
    guard unread > 0 || end < output.count else { return output }
    let line = output.prefix(end).count { $0 == UInt8(ascii: "\n") } + 1
    throw DocumentError(
      file: path, line: line, "expected \(name) text, found other bytes; save the file as UTF-8\(advice)")
  }

  private static func isKnown(_ encoding: String) -> Bool {
    let converter = iconv_open("UTF-8", encoding)
    // iconv takes an empty name for the encoding of the locale.
    return Int(bitPattern: converter) != -1 && iconv_close(converter) == 0 && !encoding.isEmpty
  }

  /// The names of iconv for those of Python and pandas, which are written without punctuation.
  private static let pythonEncodings = [
    "utf8sig": "UTF-8", "utf": "UTF-8", "u8": "UTF-8", "cp65001": "UTF-8", "u16": "UTF-16", "u32": "UTF-32",
    "latin": "LATIN1", "macroman": "MACINTOSH", "maclatin2": "MAC-CENTRALEUROPE", "maciceland": "MAC-IS",
    "shiftjis": "SHIFT_JIS", "sjis": "SHIFT_JIS", "csshiftjis": "SHIFT_JIS", "mskanji": "CP932", "ms950": "CP950",
    "shiftjis2004": "SHIFT_JISX0213", "eucjis2004": "EUC-JISX0213", "korean": "EUC-KR", "ksc5601": "EUC-KR",
    "ksc56011987": "EUC-KR", "ksx1001": "EUC-KR", "thai": "ISO-8859-11", "kz1048": "RK1048", "ptcp154": "PT154",
  ]

  /// Refuses a document before it is parsed, if it has too many of the bytes that separate its values.
  package static func check(_ limit: InputLimit, counting separators: String, in data: Data, path: String) throws {
    let isSeparator = (0...255).map(separators.utf8.contains)
    let count = data.withUnsafeBytes { $0.count { isSeparator[Int($0)] } }
    if count > limit.value { throw DocumentError(file: path, "expected \(limit.expectation), found about \(count)") }
  }

  private static func read(
    path: String, expected: String, limit: InputLimit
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
    guard status.st_size <= limit.value else {
      throw DocumentError(file: path, "expected \(limit.expectation), found \(status.st_size)")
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
  package init(document text: String, file: String, expected: String) throws {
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
