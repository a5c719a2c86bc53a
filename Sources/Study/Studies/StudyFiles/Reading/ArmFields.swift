import Documents
import Files

/// The fields of one arm or grid point, including the inherited ones. Each list is expanded to a single value.
struct ArmFields {
  /// Leaves room for the experiment name and the trial number in a 128-byte trial ID. Names are ASCII.
  private static let maxNameLength = 80

  let name: String
  let fields: DocumentFields

  /// The grid point; `nil` if the arm has no grid.
  let gridPoint: GridPoint?

  /// Throws if an item of `arms` is invalid, even if no experiment uses it.
  static func check(list: DocumentField) throws {
    // Names must differ in more than their case, which some file systems ignore.
    var names: Set<String> = []
    for item in try list.items(expected: "arms") {
      let fields = try ownFields(of: item)
      let name = try fields.required("name").name()
      guard names.insert(name.lowercased()).inserted else {
        throw try fields.required("name").error("duplicate arm \(DocumentField.quoted(name))")
      }
      try check(fields)
    }
  }

  /// Throws if an arm-level setting has an invalid value, also within a grid or a `{choice: [...]}`.
  static func check(_ fields: DocumentFields) throws {
    for setting in ArmSetting.all {
      guard let field = fields[setting.name] else { continue }
      for gridPoint in try SweepExpander<GridValue>.expand(field, at: setting.name) {
        for expansion in try SweepExpander<SampledValue>.expand(gridPoint.field, at: setting.name) {
          try setting.check(expansion.field)
        }
      }
    }
  }

  /// Returns the fields of an item of `arms`, without the inherited ones.
  private static func ownFields(of item: DocumentField) throws -> DocumentFields {
    try item.fields(known: ["name"] + Arm.fields.names)
  }

  /// Returns the arms of an experiment. Without the field `arms`, they are the points of the experiment's own grid.
  static func all(of experiment: DocumentFields) throws -> [ArmFields] {
    let arms: [ArmFields]
    if let list = experiment["arms"] {
      arms = try list.items(expected: "arms").map(ownFields).flatMap { own in
        try gridPoints(of: own.inheriting(experiment), baseName: own.required("name").name())
      }
    } else {
      arms = try gridPoints(of: experiment, baseName: nil)
      let hasGrid = arms[0].gridPoint != nil
      guard hasGrid else { throw experiment.missingSettingError("arms") }
    }
    if let duplicate = arms.firstDuplicate(by: { $0.name.lowercased() }) {
      let name = DocumentField.quoted(duplicate.name)
      throw duplicate.fields.mapping.error("two arms get the name \(name); remove one, or name them in `arms`")
    }
    return arms
  }

  /// - Parameter baseName: the name of the item of `arms`; `nil` if the study file has no `arms`.
  private static func gridPoints(of fields: DocumentFields, baseName: String?) throws -> [ArmFields] {
    var arms: [ArmFields] = []
    var seen: Set<[GridPoint.Value]> = []
    for (pointFields, allValues) in try SweepExpander<GridValue>.expand(arm: fields) {
      let gridValues = try effectiveValues(among: allValues, in: pointFields, isExplicitArm: baseName != nil)
      let values = gridValues.map(\.value)
      // Grid points that differ only in values without an effect are the same arm.
      guard seen.insert(values).inserted else { continue }
      let gridPoint = values.isEmpty ? nil : GridPoint(baseName: baseName ?? "", values: values)
      let name = joinedName([baseName] + gridValues.map(\.label))
      arms.append(ArmFields(name: name, fields: pointFields, gridPoint: gridPoint))
    }
    return arms
  }

  /// Returns the values of a grid point without those that L-BFGS ignores, if the grid may be meant for other arms.
  ///
  /// With `epochs: [1, 2]`, `optimizer: [adam, lbfgs]` gives a single L-BFGS arm, as does an item of `arms` with
  /// `lbfgs`. A lone `optimizer: lbfgs` keeps both values, so that `checkForDuplicateGridPoints` rejects the grid.
  private static func effectiveValues(
    among values: [GridValue], in fields: DocumentFields, isExplicitArm: Bool
  ) throws -> [GridValue] {
    let mayApplyToOthers = isExplicitArm || values.contains { $0.settingName == "optimizer" }
    guard mayApplyToOthers, try requiresLBFGS(fields) else { return values }
    return values.filter { !ArmSetting.forGradientDescent.map(\.name).contains($0.settingName) }
  }

  /// Returns whether the fields name L-BFGS or, for every sampled value, a mitigation that requires it.
  private static func requiresLBFGS(_ fields: DocumentFields) throws -> Bool {
    if let optimizer = fields["optimizer"] { return optimizer.node.text == OptimizerKind.lbfgs.rawValue }
    guard let field = fields[ArmSetting.mitigationName] else { return false }
    return try SweepExpander<SampledValue>.expand(field, at: ArmSetting.mitigationName).allSatisfy {
      try RequestedMitigation.list($0.field).contains { $0.settings?.type.requiresLinearProbe == true }
    }
  }

  /// Joins the parts of a name. If it is too long, a digest replaces its end.
  private static func joinedName(_ parts: [String?]) -> String {
    let name = parts.compactMap(\.self).joined(separator: "-")
    guard name.count > maxNameLength else { return name }
    let suffix = "-\(sha256(name.utf8).prefix(8))"
    return "\(name.prefix(maxNameLength - suffix.count))\(suffix)"
  }
}
