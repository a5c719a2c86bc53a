import Documents

/// Results name a nested setting by its path, such as `mitigation.weight`, and so may a study file. Such a field
/// changes one entry of the value that stands beside it, is inherited, or is the default.
extension DocumentField {
  /// Returns a study with nested fields in place of paths.
  func nestingSettingPaths() throws -> DocumentField {
    let study = try nestingPaths(inheriting: []).updatingItems(of: "experiments") { experiment, study in
      try experiment.nestingPaths(inheriting: [study]).updatingItems(of: "arms") { arm, experiment in
        try arm.nestingPaths(inheriting: [experiment, study])
      }
    }
    let experiments = (try? study.entry("experiments")?.items(expected: "experiments")) ?? []
    return try study.updatingItems(of: "arms") { arm, study in
      let versions = try experiments.filter { $0.entry("arms") == nil }.map {
        try arm.nestingPaths(inheriting: [$0, study])
      }
      guard Set(versions.map(\.node.flowText)).count <= 1 else {
        throw arm.error("changes a part of a field that differs between the experiments; write the whole field")
      }
      return try versions.first ?? arm.nestingPaths(inheriting: [study])
    }
  }

  /// - Parameter outer: the mappings from which this one inherits, the innermost first.
  private func nestingPaths(inheriting outer: [DocumentField]) throws -> DocumentField {
    var mapping = self
    for name in node.fields?.compactMap(\.name.text) ?? [] {
      let path = SettingPath(name)
      guard name != path.root, Arm.fields.names.contains(path.root), let value = entry(name),
        path.withoutIndex.contains(".") || path.root == ArmSetting.mitigationName
      else { continue }
      let base = ([mapping] + outer).lazy.compactMap { $0.entry(path.root) }.first
      mapping = mapping.removingEntries(named: [name]).settingEntry(path.root, to: try value.nested(at: path, in: base))
    }
    return mapping
  }

  /// Returns the value of a setting with this value at a path.
  /// - Parameter base: the value of the setting so far; `nil` if it is not written.
  private func nested(at path: SettingPath, in base: DocumentField?) throws -> DocumentField {
    let isMitigation = path.root == ArmSetting.mitigationName
    let empty = removingEntries(named: node.fields?.compactMap(\.name.text) ?? [])
    var items = try base.map { $0.node.list == nil ? [$0] : try $0.items(expected: "values") } ?? [empty]
    guard items.indices.contains(path.index), isMitigation || items.count == 1 else {
      throw error("`\(path.root)` has no single value to which this could apply; write the whole field")
    }
    var item = items[path.index]
    if isMitigation, base != nil, item.node.text != nil { item = item.settingEntry("type", to: item) }
    let name = String(path.withoutIndex.dropFirst(path.root.count + 1))
    if !isMitigation { item = try entries(of: base == nil ? nil : item, in: path.root) }
    items[path.index] = name.isEmpty ? self : item.settingEntry(name, to: self)
    guard let base, base.node.list != nil else { return items[0] }
    return base.replacingValues(by: items)
  }

  /// Returns the value of a setting as a mapping, so that a path can change one entry and keep the others.
  /// - Parameter value: `nil` for the default.
  private func entries(of value: DocumentField?, in setting: String) throws -> DocumentField {
    if let value, value.node.fields != nil { return value }
    let text: String
    switch (setting, value?.node.text) {
    case ("lr_schedule", nil), ("lr_schedule", "constant"):
      let schedule: LearningRateSchedule = value == nil ? .warmupLinearDecay : .constant
      text = "{warmup_ratio: \(schedule.warmupRatio), decay: \(schedule.decay)}"
    case ("lr_multipliers", nil): text = "{head: default}"
    case (_, nil), (_, "none"): text = "{}"
    default: throw error("`\(setting)` is a name, which has no entries to change; write the whole field")
    }
    let empty = removingEntries(named: node.fields?.compactMap(\.name.text) ?? [])
    let written = try DocumentField(document: text, file: "", expected: setting)
    return ((try? written.entries(expected: setting)) ?? []).reduce(empty) {
      $0.settingEntry($1.name.node.text ?? "", to: $1.value)
    }
  }

  private func entry(_ name: String) -> DocumentField? {
    try? entries(expected: "fields").first { $0.name.node.text == name }?.value
  }

  /// Returns this mapping with other items in a list. Mistakes in its structure are left to the reader of the study.
  private func updatingItems(
    of name: String, _ update: (_ item: DocumentField, _ parent: DocumentField) throws -> DocumentField
  ) throws -> DocumentField {
    guard let list = entry(name), let items = try? list.items(expected: name) else { return self }
    return settingEntry(name, to: list.replacingValues(by: try items.map { try update($0, self) }))
  }
}
