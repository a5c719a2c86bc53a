/// A Boolean property that is encoded only if it is `true`.
///
/// Digests and identities are computed from encoded values. They stay the same if such a property is added to a type,
/// and files from before its addition can still be read.
@propertyWrapper
package struct OmittedIfFalse: Codable, Hashable, Sendable {
  package var wrappedValue: Bool

  package init(wrappedValue: Bool) {
    self.wrappedValue = wrappedValue
  }

  package init(from decoder: any Decoder) throws {
    wrappedValue = try Bool(from: decoder)
  }

  package func encode(to encoder: any Encoder) throws {
    try wrappedValue.encode(to: encoder)
  }
}

extension KeyedDecodingContainer {
  package func decode(_ type: OmittedIfFalse.Type, forKey key: Key) throws -> OmittedIfFalse {
    OmittedIfFalse(wrappedValue: try decodeIfPresent(Bool.self, forKey: key) ?? false)
  }
}

extension KeyedEncodingContainer {
  package mutating func encode(_ value: OmittedIfFalse, forKey key: Key) throws {
    if value.wrappedValue { try encode(true, forKey: key) }
  }
}
