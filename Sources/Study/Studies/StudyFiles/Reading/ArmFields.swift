import Documents
import Files

/// The fields of one arm, with those that it inherits, and with one value of each. An item of `arms` makes such an arm
/// of each combination of its lists of values.
struct ArmFields {
  /// Trial IDs add the name of the experiment and a number, and have at most 128 bytes.
  private static let maxNameLength = 80

  let name: String
  let fields: StudyFields
  let sweep: ArmSweep?
  private let ranges: [(setting: NumericSetting, field: StudyField)]

  /// Returns the arms of an experiment. Without the field `arms`, they are the combinations of the experiment's own
  /// lists of values.
  static func all(of experiment: StudyFields) throws -> [ArmFields] {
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

  private static func combinations(of fields: StudyFields, baseName: String) throws -> [ArmFields] {
    let present = Arm.fields.names.compactMap { name in fields[name].map { (name: name, field: $0) } }

    func variants(listsValues: Bool) throws -> [[FieldVariant]] {
      try present.map { try FieldVariant.all(of: $0.field, setting: $0.name, listsValues: listsValues) }
    }

    var variantsByField = try variants(listsValues: false)
    if fields["trials_per_arm"] == nil {
      // The default number of trials cannot take more `values` in turn, so that these make arms, like a list.
      let listed = try variants(listsValues: true)
      let gridSize = zip(listed, variantsByField).reduce(1.0) { $0 * Double($1.0.count) / Double($1.1.count) }
      if gridSize > Double(Experiment.defaultTrialsPerArm) { variantsByField = listed }
    }
    var arms: [ArmFields] = []
    var seen: Set<[ArmSweep.Value]> = []
    for combination in try FieldVariant.combinations(of: variantsByField, at: fields.mapping) {
      var chosen = zip(present, combination).map { (name: $0.name, variant: $1) }
      var armFields = chosen.reduce(fields) { $0.setting($1.name, to: $1.variant.field) }
      // Adam has no weight decay, which is meant for the other optimizers of the list.
      let usesAdam = combination.flatMap(\.choices).contains { choice in
        choice.value.setting == "optimizer" && choice.value.text == "adam"
      }
      if usesAdam {
        chosen.removeAll { $0.name == "weight_decay" }
        armFields = armFields.setting("weight_decay", to: nil)
      }
      // A solved head has no steps, whose settings are meant for the other optimizers or arms.
      let hasOtherArms = !baseName.isEmpty || chosen.contains { $0.name == "optimizer" && !$0.variant.choices.isEmpty }
      if try armFields.asksForSolvedHead(), hasOtherArms {
        chosen.removeAll { field in ArmSetting.all.contains { $0.name == field.name && $0.requiresSteps } }
      }
      let choices = chosen.flatMap(\.variant.choices)
      let values = choices.map(\.value)
      guard seen.insert(values).inserted else { continue }
      arms.append(
        ArmFields(
          name: name(of: [baseName] + choices.map(\.label)), fields: armFields,
          sweep: values.isEmpty ? nil : ArmSweep(baseName: baseName, values: values),
          ranges: chosen.flatMap(\.variant.ranges)))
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
        two arms would be named \(StudyField.quoted(arm.name)) after their values; remove one if they are equal, or \
        write them as arms with names
        """)
    }
    return arms
  }

  /// Sets the ranges of an arm whose other settings are read. A Bayesian range makes the arm a search.
  func readRanges(into arm: inout Arm) throws {
    // The other ranges configure steps, and are meant for other arms.
    let ranges = ranges.filter { !arm.isSolved || $0.setting.name == "mitigation.weight" }
    guard !ranges.isEmpty else { return }
    let defaultSampler: SettingRange.Sampler =
      switch arm.learningRate {
      case .sobol: .sobol
      case .bayesian: .bayesian
      case .random, .grid: .random
      }
    arm.ranges = try ranges.map { setting, field in
      let bounds = try field.fields(known: ["low", "high", "sampler"])
      let sampler = try bounds["sampler"]?.choice(SettingRange.Sampler.self) ?? defaultSampler
      if setting.isInteger {
        _ = try bounds.required("low").integer(in: Int(setting.limits.lowerBound)...Int(setting.limits.upperBound))
      }
      let (low, high) = try bounds.bounds(in: setting.limits)
      return SettingRange(setting: setting.name, sampler: sampler, low: low, high: high)
    }
    guard let index = arm.ranges.firstIndex(where: { $0.sampler == .bayesian }), !arm.learningRate.isChosenBySearch
    else { return }
    guard case .grid(let rates) = arm.learningRate, rates.count == 1 else {
      throw ranges[index].field.error("a Bayesian search needs a fixed or Bayesian `learning_rate`")
    }
    arm.learningRate = .bayesian(low: rates[0], high: rates[0])
  }
}

extension StudyFields {
  /// Returns whether the fields of an arm name the solver, or a mitigation that needs it.
  fileprivate func asksForSolvedHead() throws -> Bool {
    if let optimizer = self["optimizer"] { return optimizer.node.text == OptimizerKind.lbfgs.rawValue }
    return try self["mitigation"].map(MitigationChoice.list)?.contains(where: \.penalizesHead) ?? false
  }
}
