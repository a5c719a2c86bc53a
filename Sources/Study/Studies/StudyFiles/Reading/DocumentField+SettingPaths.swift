import Documents

/// Support for dotted paths, such as `mitigation.weight`, as field names in a study file. A dotted field overrides one
/// entry of a setting. The other entries come from the same mapping, from an enclosing mapping, or from the default.
extension DocumentField {
  /// Returns the study's YAML with dotted fields rewritten as nested fields: `augmentation.shift: 0.1` becomes
  /// `augmentation: {shift: 0.1}`.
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

  /// Returns this mapping with its own dotted fields rewritten as nested fields.
  /// - Parameter outer: the mappings from which this mapping inherits, the innermost first.
  private func nestingPaths(inheriting outer: [DocumentField]) throws -> DocumentField {
    var mapping = self
    for name in node.fields?.compactMap(\.name.text) ?? [] {
      let mitigations = ([mapping] + outer).lazy.compactMap { $0.entry(ArmSetting.mitigationName) }.first
      let path = SettingPath(mitigations?.numberedPath(of: name) ?? name)
      guard name != path.root, Arm.fields.names.contains(path.root), let value = entry(name),
        path.withoutIndex.contains(".") || path.root == ArmSetting.mitigationName
      else { continue }
      let base = ([mapping] + outer).lazy.compactMap { $0.entry(path.root) }.first
      mapping = mapping.removingEntries(named: [name]).settingEntry(path.root, to: try value.nested(at: path, in: base))
    }
    return mapping
  }

  /// Returns the whole value of the setting `path.root`, with the entry at `path` set to this field's value.
  /// - Parameter base: the value of the setting before the change; `nil` if the study file does not set it.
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

  /// Returns the value of a setting as a mapping, so that a dotted field can change one entry and keep the other
  /// entries.
  /// - Parameter value: the value in the study file; `nil` to use the setting's default.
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

  /// Returns the `SettingPath` for a name such as `cam_variance.weight`; `nil` unless exactly one of these
  /// mitigations has that type.
  private func numberedPath(of name: String) -> String? {
    let types = (node.list ?? [node]).map { $0.text ?? $0[entry: "type"]?.text }
    let matches = types.indices.filter { types[$0].map { name.hasPrefix("\($0).") } ?? false }
    return matches.count == 1 ? "\(ArmSetting.mitigationName)\(matches[0] + 1)\(name.drop { $0 != "." })" : nil
  }

  private func entry(_ name: String) -> DocumentField? {
    try? entries(expected: "fields").first { $0.name.node.text == name }?.value
  }

  /// Returns this mapping with `update` applied to each item of its list `name`. If the list is missing or malformed,
  /// the mapping is unchanged, and the study's parser reports any error later.
  private func updatingItems(
    of name: String, _ update: (_ item: DocumentField, _ parent: DocumentField) throws -> DocumentField
  ) throws -> DocumentField {
    guard let list = entry(name), let items = try? list.items(expected: name) else { return self }
    return settingEntry(name, to: list.replacingValues(by: try items.map { try update($0, self) }))
  }
}
