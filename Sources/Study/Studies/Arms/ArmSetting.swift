import Documents

/// A setting of arms: a field of the study file, and the property of `Arm` that holds its value.
///
/// All code that loops over the settings uses `ArmSetting.all`: the parser of study files, the manual, grid searches,
/// the validation of trials, the columns of tables, and the report.
package struct ArmSetting: Sendable {
  typealias Property<Value> = KeyPath<Arm, Value> & Sendable
  typealias WritableProperty<Value> = WritableKeyPath<Arm, Value> & Sendable
  typealias PropertyValue = Equatable & Sendable

  package let definition: FieldDefinition
  package let property: any PartialKeyPath<Arm> & Sendable

  /// The name in reports, such as `weight decay`.
  package let title: String

  /// Whether the setting applies only to SGD and Adam, and not to linear probes, which are fitted by L-BFGS.
  let requiresGradientDescent: Bool

  /// The table columns that show the setting: a single column, or one per nested field, such as `augmentation.shift`.
  package let columns: [SettingColumn]

  /// The numeric hyperparameters within this setting that trials may sample from a range.
  let numericSettings: [NumericSetting]

  /// Throws if a field of a study file does not hold a valid value for this setting.
  let check: @Sendable (DocumentField) throws -> Void

  /// The parser that stores the field's value in an arm. It is `nil` for settings that depend on other fields or on
  /// files, which `ArmReader` and `ArmModel` read instead.
  private(set) var reader: Setting<Arm>?

  /// Returns whether the setting has an effect on a given network architecture.
  var appliesToModel: @Sendable (ModelKind) -> Bool = { _ in true }

  fileprivate let areEqual: @Sendable (Arm, Arm) -> Bool

  /// The name of the field, such as `weight_decay`.
  package var name: String { definition.name }

  /// Creates a setting that only validates its field. `ArmReader` or `ArmModel` reads the value, which depends on other
  /// fields or on files.
  init(
    _ name: String, _ property: Property<some PropertyValue>, title: String? = nil,
    requiresGradientDescent: Bool = false, _ documentation: String, columns: [SettingColumn],
    numericSettings: [NumericSetting] = [],
    checkedBy check: @escaping @Sendable (DocumentField) throws -> Void
  ) {
    definition = FieldDefinition(name, documentation)
    self.property = property
    self.title = title ?? name.replacing("_", with: " ")
    self.requiresGradientDescent = requiresGradientDescent
    self.columns = columns
    self.numericSettings = numericSettings
    self.check = check
    areEqual = { $0[keyPath: property] == $1[keyPath: property] }
  }

  /// Creates a setting whose value is read from its field alone.
  init<Parsed: PropertyValue>(
    _ name: String, _ property: WritableProperty<Parsed>, title: String? = nil, requiresGradientDescent: Bool = false,
    _ documentation: String, columns: [SettingColumn], numericSettings: [NumericSetting] = [],
    parsedBy parse: @escaping @Sendable (DocumentField) throws -> Parsed
  ) {
    self.init(
      name, property, title: title, requiresGradientDescent: requiresGradientDescent, documentation, columns: columns,
      numericSettings: numericSettings, checkedBy: { _ = try parse($0) })
    reader = Setting(name, documentation) { $0[keyPath: property] = try parse($1) }
  }

  /// Returns a real-valued hyperparameter of gradient descent.
  static func hyperparameter(
    _ name: String, _ property: WritableProperty<Double>, in limits: ClosedRange<Double>, title: String? = nil,
    _ documentation: String
  ) -> ArmSetting {
    ArmSetting(
      name, property, title: title, requiresGradientDescent: true, documentation,
      columns: [.number(name) { $0[keyPath: property] }], numericSettings: [NumericSetting(name, property, in: limits)],
      parsedBy: { try $0.number(in: limits) })
  }

  /// Returns an integer hyperparameter of gradient descent.
  static func hyperparameter(
    _ name: String, _ property: WritableProperty<Int>, in limits: ClosedRange<Int>, _ documentation: String
  ) -> ArmSetting {
    ArmSetting(
      name, property, requiresGradientDescent: true, documentation,
      columns: [.number(name) { Double($0[keyPath: property]) }],
      numericSettings: [NumericSetting(name, property, in: limits)], parsedBy: { try $0.integer(in: limits) })
  }

  /// Returns a setting whose value is a case of an enumeration.
  static func choice<Choice: PropertyValue & RawRepresentable<String> & CaseIterable>(
    _ name: String, _ property: WritableProperty<Choice>, title: String? = nil, requiresGradientDescent: Bool = false,
    _ documentation: String
  ) -> ArmSetting {
    ArmSetting(
      name, property, title: title, requiresGradientDescent: requiresGradientDescent, documentation,
      columns: [.text(name) { $0[keyPath: property].rawValue }], parsedBy: { try $0.choice(Choice.self) })
  }
}

extension Arm {
  /// Returns whether a setting has an effect on this arm.
  package func uses(_ setting: ArmSetting) -> Bool {
    !(setting.requiresGradientDescent && isLinearProbe) && setting.appliesToModel(model)
      && (setting.property != \Arm.gracePeriod || pruner != .none)
  }

  /// Returns whether both arms have the same value and sampling distributions for a setting. Also returns `true` if the
  /// setting has no effect on one of the arms.
  package func hasSame(_ setting: ArmSetting, as other: Arm) -> Bool {
    guard uses(setting), other.uses(setting) else { return true }
    // `weights.assumptions` is ignored in the comparison, since it only records which fields the study file omits.
    var other = other
    other.weights?.assumptions = weights?.assumptions ?? []
    return setting.areEqual(self, other) && dimensions(within: setting.name) == other.dimensions(within: setting.name)
  }
}
