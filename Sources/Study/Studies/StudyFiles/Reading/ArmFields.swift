import Documents
import Files

/// The fields of one arm or grid point, including inherited fields. Each grid is replaced by this point's value.
struct ArmFields {
  /// The maximum length of an arm's name, which is ASCII. The limit leaves room for the experiment name and the trial
  /// number in a 128-byte trial ID.
  private static let maxNameLength = 80

  let fields: DocumentFields

  /// The name of the item of `arms`; `nil` if the study file has no `arms`.
  private let baseName: String?

  private let gridValues: [GridValue]

  var name: String { Self.joinedName([baseName] + gridValues.map(\.label)) }

  /// The grid point; `nil` if the arm has no grid.
  var gridPoint: GridPoint? {
    gridValues.isEmpty ? nil : GridPoint(baseName: baseName ?? "", values: gridValues.map(\.value))
  }

  /// Returns a copy whose name and `gridPoint` include only the grid values of the settings in `settingNames`.
  func keepingGridValues(of settingNames: Set<String>) -> ArmFields {
    let kept = gridValues.filter { settingNames.contains($0.settingName) }
    // If no name would remain, all grid values are kept, so that `checkForDuplicateGridPoints` rejects the grid.
    return baseName == nil && kept.isEmpty ? self : ArmFields(fields: fields, baseName: baseName, gridValues: kept)
  }

  /// Throws if an item of `arms` is invalid, even if no experiment uses it.
  static func check(list: DocumentField) throws {
    // Arm names are compared case-insensitively, since some file systems ignore case.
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

  /// Returns the fields of each arm of an experiment, with grids expanded. Without the field `arms`, each point of the
  /// experiment's own grid is an arm.
  static func all(of experiment: DocumentFields) throws -> [ArmFields] {
    guard let list = experiment["arms"] else {
      let arms = try gridPoints(of: experiment, baseName: nil)
      guard arms[0].gridPoint != nil else { throw experiment.missingSettingError("arms") }
      return arms
    }
    return try list.items(expected: "arms").map(ownFields).flatMap { own in
      try gridPoints(of: own.inheriting(experiment), baseName: own.required("name").name())
    }
  }

  private static func gridPoints(of fields: DocumentFields, baseName: String?) throws -> [ArmFields] {
    try SweepExpander<GridValue>.expand(arm: fields).map {
      ArmFields(fields: $0.fields, baseName: baseName, gridValues: $0.values)
    }
  }

  /// Joins the parts of an arm's name with hyphens. A name longer than `maxNameLength` is cut off, and ends in a hash.
  private static func joinedName(_ parts: [String?]) -> String {
    let name = parts.compactMap(\.self).joined(separator: "-")
    guard name.count > maxNameLength else { return name }
    let suffix = "-\(sha256(name.utf8).prefix(8))"
    return "\(name.prefix(maxNameLength - suffix.count))\(suffix)"
  }
}
