/// Finds the mistake behind an error of libyaml, whose own messages describe the state of its parser.
struct YAMLDiagnosis {
  /// The line to correct, from 0, and what is wrong with it.
  typealias Mistake = (line: Int, description: String)

  /// A position in the file, counted from 0.
  typealias Position = (line: Int, column: Int)

  /// The lines of the document. They are truncated, since searching long lines for mistakes could take long.
  let lines: [String]

  init(_ text: String) {
    lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).map { String($0.prefix(500)) }
  }

  /// The most likely mistake, or `nil` if it is unknown.
  /// - Parameters:
  ///   - position: where the text stopped being valid.
  ///   - start: the beginning of the element that libyaml was parsing, such as an opening bracket.
  func mistake(_ problem: String, at position: Position, start: Position) -> Mistake? {
    // The end of the text may be after the last line.
    let line = min(position.line, lines.count - 1)
    let firstLine = min(start.line, lines.count - 1)
    // For a line indented by a tab, libyaml only reports that a token cannot start there.
    if let tab = lines[...line].lastIndex(where: { $0.prefix { $0 == " " || $0 == "\t" }.contains("\t") }) {
      return (tab, "expected spaces at the beginning of the line, found a tab")
    }
    return switch problem {
    case "mapping values are not allowed in this context":
      colonInText(line) ?? misalignment(line) ?? precedingLine(line).map(incompleteField)
    case "could not find expected ':'": incompleteField(firstLine)
    case "did not find expected key": position.column > indentation(line) ? textAfterValue(line) : misalignment(line)
    case "did not find expected '-' indicator":
      lines[line].contains(/^\s*-\w/) ? (line, "write a space after the hyphen") : misalignment(line)
    case "did not find expected ',' or ']'", "did not find expected ',' or '}'":
      comment(from: firstLine, to: line) ?? missingPunctuation(from: firstLine, to: position)
    case "did not find expected node content": comment(from: precedingLine(line) ?? line, to: line)
    case "found unexpected end of stream": (firstLine, "the text that begins here has no closing quotation mark")
    case "found character that cannot start any token", "found undefined alias",
      "did not find expected alphabetic or numeric character", "did not find expected comment or line break":
      reservedCharacter(firstLine, start.column)
    case "found unknown escape character": backslash(line)
    case "block sequence entries are not allowed in this context":
      (line, "a list cannot begin after a colon; write its first item in the next line")
    default: nil
    }
  }
}

extension YAMLDiagnosis {
  /// A line of the form `- name: value  # comment`, whose hyphen and comment are optional.
  private struct Field {
    let beginning: Substring
    let value: Substring
    let comment: Substring

