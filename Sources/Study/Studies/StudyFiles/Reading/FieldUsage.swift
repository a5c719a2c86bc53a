import Documents

/// A record of which fields of the study file have an effect on some arm. An inherited field may be ignored by some
/// arms, but a field that all arms ignore is an error.
struct FieldUsage {
  private var usedPaths: Set<String?> = []
  private var ignored: [(name: String, field: DocumentField)] = []

  /// Records each of an arm's fields, including inherited fields, as used if it is in `settingNames`, or else as
  /// ignored.
  mutating func record(_ fields: DocumentFields, using settingNames: Set<String>) {
    for name in Arm.fields.names {
      guard let field = fields[name] else { continue }
      if settingNames.contains(name) {
        usedPaths.insert(field.path)
      } else {
        ignored.append((name, field))
      }
    }
  }

  /// Throws if a field has no effect on any of the arms that set or inherit it.
  func requireAllUsed() throws {
    guard let (name, field) = ignored.first(where: { !usedPaths.contains($0.field.path) }) else { return }
    guard name != "grace_period" else {
      throw field.error("applies to no arm, since none is pruned; remove it, or set `pruner: asha`")
    }
    guard name != ArmSetting.startFrom.name else {
      throw field.error("applies to no arm, since none searches; remove it, or give a setting a range or a choice")
    }
    guard name != ArmSetting.globalPool.name else {
      throw field.error("applies to no arm, since none has a transformer such as `facebook/dinov2-small`; remove it")
    }
    throw field.error(
      """
      applies to no arm, since linear probes (`optimizer: lbfgs`) are fitted without gradient descent; remove it, or \
      set `optimizer: adamw` for all arms
      """)
  }
}
