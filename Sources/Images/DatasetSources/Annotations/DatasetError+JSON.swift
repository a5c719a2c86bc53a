import Foundation

extension DatasetError {
  /// Describes a JSON file that cannot be decoded, with the path of the field.
  init(_ location: String, decoding error: any Error, in data: Data) {
    let codingPath: [any CodingKey]
    let problem: String
    switch error {
    case DecodingError.keyNotFound(let key, let context):
      codingPath = context.codingPath
      problem = "missing field `\(key.stringValue)`"
    case DecodingError.typeMismatch(let type, let context), DecodingError.valueNotFound(let type, let context):
      codingPath = context.codingPath
      problem = Self.mismatch(expecting: type, context)
    case DecodingError.dataCorrupted(let context):
      codingPath = context.codingPath
      problem = Self.syntaxProblem(in: data) ?? context.debugDescription
    default:
      self.init(location, reading: error)
      return
    }
    let steps = codingPath.map { key in key.intValue.map { "[\($0)]" } ?? ".\(key.stringValue)" }
    let path = steps.joined().trimmingPrefix(".")
    self.init(path.isEmpty ? location : "\(location): \(path)", problem)
  }

  private static func mismatch(expecting type: Any.Type, _ context: DecodingError.Context) -> String {
    let isNumber = type == Double.self || type == Int.self
    let expected = type == String.self ? "text" : isNumber ? "a number" : "another type"
    // The description ends, for example, with `found a string instead.` or `found null value instead`.
    let match = context.debugDescription.firstMatch(of: /found (?<kind>.+?)(?: value)? instead/)
    return "expected \(expected)" + (match.map { ", found \($0.kind)" } ?? "")
  }

  /// Returns a message with the position of a syntax error, which `JSONDecoder` omits; `nil` for valid JSON.
  private static func syntaxProblem(in data: Data) -> String? {
    do {
      _ = try JSONSerialization.jsonObject(with: data)
      return nil
    } catch {
      let details = (error as NSError).userInfo[NSDebugDescriptionErrorKey] as? String
      return "the JSON is invalid" + (details.map { ": \($0)" } ?? "")
    }
  }
}