    init?(_ line: String) {
      guard let match = line.wholeMatch(of: /(\s*(?:- +)*[^\s:#'"\[{][^:]*:\s+)(\S.*?)(\s+#.*|\s*)/) else { return nil }
      beginning = match.1
      value = match.2
      comment = match.3
    }

    func quoting(_ text: Substring) -> String {
      YAMLDiagnosis.excerpt("\(beginning)\(YAMLText.scalar(String(text)))\(comment)")
    }
  }

  private static func excerpt(_ line: String) -> String {
    let text = DocumentField.sanitized(line.drop { $0 == " " }.unicodeScalars)
    let maxLength = 100
    return "`\(text.prefix(maxLength))\(text.count > maxLength ? "..." : "")`"
  }

  /// The column at which the text of a line begins, after spaces and the hyphens of list items.
  private func indentation(_ line: Int) -> Int {
    lines[line].prefixMatch(of: /\s*(?:- +)*/)?.output.count ?? 0
  }

  /// The last line before `line` that is neither empty nor a comment.
  private func precedingLine(_ line: Int) -> Int? {
    lines[..<line].lastIndex { $0.contains(/^\s*[^\s#]/) }
  }
}

/// The mistakes, each with an example.
extension YAMLDiagnosis {
  /// Finds a colon in an unquoted text, as in `name: my study: lesions`.
  private func colonInText(_ line: Int) -> Mistake? {
    guard let field = Field(lines[line]), field.value.contains(/:(\s|$)/) else { return nil }
    return (line, "the text contains a colon; quote the text: " + field.quoting(field.value))
  }

  /// A line that is indented differently from the previous line.
  private func misalignment(_ line: Int) -> Mistake? {
    guard let preceding = precedingLine(line), indentation(preceding) != indentation(line) else { return nil }
    return (line, "the line is not aligned with those above; indent all fields of a level equally")
  }

  /// Describes a malformed field, such as `epochs:3`, `epochs = 3` or `epochs 3`.
  private func incompleteField(_ line: Int) -> Mistake {
    let text = lines[line]
    if text.contains("\u{A0}") { return (line, "replace the no-break space by a plain one: " + Self.excerpt(text)) }
    if let match = text.wholeMatch(of: /(\s*(?:- +)*[\w.-]+):(\S.*)/) {
      return (line, "write a space after the colon: " + Self.excerpt("\(match.1): \(match.2)"))
    }
    if let match = text.wholeMatch(of: /(\s*(?:- +)*[\w.-]+)\s*=\s*(.*)/) {
      return (line, "write a colon instead of the equals sign: " + Self.excerpt("\(match.1): \(match.2)"))
    }
    return (line, "expected a field with a value, such as `seed: 1`, found " + Self.excerpt(text))
  }

  /// Finds text after the end of a value, as in `question: 'What's this?'` or `size: [1, 2]]`.
  private func textAfterValue(_ line: Int) -> Mistake? {
    guard let field = Field(lines[line]), let first = field.value.first else { return nil }
    guard first == "'" || first == "\"" else { return (line, "unexpected text after the value; remove it") }
    let isEnclosed = field.value.count > 1 && field.value.last == first
    let text = isEnclosed ? field.value.dropFirst().dropLast() : field.value
    return (line, "the text continues after a quotation mark; quote the text: " + field.quoting(text))
  }

  /// Finds a comment that hides a closing bracket, as in `[#ff0000]`.
  private func comment(from start: Int, to end: Int) -> Mistake? {
    let color = /([\[{,:]\s*)(#[^\s,\]}]+)(?=.*[\]}])/
    guard let line = (start...end).first(where: { lines[$0].contains(color) }) else { return nil }
    let corrected = lines[line].replacing(color) { "\($0.output.1)\"\($0.output.2)\"" }
    return (line, "`#` begins a comment; quote the text: " + Self.excerpt(corrected))
  }

  /// Describes a missing bracket or comma, as in `[1, 2` or `{training: 4 test: 3}`.
  private func missingPunctuation(from start: Int, to end: Position) -> Mistake {
    guard start == end.line, end.column < lines[start].count else {
      return (start, "a closing bracket or a comma is missing in this line or a following one")
    }
    return (start, "write a comma after each item in brackets, and quote text that contains a colon")
  }

  /// `table: *.csv`: text that begins with a character that has a meaning in YAML.
  private func reservedCharacter(_ line: Int, _ column: Int) -> Mistake? {
    guard let character = lines[line].unicodeScalars.dropFirst(column).first else { return nil }
    let problem = "text cannot begin with `\(DocumentField.sanitized([character]))`"
    guard let field = Field(lines[line]), field.value.unicodeScalars.first == character else {
      return (line, problem + "; quote it")
    }
    return (line, problem + "; quote the text: " + field.quoting(field.value))
  }

  /// Describes the mistake of a single backslash in quotation marks, as in `folder: "C:\data"`.
  private func backslash(_ line: Int) -> Mistake {
    let problem = "double the backslashes in quotation marks"
    guard let field = Field(lines[line]), field.value.count > 1, field.value.last == "\"" else {
      return (line, problem)
    }
    return (line, problem + ": " + field.quoting(field.value.dropFirst().dropLast()))
  }
}
