import Documents

/// A record of the fields that arms use and ignore. An inherited field may suit only some arms, but not none.
struct FieldUsage {
  private var usedPaths: Set<String?> = []
  private var ignored: [(name: String, field: DocumentField)] = []

  /// Records the fields of an arm, including the inherited ones.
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

  /// Throws if all arms that have a field ignore it.
  func requireAllUsed() throws {
    guard let (name, field) = ignored.first(where: { !usedPaths.contains($0.field.path) }) else { return }
    guard name != "grace_period" else {
      throw field.error("applies to no arm, since none is pruned; remove it, or set `pruner: asha`")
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
