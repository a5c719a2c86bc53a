import Documents

/// A setting of arms: a field of the study file, and the property that holds its value.
///
/// All code that loops over the settings uses `ArmSetting.all`: the parser of study files, the manual, grid searches,
/// the validation of trials, the columns of tables, and the report.
package struct ArmSetting: Sendable {
  typealias Property<Value> = KeyPath<TrainingSettings, Value> & Sendable
  typealias WritableProperty<Value> = WritableKeyPath<TrainingSettings, Value> & Sendable
  typealias PropertyValue = Equatable & Sendable

  package let definition: FieldDefinition

  /// `nil` for a setting of `ArmSearch`.
  package private(set) var property: (any PartialKeyPath<TrainingSettings> & Sendable)?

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

  /// The parser that stores the field's value. It is `nil` for settings that depend on other fields or on
  /// files, which `ArmReader` and `ArmModel` read instead.
  private(set) var reader: Setting<TrainingSettings>?

  /// Returns whether the setting has an effect on a given network architecture.
  var appliesToModel: @Sendable (ModelKind) -> Bool = { _ in true }

  fileprivate let areEqual: @Sendable (TrainingSettings, TrainingSettings) -> Bool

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

  /// Returns a setting of `ArmSearch`, which `Experiment.readArm` reads.
  static func search(
    _ name: String, title: String? = nil, _ documentation: String, text: @escaping @Sendable (ArmSearch) -> String,
    checkedBy check: @escaping @Sendable (DocumentField) throws -> Void
  ) -> ArmSetting {
    let column = SettingColumn(field: name, isNumeric: false) { .text(text($1)) }
    var setting = ArmSetting(name, \.self, title: title, documentation, columns: [column], checkedBy: check)
    setting.property = nil
    return setting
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

extension TrainingSettings {
  /// Returns whether a setting has an effect beside these.
  package func uses(_ setting: ArmSetting) -> Bool {
    !(setting.requiresGradientDescent && isLinearProbe) && setting.appliesToModel(model)
      && (setting.property != \Self.gracePeriod || pruner != .none)
  }
}

extension Arm {
  /// Returns whether an alternative of both arms has the same value and distributions for a setting. Also returns
  /// `true` if the setting has no effect on one of them.
  package func hasSame(_ setting: ArmSetting, as other: Arm, inAlternative index: Int = 0) -> Bool {
    let ours = alternatives[index]
    var theirs = other.alternatives[index]
    guard ours.uses(setting), theirs.uses(setting) else { return true }
    guard setting.property != nil else {
      return setting.columns.allSatisfy { $0.value(ours, search) == $0.value(theirs, other.search) }
    }
    // `weights.assumptions` is ignored in the comparison, since it only records which fields the study file omits.
    theirs.weights?.assumptions = ours.weights?.assumptions ?? []
    return setting.areEqual(ours, theirs)
      && search.dimensions(within: setting.name) == other.search.dimensions(within: setting.name)
  }
}
