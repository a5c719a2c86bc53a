/// A number that is stored only if it is not 0, so that studies without it keep their stored form.
@propertyWrapper package struct OmittedIfZero: Codable, Sendable, Equatable {
  package var wrappedValue: Double

  package init(wrappedValue: Double) { self.wrappedValue = wrappedValue }
}

extension KeyedDecodingContainer {
  func decode(_: OmittedIfZero.Type, forKey key: Key) throws -> OmittedIfZero {
    OmittedIfZero(wrappedValue: try decodeIfPresent(Double.self, forKey: key) ?? 0)
  }
}

extension KeyedEncodingContainer {
  mutating func encode(_ number: OmittedIfZero, forKey key: Key) throws {
    if number.wrappedValue != 0 { try encode(number.wrappedValue, forKey: key) }
  }
}
