import Documents
import Files

/// The fields of one arm, including the inherited ones. Each list of values is replaced by one of them, so that an item
/// of `arms` yields one arm per grid point.
struct ArmFields {
  /// Trial IDs add the name of the experiment and a number, and have at most 128 bytes.
  private static let maxNameLength = 80

  let name: String
  let fields: DocumentFields
  let sweep: ArmSweep?

  /// Returns the arms of an experiment. Without the field `arms`, they are the points of the experiment's own grid.
  static func all(of experiment: DocumentFields) throws -> [ArmFields] {
    let arms: [ArmFields]
    if let list = experiment["arms"] {
      arms = try list.items(expected: "arms").map(Arm.ownFields).flatMap { own in
        try gridPoints(of: own.inheriting(experiment), baseName: own.required("name").name())
      }
    } else {
      arms = try gridPoints(of: experiment, baseName: nil)
      guard arms[0].sweep != nil else { throw experiment.missingSettingError("arms") }
    }
    if let duplicate = arms.firstDuplicate(by: { $0.name.lowercased() }) {
      throw duplicate.fields.mapping.error(
        """
        two arms would be named \(DocumentField.quoted(duplicate.name)) after their values; remove one if they are \
        equal, or write them as arms with names
        """)
    }
    return arms
  }

  /// - Parameter baseName: the name of the item of `arms`; `nil` if the study file has no `arms`.
  private static func gridPoints(of fields: DocumentFields, baseName: String?) throws -> [ArmFields] {
    var arms: [ArmFields] = []
    var seen: Set<[ArmSweep.Value]> = []
    for (fields, selections) in try GridValue.variants(ofArm: fields) {
      // A linear probe ignores a grid over settings of gradient descent if that grid may be intended for other arms.
      let mayShareGrid = baseName != nil || selections.contains { $0.settingName == "optimizer" }
      let ignored = try mayShareGrid && fields.requestsLinearProbe() ? ArmSetting.forGradientDescent.map(\.name) : []
      let gridValues = selections.filter { !ignored.contains($0.settingName) }
      let values = gridValues.map(\.value)
      guard seen.insert(values).inserted else { continue }
      let sweep = values.isEmpty ? nil : ArmSweep(baseName: baseName ?? "", values: values)
      arms.append(ArmFields(name: name(of: [baseName] + gridValues.map(\.label)), fields: fields, sweep: sweep))
    }
    return arms
  }

  /// Joins the parts of a name. If it is too long, a digest replaces its end.
  private static func name(of parts: [String?]) -> String {
    let name = parts.compactMap(\.self).joined(separator: "-")
    guard name.count > maxNameLength else { return name }
    let suffix = "-\(sha256(name.utf8).prefix(8))"
    return "\(name.prefix(maxNameLength - suffix.count))\(suffix)"
  }
}

extension DocumentFields {
  /// Returns whether the fields of an arm name L-BFGS, or a mitigation that needs it in each of their choices.
  fileprivate func requestsLinearProbe() throws -> Bool {
    if let optimizer = self["optimizer"] { return optimizer.node.text == OptimizerKind.lbfgs.rawValue }
    guard let field = self[ArmSetting.mitigationName] else { return false }
    return try SampledField.variants(of: field, setting: ArmSetting.mitigationName).allSatisfy {
      try MitigationChoice.list($0.field).contains { $0.settings?.type.penalizesHead == true }
    }
  }
}
