/// A number in a study file that may be a range instead. The learning rate has a `LearningRateSampler`.
package struct NumericSetting: Sendable {
  /// All such numbers. The position in this list decides which dimension of the Sobol sequence a number has.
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
    // A worker may send any number. One that is no integer becomes -1, which `Trial.rejectionReason` finds.
    self.apply = { apply(&$0, Int(exactly: $1) ?? -1) }
  }

  init?(named name: String) {
    guard let setting = Self.all.first(where: { $0.name == name }) else { return nil }
    self = setting
  }
}

extension Arm {
  /// Returns the ranges of a field and of the fields within it.
  /// - Parameter field: a path such as `lr_schedule` or `mitigation.weight`.
  package func ranges(within field: String) -> [SettingRange] {
    ranges.filter { $0.setting == field || $0.setting.hasPrefix(field + ".") }
  }
}
