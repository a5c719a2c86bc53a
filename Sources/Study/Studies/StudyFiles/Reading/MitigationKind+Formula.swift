import Attribution
import Documents
import Mitigations

extension MitigationKind {
  /// Reads the field `formula`, a user-defined loss, among the fields of a mitigation; `nil` if there is none.
  static func formula(in mitigation: DocumentField) throws -> MitigationKind? {
    let entries = try mitigation.entries(expected: "fields")
    guard let field = entries.first(where: { $0.name.node.text == "formula" })?.value else { return nil }
    if let type = entries.first(where: { $0.name.node.text == "type" })?.value {
      throw type.error("cannot be combined with `formula`; remove one of them")
    }
    guard case .text(let text, let isPlain) = field.node.content else {
      throw field.error(expected: "a formula in quotes, such as \"mean(relu(map) * outside)\"")
    }
    do throws(FormulaError) {
      let formula = try Formula(text)
      try formula.checkOnExamples()
      return MitigationKind(formula: formula)
    } catch {
      // Inside `{...}`, YAML ends an unquoted value at its first comma, which may have truncated the formula.
      let isCutOff = isPlain && error.column > text.unicodeScalars.count && entries.count > 1
      throw field.error("\(error)" + (isCutOff ? "; put the formula in quotes" : error.nameSuggestion))
    }
  }
}

extension FormulaError {
  /// The advice for an unknown name, which begins with a semicolon; empty for other errors.
  fileprivate var nameSuggestion: String {
    guard let unknownName else { return "" }
    let suggestion = SpellingSuggestion.text(for: unknownName, among: Formula.names)
    return suggestion.isEmpty ? "; known are \(Formula.names.joined(separator: ", "))" : suggestion
  }
}
