import Mitigations

/// A number in a study file that may be a range instead.
package struct NumericSetting: Sendable {
  package static let all = ArmSetting.all.flatMap(\.numbers)

  /// The path of the field, such as `lr_schedule.warmup_ratio`.
  package let name: String

  let limits: ClosedRange<Double>
  let isInteger: Bool

  /// Sets the number in an arm.
  let apply: @Sendable (inout Arm, Double) -> Void

  init(_ name: String, in limits: ClosedRange<Double>, apply: @escaping @Sendable (inout Arm, Double) -> Void) {
    self.name = name
    self.limits = limits
    isInteger = false
    self.apply = apply
  }

  init(_ name: String, integersIn limits: ClosedRange<Int>, apply: @escaping @Sendable (inout Arm, Int) -> Void) {
    self.name = name
    self.limits = Double(limits.lowerBound)...Double(limits.upperBound)
    isInteger = true
    self.apply = { apply(&$0, Int($1)) }
  }

  /// Creates the number with a `SettingPath`; `nil` if there is none.
  init?(named name: String) {
    let path = SettingPath(name)
    let candidates = path.index == 0 ? Self.all : MitigationSettings.numbers(at: path.index)
    guard let setting = candidates.first(where: { $0.name == path.withoutNumber }) else { return nil }
    self = setting
  }
}
