import Documents
import Foundation

/// The rules by which different texts in a table or in paths stand for one value or one patient.
package enum Spelling {
  /// The words for a missing value in a column, in lower case. A label can be `unknown`, and so has fewer of them.
  private static let missingValues = DatasetSettings.missingValues.union([
    "?", "missing", "n.a.", "not available", "undefined", "unk", "unknown",
  ])

  /// Further words for a missing patient. In other columns, `none` and `-` are values like `no`.
  private static let missingPatients: Set = ["-", "--", "anonymized", "anonymous", "none"]

  /// Returns a text that is equal for the spellings of one value, such as `Yes`, `yes` and `Y`, or `1` and `1.0`; `nil`
  /// if the value is missing.
  package static func ofValue(_ text: String) -> String? {
    let content = trimmed(text).lowercased()
    guard !missingValues.contains(content) else { return nil }
    // Longer numbers are identifiers, whose digits would be lost.
    if content.utf8.count <= 15, !content.contains("e"), let number = decimalNumber(content) { return "\(number)" }
    return ["y": "yes", "n": "no"][content] ?? content.filter { $0 != " " && $0 != "_" }
  }

  /// Returns a text that is equal for the spellings of a patient's name; `nil` if the name is missing.
  ///
  /// Case does not count. Neither do leading zeros and `.0` in a whole number that is the name or ends it, as in `007`,
  /// `7.0` and `P07`. Names with several numbers, such as `1.01` and `1.1`, stay apart.
  package static func ofPatient(_ name: String) -> String? {
    let content = trimmed(name).lowercased()
    guard !missingValues.contains(content), !missingPatients.contains(content) else { return nil }
    let prefix = content.prefix { !$0.isNumber }
    let digits = content[prefix.endIndex...].prefix(while: \.isNumber)
    let rest = content[digits.endIndex...]
    let isWhole = rest.isEmpty || (rest.first == "." && rest.dropFirst().allSatisfy { $0 == "0" })
    guard let last = digits.last, isWhole else { return content }
    return "\(prefix)\(digits.dropLast().drop { $0 == "0" })\(last)"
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
