import Documents
import Images

/// The classes among the labels of a dataset.
package struct DatasetClasses {
  /// The minimum number of distinct numeric labels that are treated as a continuous quantity.
  private static let minContinuousValues = 4

  /// The maximum number of distinct integers that are classes in any case, as the steps of a scale from 0 to 10 are.
  private static let maxGradeCount = 11

  /// The names of the classes, each of which has at least one image.
  package let names: [String]

  private let manifest: DatasetManifest
  private let labels: Set<String>
  private let location: String

  /// - Throws: `DatasetError` if the labels cannot be classes, or if the settings name a class that has no images.
  package init(in manifest: DatasetManifest, _ settings: DatasetSettings) throws {
    let labels = Set(manifest.entries.map(\.label))
    let available = manifest.classOrder.map { $0.filter(labels.contains) } ?? ClassName.sorted(labels)
    self.manifest = manifest
    self.labels = labels
    location = settings.source.path
    // A grade without images is no class of the models, but counts in the distances between the others. Beside a label
    // that is not listed, it may be a misspelling.
    let areGrades =
      settings.areClassesOrdered == true && labels.subtracting(settings.classes ?? []).allSatisfy(ClassName.isMissing)
    names = settings.classes?.filter { !areGrades || labels.contains($0) } ?? available
    if settings.classes == nil {
      if let layout = settings.source.layout, layout.hasClassFolders, labels.count < 2 {
        throw layout.classFolderError(found: labels.first.map { "only \(quoted($0))" } ?? "no images")
      }
      try rejectMultiLabels()
      try rejectNearDuplicates()
      if manifest.hasLabelColumn { try rejectContinuous() }
    }
    let missing = names.filter { !labels.contains($0) }
    guard missing.isEmpty else {
      throw DatasetError(
        location, "no images of \(ClassName.phrase(missing)); the dataset has \(available.quotedList())")
    }
    guard ClassName.allowedCount.contains(names.count) else {
      // Missing images may be the cause, so their notes are appended.
      let cause = manifest.notes(ofKinds: .missingImages).map { ". \($0.text)" }.joined()
      let examples = names.quotedList(maxCount: 5)
      throw DatasetError(location, "expected \(ClassName.countRequirement), found \(names.count): \(examples)\(cause)")
    }
    _ = try settings.positiveClass(among: names)
  }

  /// Rejects labels that seem to be a continuous quantity: numbers with fractions, or many integers, such as ages.
  /// Integers that number classes differ from these: they start at 0 or 1, and each has an image for every split.
  private func rejectContinuous() throws {
    let numbers = labels.compactMap { label in decimalNumber(label).map { (label: label, value: $0) } }
    guard numbers.count == labels.count, numbers.count >= Self.minContinuousValues else { return }
    let counts = Dictionary(manifest.entries.map { ($0.label, 1) }, uniquingKeysWith: +)
    let areClassNumbers =
      numbers.contains { $0.value <= 1 } && counts.values.allSatisfy { $0 >= DatasetSplit.allCases.count }
    let areMeasured = numbers.count > Self.maxGradeCount && !areClassNumbers
    guard let example = numbers.filter({ areMeasured || $0.value != $0.value.rounded() }).map(\.label).min() else {
      return
    }
    throw DatasetError(
      location,
      """
      the labels are \(labels.count) different numbers, such as \(quoted(example)), and heatsweep has no regression. \
      Set `label_threshold` to divide them into two classes, or list the classes in `classes`
      """)
  }

  /// Rejects different spellings of a class, such as `cat` and `Cat` or `1` and `1.0`, which would be two classes.
  private func rejectNearDuplicates() throws {
    let spellings = Dictionary(grouping: labels.sorted()) { label in
      let words = label.lowercased().split { $0.isWhitespace || $0 == "_" || $0 == "-" }.joined(separator: " ")
      return decimalNumber(label).map { "\($0)" } ?? words
    }
    let groups = spellings.values.filter { $0.count > 1 }.map { $0.map(quoted).list("and") }.sorted()
    guard let first = groups.first else { return }
    let others = groups.dropFirst().map { "; so are \($0)" }.joined()
    throw DatasetError(
      location,
      "\(first) are probably the same class\(others). Spell each class consistently, or list all in `classes`")
  }

  /// Rejects labels that list several classes, such as `Effusion|Infiltration`: each combination would become a class.
  private func rejectMultiLabels() throws {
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
}
