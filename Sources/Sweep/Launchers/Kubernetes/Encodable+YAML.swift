import Foundation

extension Encodable {
  /// The value as JSON, which is YAML in which no text can be mistaken for anything else.
  var asYAML: String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
    return String(decoding: (try? encoder.encode(self)) ?? Data(), as: UTF8.self)
  }
}
