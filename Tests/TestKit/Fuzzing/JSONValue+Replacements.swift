import Foundation

extension JSONValue {
  /// The values that replace this one. `nil` removes it.
  struct Replacements {
    /// Those that find the most, and are always tried.
    var extreme: [JSONValue?]

    var others: [JSONValue?]
  }

  private static let extremeIntegers = ["\(Int.min)", "\(Int.max)"]
  private static let integers = ["-1", "0", "1", "1000", "2147483648"]
  private static let extremeFloats = ["-1.7e308", "3e38"]
  private static let floats = ["5e-324", "1e-30", "0.5", "1.7e308", "-3e38"]

  private static var wrongTypes: [JSONValue?] {
    let nested = String(repeating: "[", count: 600) + String(repeating: "]", count: 600)
    return [nil, .literal("null"), .literal("true"), .literal("7"), .text("x"), .object([:]), .literal(nested)]
  }

  /// The values for an optional field that a document lacks, and whose type is therefore unknown.
  static var insertions: Replacements {
    Replacements(
      extreme: extremeIntegers.map { .literal($0) },
      others: (integers + extremeFloats).map { .literal($0) } + [.text(""), .list([])] + wrongTypes.dropFirst(2))
  }

  var replacements: Replacements {
    let own = ownReplacements
    return Replacements(extreme: own.extreme, others: own.others + Self.wrongTypes)
  }

  private var ownReplacements: Replacements {
    switch self {
    case .literal("true"): Replacements(extreme: [.literal("false")], others: [])
    case .literal("false"): Replacements(extreme: [.literal("true")], others: [])
    case .literal("null"): Self.insertions
    case .literal(let number): Self.numbers(replacing: number, as: JSONValue.literal)
    // The JSON of protocol buffers has 64-bit integers as texts.
    case .text(let text) where Int(text) != nil: Self.numbers(replacing: text, as: JSONValue.text)
    case .text(let text): Self.texts(replacing: text)
    case .list(let elements): Self.lists(replacing: elements)
    case .object, .embedded: Replacements(extreme: [nil], others: [.list([])])
    }
  }

  private static func numbers(replacing number: String, as value: (String) -> JSONValue) -> Replacements {
    guard let integer = Int(number) else {
      return Replacements(extreme: extremeFloats.map { value($0) }, others: (floats + integers).map { value($0) })
    }
    // A floating-point number without a fraction looks like an integer.
    let others = integers + ["\(integer &- 1)", "\(integer &+ 1)"] + extremeFloats + floats
    return Replacements(extreme: extremeIntegers.map { value($0) }, others: others.map { value($0) })
  }

  private static func texts(replacing text: String) -> Replacements {
    let texts = [String(repeating: "a", count: 300), "../x", "*", "{a,x)|(.*}", "\u{0}\u{1B}[2J\n", "e\u{301}\u{202E}"]
    var replacements = Replacements(extreme: [.text("")], others: texts.map { .text($0) })
    guard text.utf8.count >= 8, let bytes = Data(base64Encoded: text) else { return replacements }

    func filled(with byte: UInt8) -> JSONValue {
      .text(Data(repeating: byte, count: bytes.count).base64EncodedString())
    }

    // As Float32, these bytes are NaN, 3.4e38 and 0.
    replacements.extreme += [filled(with: 0xFF), filled(with: 0x7F)]
    replacements.others += [filled(with: 0), .text(bytes.dropLast().base64EncodedString())]
    return replacements
  }

  private static func lists(replacing elements: [JSONValue]) -> Replacements {
    guard let last = elements.last else {
      return Replacements(extreme: [.list([.literal("\(Int.max)")])], others: [.list([.text("")])])
    }
    return Replacements(
      extreme: [.list([]), .list(elements + [last])],
      others: [
        .list(Array(elements.dropLast())), .list(elements.reversed()),
        .list(elements + Array(repeating: last, count: 20)),
      ])
  }
}
