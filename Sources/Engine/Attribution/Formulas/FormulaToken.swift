/// A name, number or symbol in the text of a formula.
struct FormulaToken {
  enum Kind: Equatable {
    case name
    case number(Float)

    /// An operator, a parenthesis or a comma.
    case symbol

    /// The end of the text.
    case end
  }

  let kind: Kind
  let text: String

  /// The position of the first character, from 1.
  let column: Int

  /// The token in an error message.
  var quoted: String { kind == .end ? "the end" : "`\(text)`" }
}

extension [FormulaToken] {
  /// The text with one space around each of `+ - * /` between two operands and after each comma, and no others.
  var normalizedText: String {
    var text = ""
    var followsOperand = false
    for token in self {
      switch token.text {
      case "+", "-", "*", "/": text += followsOperand ? " \(token.text) " : token.text
      case ",": text += ", "
      default: text += token.text
      }
      followsOperand = token.kind != .symbol || token.text == ")"
    }
    return text
  }
}
