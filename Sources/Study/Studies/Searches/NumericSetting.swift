import Documents
import Files
import Mitigations

/// A numeric hyperparameter, which a study file may give as a range to sample from.
package struct NumericSetting: Sendable {
  /// The path of the field, such as `lr_schedule.warmup_ratio`.
  package let name: String

  let isInteger: Bool

  /// Reads `low` or `high` of a range.
  let parseBound: @Sendable (DocumentField) throws -> Double

  /// Returns an error message if the value is outside the limits; otherwise `nil`.
  let rangeError: @Sendable (TrainingSettings) -> String?

  /// Stores a sampled value. If `isInteger`, the value is a whole number.
  let apply: @Sendable (inout TrainingSettings, Double) -> Void
}

extension NumericSetting {
  /// All numeric settings of an arm, including the numeric fields of its first mitigation.
  package static let all = ArmSetting.all.flatMap(\.numericSettings) + MitigationSettings.numericSettings(at: 0)

  init(_ name: String, _ property: ArmSetting.WritableProperty<Double>, in limits: ClosedRange<Double>) {
    self.init(
      name: name, isInteger: false, parseBound: { try $0.number(in: limits) },
      rangeError: { limits.error(for: $0[keyPath: property], of: name) },
      apply: { $0[keyPath: property] = $1 })
  }

  init(_ name: String, _ property: ArmSetting.WritableProperty<Int>, in limits: ClosedRange<Int>) {
    self.init(
      name: name, isInteger: true, parseBound: { Double(try $0.integer(in: limits)) },
      rangeError: { limits.error(for: $0[keyPath: property], of: name) },
      apply: { $0[keyPath: property] = Int($1) })
  }

  /// Looks up the numeric setting at a `SettingPath`; `nil` if there is none. For a path such as `mitigation2.weight`,
  /// `apply` and `rangeError` must only be called with an arm that has that many mitigations.
  init?(named name: String) {
    let path = SettingPath(name)
    let candidates = path.index == 0 ? Self.all : MitigationSettings.numericSettings(at: path.index)
    guard let setting = candidates.first(where: { $0.name == path.withoutIndex }) else { return nil }
    self = setting
  }
}
