import Documents
import Images

/// Finds the classes among the labels of a dataset, and rejects labels that cannot be classes.
extension DatasetSettings {
  /// The minimum number of distinct numeric labels that are treated as a continuous quantity.
  private static let minContinuousValues = 4

  /// The maximum number of distinct integers that are classes in any case, as the steps of a scale from 0 to 10 are.
  private static let maxGradeCount = 11

  /// Returns the class names. Each class has at least one image.
  package func classNames(in manifest: DatasetManifest) throws -> [String] {
    let labels = Set(manifest.entries.map(\.label))
    if classes == nil {
      if let layout = source.layout, layout.hasClassFolders, labels.count < 2 {
        throw layout.classFolderError(found: labels.first.map { "only \(quoted($0))" } ?? "no images")
      }
      try rejectMultiLabels(labels, manifest)
      try rejectNearDuplicates(labels)
      if manifest.hasLabelColumn { try rejectContinuous(labels, manifest) }
    }
    let available = manifest.classOrder.map { $0.filter(labels.contains) } ?? ClassName.sorted(labels)
    let classes = classes ?? available
    let missing = classes.filter { !labels.contains($0) }
    guard missing.isEmpty else {
      throw classError("no images of \(ClassName.phrase(missing)); the dataset has \(available.quotedList())")
    }
    guard ClassName.allowedCount.contains(classes.count) else {
      // Missing images may be the cause, so their notes are appended.
      let cause = manifest.notes(ofKinds: .missingImages).map { ". \($0.text)" }.joined()
      let examples = classes.quotedList(maxCount: 5)
      throw classError("expected \(ClassName.countRequirement), found \(classes.count): \(examples)\(cause)")
    }
    _ = try positiveClass(among: classes)
    return classes
  }

  /// Rejects labels that seem to be a continuous quantity: numbers with fractions, or many integers, such as ages.
  /// Integers that number classes differ from these: they start at 0 or 1, and each has an image for every split.
  private func rejectContinuous(_ labels: Set<String>, _ manifest: DatasetManifest) throws {
    let numbers = labels.compactMap { label in decimalNumber(label).map { (label: label, value: $0) } }
    guard numbers.count == labels.count, numbers.count >= Self.minContinuousValues else { return }
    let counts = Dictionary(manifest.entries.map { ($0.label, 1) }, uniquingKeysWith: +)
    let areClassNumbers =
      numbers.contains { $0.value <= 1 } && counts.values.allSatisfy { $0 >= DatasetSplit.allCases.count }
    let areMeasured = numbers.count > Self.maxGradeCount && !areClassNumbers
    guard let example = numbers.filter({ areMeasured || $0.value != $0.value.rounded() }).map(\.label).min() else {
      return
    }
    throw classError(
      """
      the labels are \(labels.count) different numbers, such as \(quoted(example)), and heatsweep has no regression. \
      Set `label_threshold` to divide them into two classes, or list the classes in `classes`
      """)
  }

  /// Rejects different spellings of a class, such as `cat` and `Cat` or `1` and `1.0`, which would be two classes.
  private func rejectNearDuplicates(_ labels: Set<String>) throws {
    let spellings = Dictionary(grouping: labels.sorted()) { label in
      let words = label.lowercased().split { $0.isWhitespace || $0 == "_" || $0 == "-" }.joined(separator: " ")
      return decimalNumber(label).map { "\($0)" } ?? words
    }
    let groups = spellings.values.filter { $0.count > 1 }.map { $0.map(quoted).list("and") }.sorted()
    guard let first = groups.first else { return }
    let others = groups.dropFirst().map { "; so are \($0)" }.joined()
    throw classError(
      "\(first) are probably the same class\(others). Spell each class consistently, or list all in `classes`")
  }

  /// Rejects labels that list several classes, such as `Effusion|Infiltration`: each combination would become a class.
  private func rejectMultiLabels(_ labels: Set<String>, _ manifest: DatasetManifest) throws {
    func isList(_ label: String) -> Bool {
      // Pairs of numbers are rather intervals.
      if let items = LabelList.items(ofPythonList: label) {
        return items.count > 1 && items.contains { decimalNumber($0) == nil }
      }
      return (manifest.hasLabelColumn ? "|;, " : "|;,").contains { separator in
        let parts = label.split(separator: separator).map(trimmed)
        // The other characters also occur in class names. They are separators only if every part is a label.
        return parts.count > 1
          && (separator == "|" ? parts.contains(where: labels.contains) : labels.isSuperset(of: parts))
      }
    }

    guard let entry = manifest.entries.first(where: { isList($0.label) }) else { return }
    let examples = ClassName.sorted(labels.filter { !isList($0) }).prefix(2)
    let advice = manifest.hasLabelColumn ? "\(MultiLabel.advice). " : ""
    throw DatasetError(
      entry.location,
      """
      the label \(quoted(entry.label)) lists several classes. \(advice)To keep only \
      images with a single class, list the classes, such as \(ClassName.yamlLine(examples))
      """)
  }

  /// Returns the index of the class that `positive` names or, without that field, the default.
  package func positiveClass(among names: [String]) throws -> Int {
    guard let positive else { return ClassName.positiveClass(among: names) }
    guard names.contains(positive) else { throw classError("`positive`: expected one of \(names.quotedList())") }
    guard names.count == 2 else { throw classError("`positive` applies only to two classes, found \(names.count)") }
    return names[0] == positive ? 0 : 1
  }

  private func classError(_ problem: String) -> DatasetError {
    DatasetError(source.path, problem)
  }
}
