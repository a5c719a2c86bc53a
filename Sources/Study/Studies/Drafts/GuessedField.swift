import DatasetSources
import Documents

/// A field of a study file that is marked as a guess by its comment, which the user may remove.
package struct GuessedField {
  package let name: String

  /// The line of the field, without its indentation and its comment.
  package let line: String

  /// What the field defines: its name, and the columns or the placeholders of its value, such as `patient`.
  package let subjects: Set<String>

  /// Returns the marked fields in the text of a study file.
  package static func all(in text: String) -> [GuessedField] {
    text.split(separator: "\n").compactMap { line in
      guard let match = line.wholeMatch(of: /\s*([a-z_]+: .*?)\s+# (.*)/), match.2 == StudyDraft.guessComment else {
        return nil
      }
      return GuessedField(line: String(match.1))
    }
  }

  private init?(line: String) {
    guard let field = try? DocumentField(document: line, file: "", expected: "a field").node.fields?.first,
      let name = field.name.text
    else { return nil }
    let columns = ["columns", "mask_columns"].contains(name) ? field.value.fields ?? [] : []
    let patterns = (field.value.list ?? [field.value]).compactMap(\.text).compactMap { try? WildcardPattern($0) }
    self.name = name
    self.line = line
    subjects = Set([name] + columns.compactMap(\.name.text) + patterns.flatMap(\.fields))
  }
}
