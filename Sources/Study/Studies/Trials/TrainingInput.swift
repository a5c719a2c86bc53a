import Foundation

/// A setting or dataset that determines a trained model, and is therefore hashed into `Trial.identity`.
struct TrainingInput {
  /// The field of the study file that the value comes from.
  let field: String

  let value: any Encodable

  /// Returns the nested values as they are shown in messages; empty if they cannot be shown.
  var displayValues: () -> [(field: String, text: String)] = { [] }

  private static let maxTextLength = 24

  /// The value in a form that is equal for equal values.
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

  /// Returns the nested fields that differ from those of an earlier value, or else the name of the whole field.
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
