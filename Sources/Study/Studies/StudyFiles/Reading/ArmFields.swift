import Documents
import Files

/// The fields of one arm, with those that it inherits, and without lists of values. An item of `arms` makes such an
/// arm of each combination of its lists.
struct ArmFields {
  /// Trial IDs add the name of the experiment and a number, and have at most 128 bytes.
  private static let maxNameLength = 80

  let name: String
  let fields: DocumentFields
  let sweep: ArmSweep?

  /// Returns the arms of an experiment. Without the field `arms`, they are the combinations of the experiment's own
  /// lists of values.
  static func all(of experiment: DocumentFields) throws -> [ArmFields] {
    guard let list = experiment["arms"] else {
      let arms = try combinations(of: experiment, baseName: "")
      guard arms[0].sweep != nil else {
        throw experiment.mapping.error("missing field `arms`; set it for the experiment or the study")
      }
      return try requiringUniqueNames(arms)
    }
    let arms = try Arm.list(list).flatMap { own in
      try combinations(of: own.inheriting(experiment), baseName: own.required("name").name())
    }
    return try requiringUniqueNames(arms)
  }

  private static func combinations(of fields: DocumentFields, baseName: String) throws -> [ArmFields] {
    var arms: [ArmFields] = []
    var seen: Set<[ArmSweep.Value]> = []
    for variant in try FieldVariant.ofArm(fields, expanding: ListedValue.expand) {
      var inactive = variant.fields.settingsInactive(forOneOfSeveralValuesOf: variant.origins.map(\.name))
      let armFields = inactive.reduce(variant.fields) { $0.setting($1, to: nil) }
      // A linear probe has no steps, whose settings are meant for the other optimizers or arms.
      let hasOtherArms = !baseName.isEmpty || variant.origins.contains { $0.name == "optimizer" }
      if hasOtherArms, try armFields.asksForLinearProbe() {
        inactive += ArmSetting.all.filter(\.requiresSteps).map(\.name)
      }
      let listed = variant.origins.filter { !inactive.contains($0.name) }.map(\.origin)
      let values = listed.map(\.value)
      guard seen.insert(values).inserted else { continue }
      arms.append(
        ArmFields(
          name: name(of: [baseName] + listed.map(\.label)), fields: armFields,
          sweep: values.isEmpty ? nil : ArmSweep(baseName: baseName, values: values)))
    }
    return arms
  }

  private static func name(of words: [String]) -> String {
    let name = words.filter { !$0.isEmpty }.joined(separator: "-")
    guard name.count > maxNameLength else { return name }
    let suffix = "-\(sha256(name.utf8).prefix(8))"
    return "\(name.prefix(maxNameLength - suffix.count))\(suffix)"
  }

  private static func requiringUniqueNames(_ arms: [ArmFields]) throws -> [ArmFields] {
    var names: Set<String> = []
    for arm in arms where !names.insert(arm.name.lowercased()).inserted {
      throw arm.fields.mapping.error(
        """
        two arms would be named \(DocumentField.quoted(arm.name)) after their values; remove one if they are equal, or \
        write them as arms with names
        """)
    }
    return arms
  }
}

extension DocumentFields {
  /// Returns the settings that do not apply to the value of another one, and are meant for its other values.
  /// - Parameter settings: the settings whose values are from a list or a choice.
  func settingsInactive(forOneOfSeveralValuesOf settings: [String]) -> [String] {
    func value<Value: RawRepresentable<String>>(of setting: String, as _: Value.Type) -> Value? {
      settings.contains(setting) ? self[setting]?.node.text.flatMap(Value.init) : nil
    }

    let hasNoDecay = value(of: "optimizer", as: OptimizerKind.self) == .adam
    let loss = value(of: "classification_loss", as: ClassificationLossKind.self) ?? .crossEntropy
    return (hasNoDecay ? ["weight_decay"] : []) + (loss == .crossEntropy ? [] : ["label_smoothing"])
  }

  /// Returns whether the fields of an arm name L-BFGS, or only mitigations that need it.
  fileprivate func asksForLinearProbe() throws -> Bool {
    if let optimizer = self["optimizer"] { return optimizer.node.text == OptimizerKind.lbfgs.rawValue }
    guard let field = self["mitigation"] else { return false }
    return try FieldVariant.all(of: field, setting: "mitigation", expanding: SampledField.expand).allSatisfy {
      try MitigationChoice.list($0.field).contains(where: \.penalizesHead)
    }
  }
}
