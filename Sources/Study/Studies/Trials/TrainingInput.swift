import Foundation

/// A setting or dataset that determines a trained model, and is therefore hashed into `Trial.identity`.
struct TrainingInput {
  /// The field of the study file that the value comes from.
  let field: String

  let value: any Encodable

  /// The value as JSON with sorted keys, so that equal values give equal strings.
  var json: String {
    let encoder = JSONEncoder()
    encoder.outputFormatting = .sortedKeys
    encoder.nonConformingFloatEncodingStrategy = .convertToString(
      positiveInfinity: "inf", negativeInfinity: "-inf", nan: "nan")
    do {
      return String(decoding: try encoder.encode(value), as: UTF8.self)
    } catch {
      preconditionFailure("all settings must be encodable, but `\(field)` is not: \(error)")
    }
  }
}
