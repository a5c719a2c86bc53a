/// Parses the tokens of a formula by recursive descent:
///
///     sum     = product { ("+" | "-") product }
///     product = signed { ("*" | "/") signed }
///     signed  = "-" signed | power
///     power   = operand [ "^" [ "-" ] number ]
///     operand = number | variable | function "(" sum { "," sum } ")" | "(" sum ")"
struct FormulaParser {
  private let tokens: [FormulaToken]

  /// The index of the next token. It never passes the last one, the end of the text.
  private var position = 0

  /// - Parameter tokens: the tokens from `FormulaScanner`.
  static func expression(of tokens: [FormulaToken]) throws(FormulaError) -> FormulaExpression {
    var parser = FormulaParser(tokens: tokens)
    let expression = try parser.sum()
    guard parser.next.kind == .end else { throw parser.unexpectedToken(expected: "an operator or the end") }
    return expression
  }

  private var next: FormulaToken { tokens[position] }

  private mutating func sum() throws(FormulaError) -> FormulaExpression {
    var result = try product()
    while let (function, column) = skipOperator(among: FormulaFunction.additive) {
      result = try FormulaExpression(function, [result, product()], column: column)
    }
    return result
  }

  private mutating func product() throws(FormulaError) -> FormulaExpression {
    var result = try signed()
    while let (function, column) = skipOperator(among: FormulaFunction.multiplicative) {
      if function.name == "*", next.text == "*" {
        throw FormulaError(column: column, "unknown operator `**`; write a power as `map^2`")
      }
      result = try FormulaExpression(function, [result, signed()], column: column)
    }
    return result
  }

  private mutating func signed() throws(FormulaError) -> FormulaExpression {
    guard let (function, column) = skipOperator(among: [.negation]) else { return try power() }
    return try FormulaExpression(function, [signed()], column: column)
  }

  private mutating func power() throws(FormulaError) -> FormulaExpression {
    let base = try operand()
    let column = next.column
    guard skip("^") else { return base }
    let sign: Float = skip("-") ? -1 : 1
    guard case .number(let exponent) = next.kind else { throw unexpectedToken(expected: "a number as the exponent") }
    position += 1
    guard next.text != "^" else { throw FormulaError(column: next.column, "a power of a power; add parentheses") }
    return try FormulaExpression(.power(sign * exponent), [base], column: column)
  }

  private mutating func operand() throws(FormulaError) -> FormulaExpression {
    let token = next
    switch token.kind {
    case .number(let value):
      position += 1
      return FormulaExpression(number: value, column: token.column)
    case .name:
      position += 1
      if let variable = FormulaExpression(variable: token.text, column: token.column) { return variable }
      return try call(of: token)
    case .symbol, .end:
      guard skip("(") else { throw unexpectedToken(expected: "a map, a number or a function") }
      let expression = try sum()
      try closeParenthesis(openedAt: token.column)
      return expression
    }
  }

  /// Parses the arguments that follow the name of a function.
  private mutating func call(of name: FormulaToken) throws(FormulaError) -> FormulaExpression {
    let overloads = FormulaFunction.named.filter { $0.name == name.text }
    guard !overloads.isEmpty else {
      throw FormulaError(column: name.column, "unknown name \(name.quoted)", unknownName: name.text)
    }
    let openingColumn = next.column
    guard skip("(") else { throw unexpectedToken(expected: "`(` after the function \(name.quoted)") }
    var arguments = [try sum()]
    while skip(",") {
      arguments.append(try sum())
    }
    try closeParenthesis(openedAt: openingColumn)
    guard let function = overloads.first(where: { $0.argumentCount == arguments.count }) else {
      let counts = overloads.map { "\($0.argumentCount)" }.joined(separator: " or ")
      let noun = counts == "1" ? "argument" : "arguments"
      throw FormulaError(column: name.column, "expected \(counts) \(noun) of \(name.quoted), found \(arguments.count)")
    }
    return try FormulaExpression(function, arguments, column: name.column)
  }

  private mutating func closeParenthesis(openedAt column: Int) throws(FormulaError) {
    guard skip(")") else { throw unexpectedToken(expected: "an operator, or `)` for the `(` in column \(column)") }
  }

  /// Skips the next token if it is the given symbol, and returns whether it was.
  private mutating func skip(_ symbol: String) -> Bool {
    guard next.text == symbol else { return false }
    position += 1
    return true
  }

  /// Skips the next token if it is one of the operators; otherwise returns `nil`.
  private mutating func skipOperator(among operators: [FormulaFunction]) -> (FormulaFunction, column: Int)? {
    let token = next
    guard let function = operators.first(where: { $0.name == token.text }) else { return nil }
    position += 1
    return (function, token.column)
  }

  private func unexpectedToken(expected: String) -> FormulaError {
    FormulaError(column: next.column, "expected \(expected), found \(next.quoted)")
  }
}
