import Documents
import Files

/// The fields of one arm, including the inherited ones. Each list of values is replaced by one of them, so that an item
/// of `arms` yields one arm per grid point.
struct ArmFields {
  /// Trial IDs add the name of the experiment and a number, and have at most 128 bytes. Names are ASCII.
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
    for (fields, allValues) in try SweepExpander<GridValue>.expand(arm: fields) {
      let gridValues = try fields.effectiveValues(among: allValues, isItemOfArms: baseName != nil)
      let values = gridValues.map(\.value)
      // Grid points that differ only in values without an effect are the same arm.
      guard seen.insert(values).inserted else { continue }
      let gridPoint = values.isEmpty ? nil : GridPoint(baseName: baseName ?? "", values: values)
      let name = joinedName([baseName] + gridValues.map(\.label))
      arms.append(ArmFields(name: name, fields: fields, gridPoint: gridPoint))
    }
    return arms
  }

  /// Joins the parts of a name. If it is too long, a digest replaces its end.
  private static func joinedName(_ parts: [String?]) -> String {
    let name = parts.compactMap(\.self).joined(separator: "-")
    guard name.count > maxNameLength else { return name }
    let suffix = "-\(sha256(name.utf8).prefix(8))"
    return "\(name.prefix(maxNameLength - suffix.count))\(suffix)"
  }
}

extension DocumentFields {
  /// Returns the values of a grid point without those that its optimizer ignores: L-BFGS has no `epochs`, for example.
  ///
  /// They are dropped only if the grid may also apply to other items of `arms` or to other optimizers.
  /// Otherwise the grid has no effect at all, and the values are kept so that its arms are reported as duplicates.
  fileprivate func effectiveValues(among values: [GridValue], isItemOfArms: Bool) throws -> [GridValue] {
    let mayApplyToOthers = isItemOfArms || values.contains { $0.settingName == "optimizer" }
    guard mayApplyToOthers, try requiresLBFGS() else { return values }
    return values.filter { !ArmSetting.forGradientDescent.map(\.name).contains($0.settingName) }
  }

  /// Returns whether the fields name L-BFGS or, whatever is sampled, a mitigation that requires it.
  private func requiresLBFGS() throws -> Bool {
    if let optimizer = self["optimizer"] { return optimizer.node.text == OptimizerKind.lbfgs.rawValue }
    guard let field = self[ArmSetting.mitigationName] else { return false }
    return try SweepExpander<SampledValue>.expand(field, at: ArmSetting.mitigationName).allSatisfy {
      try RequestedMitigation.list($0.field).contains { $0.settings?.type.requiresLinearProbe == true }
    }
  }
}
