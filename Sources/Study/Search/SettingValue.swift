/// The value of a setting in a trial.
package enum SettingValue: Sendable, Hashable, CustomStringConvertible {
  case number(Double)

  /// A non-numeric value, as it is written in the study file.
  case text(String)

  package var description: String {
    switch self {
    case .number(let number): Int(exactly: number).map(String.init) ?? "\(number)"
    case .text(let text): text
    }
  }

  /// The number; `nil` for a text.
  package var number: Double? {
    if case .number(let number) = self { number } else { nil }
  }
}

/// The hyperparameter values of a trial, keyed by the paths of their settings, such as `mitigation.weight`.
package typealias SettingValues = [String: SettingValue]

/// A value is a number or a string in JSON.
extension SettingValue: Codable {
  package init(from decoder: any Decoder) throws {
    self = try (try? Double(from: decoder)).map(Self.number) ?? .text(String(from: decoder))
  }

  package func encode(to encoder: any Encoder) throws {
    switch self {
    case .number(let number): try number.encode(to: encoder)
    case .text(let text): try text.encode(to: encoder)
    }
  }
}
