import Documents

extension DatasetManifest {
  /// The labels of a multi-label dataset, in the order of their columns or else sorted.
  package var labels: [String] {
    labelColumns.isEmpty ? ClassName.sorted(Set(entries.flatMap(\.labels.present))) : labelColumns
  }

  /// The labels that the study file names. `all` stands for all except `No Finding`, a column `male` and the like.
  package var findings: [String] {
    guard namedLabels.isEmpty else { return labels.filter(namedLabels.contains) }
    return labels.filter(labelColumns.isEmpty ? MultiLabel.isFinding(label:) : MultiLabel.isFinding(column:))
  }

  /// Returns the binary dataset of one label, in which only its objects are masks.
  package func selecting(_ label: String, by policy: LabelPolicy) -> DatasetManifest {
    var manifest = self
    manifest.entries = entries.selecting(label, by: policy)
    return manifest
  }

  /// Returns the label to which each category of objects or masks belongs. Warns if only some of them have one.
  /// - Parameter listed: the categories to which the study file gives another meaning.
  mutating func labels(ofCategories categories: [String], by policy: LabelPolicy, besides listed: [String] = [])
    -> [String: String]
  {
    let labels = labels
    let all = categories.map { ($0, policy.label(named: $0, among: labels)) }
    let found = Dictionary(uniqueKeysWithValues: all.filter { labels.contains($1) })
    let unmatched = categories.filter { found[$0] == nil && !listed.contains($0) }
    if let first = unmatched.first, !found.isEmpty {
      let text: DatasetMessage = """
        The masks of \(unmatched.quotedList()) are not used, since no label has that name. To give them to a label, \
        set `label_aliases: {\(YAMLText.scalar(first)): LABEL}`.
        """
      notes.append(ManifestNote(text, kind: findings.allSatisfy(found.values.contains) ? .unused : .warning))
    }
    return found
  }
}

extension [ManifestEntry] {
  /// Returns the entries for which a label is known, with its classes and its objects.
  package func selecting(_ label: String, by policy: LabelPolicy) -> [ManifestEntry] {
    let classes = MultiLabel.classes(of: label)
    return compactMap { original in
      guard let classIndex = policy.classIndex(of: original.labels[label]) else { return nil }
      var entry = original
      entry.label = classes[classIndex]
      entry.mask = original.mask?.selecting(classIndex == 1 ? label : nil)
      return entry
    }
  }
}

extension MaskSource {
  /// The labels that have objects of their own.
  package var labels: [String] {
    if case .byLabel(let files) = self { return files.keys.sorted() }
    guard case .shapes(let shapes) = self else { return [] }
    return shapes.flatMap { $0.labels ?? [] }.uniqued()
  }

  /// Returns the objects that all labels share and, unless it is `nil`, those of a label; `nil` if none remain.
  package func selecting(_ label: String?) -> MaskSource? {
    if case .byLabel(let files) = self { return label.flatMap { files[$0] }.map(MaskSource.files) }
    guard case .shapes(let shapes) = self, shapes.contains(where: { $0.labels != nil }) else { return self }
    let selected = shapes.filter { shape in shape.labels?.contains { $0 == label } ?? true }
    return selected.isEmpty ? nil : .shapes(selected)
  }
}
