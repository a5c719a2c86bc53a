import Foundation

/// A setting or dataset that determines a trained model, and is therefore hashed into `Trial.identity`.
struct TrainingInput {
  /// The field of the study file that the value comes from.
  let field: String

  let value: any Encodable

  /// Returns the path and the displayed text of each nested field, for messages; empty if the value cannot be shown.
  var displayValues: () -> [(field: String, text: String)] = { [] }

  private static let maxTextLength = 24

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

  /// Returns a change for each nested field that differs from `old`. If no nested field differs visibly, returns a
  /// single change for the whole field.
  func changes(since old: TrainingInput) -> [SettingChange] {
    let oldValues = old.displayValues()
    let changes = displayValues().compactMap { field, text -> SettingChange? in
      guard let oldText = oldValues.first(where: { $0.field == field })?.text, oldText != text else { return nil }
      let isShort = max(oldText.count, text.count) <= Self.maxTextLength
      return SettingChange(field, isShort ? .values(old: oldText, new: text) : .unknown)
    }
    return changes.isEmpty ? [SettingChange(field)] : changes
  }
}
