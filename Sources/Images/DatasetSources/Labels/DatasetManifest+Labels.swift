import Documents

extension DatasetManifest {
  /// The labels of a multi-label dataset, in the order of their columns or else sorted.
  package var labels: [String] {
    labelColumns.isEmpty ? ClassName.sorted(Set(entries.flatMap(\.labels.present))) : labelColumns
  }

  /// The labels for which `labels: all` stands.
  package var findings: [String] {
    labels.filter(labelColumns.isEmpty ? MultiLabel.isFinding(label:) : MultiLabel.isFinding(column:))
  }

  /// Returns the binary dataset of one label, in which only its objects are masks.
  package func selecting(_ label: String, by policy: LabelPolicy) -> DatasetManifest {
    var manifest = self
    manifest.entries = entries.selecting(label, by: policy)
    return manifest
  }

  /// Leaves out the splits in which no image has a label, such as the test set of a challenge.
  mutating func removeUnannotatedSplits() {
    let annotated = Set(entries.filter { !$0.labels.present.isEmpty }.map(\.split))
    guard !annotated.isEmpty else { return }
    let names = entries.filter { !annotated.contains($0.split) }.map(\.name)
    entries.removeAll { !annotated.contains($0.split) }
    notes.add(.omission, "Left out the images of a split without annotations", files: names)
  }

  /// Returns the label to which the objects of each category belong, and notes those that are spelled differently.
  mutating func labels(ofCategories categories: [String]) -> [String: String] {
    let labels = labels
    var found: [String: String] = [:]
    for category in categories {
      // NIH's boxes say `Infiltrate`, and its labels `Infiltration`.
      let stem = TableColumns.normalized(category)
      let similar = labels.filter { label in
        let name = TableColumns.normalized(label)
        let hasStem = stem.count > 7 && stem.allSatisfy(\.isLetter) && name.hasPrefix(stem.dropLast())
        return !categories.contains(label) && (name == stem || (hasStem && name.count <= stem.count + 3))
      }
      if labels.contains(category) {
        found[category] = category
      } else if similar.count == 1 {
        found[category] = similar[0]
        notes.append("The objects of \(quoted(category)) are taken for those of the label \(quoted(similar[0])).")
      }
    }
    let unmatched = categories.filter { found[$0] == nil }
    if !labels.isEmpty, !unmatched.isEmpty {
      notes.append("These categories of objects are no labels: \(unmatched.quotedList()).")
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
    guard case .shapes(let shapes) = self else { return [] }
    return shapes.flatMap { $0.labels ?? [] }.uniqued()
  }

  /// Returns the objects that all labels share and, unless it is `nil`, those of a label; `nil` if none remain.
  package func selecting(_ label: String?) -> MaskSource? {
    guard case .shapes(let shapes) = self, shapes.contains(where: { $0.labels != nil }) else { return self }
    let selected = shapes.filter { shape in shape.labels?.contains { $0 == label } ?? true }
    return selected.isEmpty ? nil : .shapes(selected)
  }
}
