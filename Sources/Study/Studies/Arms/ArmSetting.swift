import Documents
import Files

/// A setting of arms: a field of the study file, and the property of `Arm` that holds its value.
///
/// Everything that handles settings one by one takes them from `ArmSetting.all`: the reader of study files, the manual,
/// sweeps, the validation and the identity of trials, the columns of tables, and the report.
package struct ArmSetting: Sendable {
  typealias Property<Value> = KeyPath<Arm, Value> & Sendable
  typealias WritableProperty<Value> = WritableKeyPath<Arm, Value> & Sendable
  typealias Stored = Encodable & Equatable & Sendable

  package let definition: FieldDefinition
  package let property: any PartialKeyPath<Arm> & Sendable

  /// The name in reports, such as `weight decay`.
  package private(set) var title: String

  /// Whether the setting has an effect only on models that are trained by gradient descent; see `Arm.isLinearProbe`.
  package private(set) var requiresSteps = false

  /// The columns that show the value: one, or one for each of its parts.
  package let columns: [SettingColumn]

  /// The numbers in the field that may be sampled from a range.
  let numbers: [NumericSetting]

  /// Throws if a field is not a value of this setting.
  let check: @Sendable (DocumentField) throws -> Void

  /// Sets the property to the value of a field.
  private(set) var read: @Sendable (inout Arm, DocumentField) throws -> Void = { _, _ in }

  /// Returns an error message if a value that did not come from a study file is out of range; otherwise `nil`.
  private(set) var rangeError: @Sendable (Arm) -> String? = { _ in nil }

  /// Returns the part of the value that determines the trained model.
  private(set) var identity: @Sendable (Arm) -> any Stored

  /// Returns whether two arms have the same value.
  fileprivate let areEqual: @Sendable (Arm, Arm) -> Bool

  /// The name of the field, such as `weight_decay`.
  package var name: String { definition.name }

  /// Creates a setting whose value depends on other fields or on files, so that `Arm.init` resolves it.
  /// - Parameter text: the description in the manual.
  init(
    _ name: String, _ property: Property<some Stored>, _ text: String, columns: [SettingColumn],
    numbers: [NumericSetting] = [], checkedBy check: @escaping @Sendable (DocumentField) throws -> Any?
  ) {
    definition = FieldDefinition(name, text)
    self.property = property
    title = name.replacing("_", with: " ")
    self.columns = columns
    self.numbers = numbers
    self.check = { _ = try check($0) }
    identity = { $0[keyPath: property] }
    areEqual = { $0[keyPath: property] == $1[keyPath: property] }
  }

  /// Creates a setting whose value is read from its field alone.
  init<Parsed: Stored>(
    _ name: String, _ property: WritableProperty<Parsed>, _ text: String, columns: [SettingColumn],
    numbers: [NumericSetting] = [], parsedBy parse: @escaping @Sendable (DocumentField) throws -> Parsed
  ) {
    self.init(name, property, text, columns: columns, numbers: numbers, checkedBy: { try parse($0) })
    read = { $0[keyPath: property] = try parse($1) }
  }
}

// MARK: Common kinds of settings

extension ArmSetting {
  static func number(
    _ name: String, _ property: WritableProperty<Double>, in limits: ClosedRange<Double>, _ text: String
  ) -> ArmSetting {
    var setting = ArmSetting(
      name, property, text, columns: [.number(name) { $0[keyPath: property] }],
      numbers: [NumericSetting(name, in: limits) { $0[keyPath: property] = $1 }],
      parsedBy: { try $0.number(in: limits) })
    setting.rangeError = { limits.error(for: $0[keyPath: property], of: name) }
    return setting
  }

  static func integer(
    _ name: String, _ property: WritableProperty<Int>, in limits: ClosedRange<Int>, _ text: String
  ) -> ArmSetting {
    var setting = ArmSetting(
      name, property, text, columns: [.number(name) { Double($0[keyPath: property]) }],
      numbers: [NumericSetting(name, integersIn: limits) { $0[keyPath: property] = $1 }],
      parsedBy: { try $0.integer(in: limits) })
    setting.rangeError = { limits.error(for: $0[keyPath: property], of: name) }
    return setting
  }

  static func choice<Choice: Stored & RawRepresentable<String> & CaseIterable>(
    _ name: String, _ property: WritableProperty<Choice>, _ text: String
  ) -> ArmSetting {
    ArmSetting(
      name, property, text, columns: [.text(name) { $0[keyPath: property].rawValue }],
      parsedBy: { try $0.choice(Choice.self) })
  }

  static func flag(_ name: String, _ property: WritableProperty<Bool>, _ text: String) -> ArmSetting {
    ArmSetting(name, property, text, columns: [.text(name) { "\($0[keyPath: property])" }], parsedBy: { try $0.bool() })
  }

  /// Returns the setting with another name in reports than that of its field.
  func titled(_ title: String) -> ArmSetting {
    var setting = self
    setting.title = title
    return setting
  }

  /// Returns the setting, marked as having no effect on linear probes.
  func requiringSteps() -> ArmSetting {
    var setting = self
    setting.requiresSteps = true
    return setting
  }

  /// Returns the setting with only a part of its value in the identity of trials.
  func identified(by identity: @escaping @Sendable (Arm) -> any Stored) -> ArmSetting {
    var setting = self
    setting.identity = identity
    return setting
  }
}

// MARK: Comparing arms

extension Arm {
  /// Returns whether a setting has an effect on this arm.
  package func uses(_ setting: ArmSetting) -> Bool {
    !(setting.requiresSteps && isLinearProbe)
  }

  /// Returns whether both arms have the same value and distributions of a setting, or whether one does not use it.
  package func hasSame(_ setting: ArmSetting, as other: Arm) -> Bool {
    guard uses(setting), other.uses(setting) else { return true }
    return setting.areEqual(self, other) && dimensions(within: setting.name) == other.dimensions(within: setting.name)
  }
}
