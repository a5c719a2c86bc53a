import Documents

/// The rules by which different texts in a table or in paths stand for one value or one patient.
package enum Spelling {
  /// The words for a missing value in a column, in lower case. A label can be `unknown`, and so has fewer of them.
  private static let missingValues = ClassName.missingValues.union([
    "?", "missing", "n.a", "n.a.", "not available", "not known", "undefined", "unk", "unknown",
  ])

  /// Further words for a missing patient. In other columns, `none` and `-` are values like `no`.
  private static let missingPatients: Set = ["-", "--", "-1", ".", "anonymized", "anonymous", "nil", "none"]

  /// Returns a text that is equal for the spellings of one value, such as `Yes`, `yes` and `Y`, or `1` and `1.0`; `nil`
  /// if the value is missing.
  package static func ofValue(_ text: String) -> String? {
    let content = trimmed(text).lowercased()
    guard !missingValues.contains(content) else { return nil }
    // Separators count only between digits, as in the codes `1_12` and `11_2`.
    let words = withoutZeros(content).split { $0 == " " || $0 == "_" }
    let joined = words.reduce("") { text, word in
      text + (text.last?.isNumber == true && word.first?.isNumber == true ? " " : "") + word
    }
    return ["y": "yes", "n": "no"][joined] ?? joined
  }

  /// Returns a text that is equal for the spellings of a patient's name, such as `P7` and `p007`; `nil` if the name is
  /// missing.
  package static func ofPatient(_ name: String) -> String? {
    let content = trimmed(name).lowercased()
    return missingValues.contains(content) || missingPatients.contains(content) ? nil : withoutZeros(content)
  }

  /// Removes `.0` after a whole number at the end of a text, and the zeros before it. Digits after a point stay, since
  /// `2.1`, `2.10` and `2.01` may be different versions or codes.
  private static func withoutZeros(_ text: String) -> String {
    var rest = text[...]
    if let point = text.lastIndex(of: "."), text[point...].dropFirst().allSatisfy({ $0 == "0" }),
      text[..<point].last?.isNumber == true
    {
      rest = text[..<point]
    }
    let start = rest.lastIndex { !$0.isNumber }.map(rest.index(after:)) ?? rest.startIndex
    guard let last = rest[start...].last, rest[..<start].last.map(".,".contains) != true else { return text }
    return "\(rest[..<start])\(rest[start...].dropLast().drop { $0 == "0" })\(last)"
  }
}

extension [ManifestEntry] {
  /// Gives each patient the first spelling of their name, and the images whose patient is a missing value none.
  /// - Returns: a sentence that says which names were taken for one patient; `nil` if each has a single spelling.
  package mutating func unitePatients() -> String? {
    var firstNames: [String: String] = [:]
    var respelled: [(name: String, first: String)] = []
    for index in indices {
      guard case .named(let name) = self[index].patient else { continue }
      guard let spelling = Spelling.ofPatient(name) else {
        self[index].patient = .unknown(file: self[index].name)
        continue
      }
      let first = firstNames[spelling] ?? name
      firstNames[spelling] = first
      self[index].patient = .named(first)
      if first != name { respelled.append((name, first)) }
    }
    guard let example = respelled.first else { return nil }
    let count = Set(respelled.map(\.first)).count
    return """
      Names such as \(quoted(example.first)) and \(quoted(example.name)) are taken for one patient, in \
      \(count.counted("case")). If they are different people, give them names that differ in more than case or zeros.
      """
  }
}
