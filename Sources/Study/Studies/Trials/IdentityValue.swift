import Files

/// A value that is hashed into `Trial.identity`, in a form that depends on no Swift name.
protocol IdentityValue {
  /// A text that differs between different values; empty for an empty list or record.
  var identityText: String { get }
}

/// Named values. Those that are `nil` or empty are left out, so that a new name changes no text until it is used.
struct IdentityRecord: IdentityValue, ExpressibleByDictionaryLiteral {
  let identityText: String

  init(dictionaryLiteral fields: (String, (any IdentityValue)?)...) {
    identityText = fields.sorted { $0.0 < $1.0 }.compactMap { name, value in
      guard let text = value?.identityText, !text.isEmpty else { return nil }
      return "\(name)(\(text))"
    }.joined()
  }

  /// The SHA-256 of the text, in hexadecimal digits.
  var digest: String { sha256(identityText.utf8) }
}

extension IdentityValue where Self: Equatable {
  /// Returns this value, or `nil` if it is the frozen default.
  func unless(_ frozenDefault: Self) -> Self? { self == frozenDefault ? nil : self }
}

extension String: IdentityValue {
  var identityText: String { "\(utf8.count):\(self)" }
}

extension Int: IdentityValue {
  var identityText: String { description }
}

extension Bool: IdentityValue {
  var identityText: String { description }
}

extension Double: IdentityValue {
  var identityText: String { String(bitPattern, radix: 16) }
}

extension Array: IdentityValue where Element: IdentityValue {
  var identityText: String { map { "(\($0.identityText))" }.joined() }
}
