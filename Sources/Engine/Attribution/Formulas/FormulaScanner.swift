/// Splits the text of a formula into tokens.
struct FormulaScanner {
  /// The limit of tokens. It bounds the parser's recursion, and the time and memory of a training step.
  static let maxTokenCount = 150

  /// The limit of characters in a name or number.
  private static let maxTokenLength = 30

  private let characters: [Unicode.Scalar]

  /// The index of the next character.
  private var position = 0

  /// Returns the tokens of a text, of which the last one is its end.
  static func tokens(of text: String) throws(FormulaError) -> [FormulaToken] {
    var scanner = FormulaScanner(characters: Array(text.unicodeScalars))
    var tokens: [FormulaToken] = []
    while true {
      let token = try scanner.nextToken()
      tokens.append(token)
      if token.kind == .end { return tokens }
      guard tokens.count <= maxTokenCount else {
        throw FormulaError(
          column: token.column, "too long; the limit is \(maxTokenCount) names, numbers, operators and parentheses")
      }
    }
  }

  private mutating func nextToken() throws(FormulaError) -> FormulaToken {
    skip { $0.properties.isWhitespace }
    let start = position
    guard start < characters.count else { return FormulaToken(kind: .end, text: "", column: start + 1) }
    let first = characters[start]
    if skipOne(of: "+-*/^(),") { return FormulaToken(kind: .symbol, text: String(first), column: start + 1) }
    if first.isLetter {
      skip { $0.isLetter || $0.isDigit }
      return FormulaToken(kind: .name, text: try text(from: start), column: start + 1)
    }
    if first.isDigit || first == "." { return try number() }
    throw FormulaError(
      column: start + 1,
      "unexpected character `\(first.escaped(asASCII: true))`; use names, numbers, parentheses, commas and + - * / ^")
  }

  private mutating func number() throws(FormulaError) -> FormulaToken {
    let start = position
    skip { $0.isDigit || $0 == "." }
    if skipOne(of: "eE") {
      skipOne(of: "+-")
      skip { $0.isDigit }
    }
    let text = try text(from: start)
    guard let value = Float(text), value.isFinite else {
      throw FormulaError(column: start + 1, "expected a number up to 3e38, such as 0.5 or 1e-6, found `\(text)`")
    }
    return FormulaToken(kind: .number(value), text: text, column: start + 1)
  }

  /// Returns the characters from `start` to the current position.
  private func text(from start: Int) throws(FormulaError) -> String {
    guard position - start <= Self.maxTokenLength else {
      throw FormulaError(column: start + 1, "too long; names and numbers have up to \(Self.maxTokenLength) characters")
    }
    return String(String.UnicodeScalarView(characters[start..<position]))
  }

  private mutating func skip(while condition: (Unicode.Scalar) -> Bool) {
    while position < characters.count, condition(characters[position]) {
      position += 1
    }
  }

  /// Skips the next character if it is one of the given ones, and returns whether it was.
  @discardableResult private mutating func skipOne(of candidates: String) -> Bool {
    guard position < characters.count, candidates.unicodeScalars.contains(characters[position]) else { return false }
    position += 1
    return true
  }
}

extension Unicode.Scalar {
  fileprivate var isLetter: Bool { (isASCII && properties.isAlphabetic) || self == "_" }

  fileprivate var isDigit: Bool { self >= "0" && self <= "9" }
}
