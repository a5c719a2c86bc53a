import Files
import Foundation

/// A value that is published as a JSON object, with snake-case names and sorted keys. Infinity and NaN are encoded as
/// strings.
package protocol JSONEncodable: Encodable {}

/// A `JSONEncodable` value that can be read again.
package typealias JSONRepresentable = JSONEncodable & Decodable

extension Array: JSONEncodable where Element: JSONEncodable {}

extension JSONEncodable {
  package func json(isPretty: Bool = false) throws -> Data {
    let encoder: JSONEncoder = isPretty ? .pretty : .stable
    encoder.keyEncodingStrategy = .convertToSnakeCase
    encoder.nonConformingFloatEncodingStrategy = .convertToString(
      positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
    return try encoder.encode(self)
  }
}

extension JSONEncodable where Self: Decodable {
  /// Throws `DecodingError`, for example for the output of another version.
  package init(json: Data) throws {
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    decoder.nonConformingFloatDecodingStrategy = .convertFromString(
      positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
    self = try decoder.decode(Self.self, from: json)
  }
}
