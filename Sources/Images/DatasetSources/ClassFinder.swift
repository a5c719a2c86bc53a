import Documents
import Foundation

/// Finds the classes among the labels of a dataset, and rejects labels that cannot be classes.
package struct ClassFinder {
  let settings: DatasetSettings

  package init(settings: DatasetSettings) {
    self.settings = settings
  }

  /// The class names. Each class has at least one image.
  package func classNames(_ manifest: DatasetManifest) throws -> [String] {
    let labels = Set(manifest.entries.map(\.label))
    if settings.classes == nil { try check(labels, manifest) }
    let availableClasses = manifest.classOrder.map { $0.filter(labels.contains) } ?? ClassName.sorted(labels)
    let classes = settings.classes ?? availableClasses
    let missing = classes.filter { !labels.contains($0) }
    guard missing.isEmpty else {
      throw DatasetError(
        settings.source.path,
        "no images of \(ClassName.phrase(missing)); the dataset has "
          + availableClasses.prefix(20).map(quoted).joined(separator: ", "))
    }
    guard ClassName.allowedCount.contains(classes.count) else {
      let names = classes.prefix(5).map(quoted).joined(separator: ", ")
      let absence = manifest.absenceNote.map { ". \($0.dropLast())" } ?? ""
      throw DatasetError(
        settings.source.path, expected: "2 to 1000 classes", found: "\(classes.count): \(names)\(absence)")
    }
    try checkPositive(among: classes)
    return classes
  }

  /// The number of different labels from which they are probably measurements, provided that all are numbers and some
  /// are not integers.
  private static let minMeasurements = 4

  /// - Throws: `DatasetError` for labels that list several classes, for misspelled labels, and for measurements.
  private func check(_ labels: Set<String>, _ manifest: DatasetManifest) throws {
    try checkClassFolders(manifest)
    try rejectLists(labels, manifest)
    try rejectSpellings(labels)
    let numbers = labels.compactMap(decimalNumber)
    guard !manifest.labelSpellings.isEmpty, labels.count >= Self.minMeasurements, numbers.count == labels.count,
      let fraction = labels.filter({ decimalNumber($0).map { $0 != $0.rounded() } == true }).min()
    else { return }
    throw DatasetError(
      settings.source.path,
      """
      the labels are \(labels.count) different numbers, such as \(quoted(fraction)). Set `label_threshold` to divide \
      them into two classes, or list the classes in `classes`
      """)
  }

  /// Rejects different spellings of a class, such as `cat` and `Cat` or `1` and `1.0`, which would be two classes.
  private func rejectSpellings(_ labels: Set<String>) throws {
    let spellings = Dictionary(grouping: labels.sorted()) { label in
      let words = label.lowercased().split { $0.isWhitespace || $0 == "_" || $0 == "-" }.joined(separator: " ")
      return decimalNumber(label).map { "\($0)" } ?? words
    }
    let groups = spellings.values.filter { $0.count > 1 }.map { $0.map(quoted).list("and") }.sorted()
    guard let first = groups.first else { return }
    let others = groups.dropFirst().map { "; so are \($0)" }.joined()
    throw DatasetError(
      settings.source.path,
      "\(first) are probably the same class\(others). Write each class in one way, or list all in `classes`")
  }

  /// Rejects labels that list several classes, such as `Effusion|Infiltration`: each combination would become a class.
  private func rejectLists(_ labels: Set<String>, _ manifest: DatasetManifest) throws {
    func isList(_ label: String) -> Bool {
      SeveralLabels.separators.contains { separator in
        let parts = label.split(separator: separator).map { $0.trimmingCharacters(in: .whitespaces) }
        guard parts.count > 1 else { return false }
        // Commas and semicolons also occur in class names. They separate classes only if all parts are labels
        // themselves.
        return separator == "|" ? parts.contains(where: labels.contains) : parts.allSatisfy(labels.contains)
      }
    }

    guard let entry = manifest.entries.first(where: { isList($0.label) }) else { return }
    let classes = ClassName.sorted(labels.filter { !isList($0) }).prefix(2).map(YAMLText.scalar)
    var advice = ""
    if !manifest.labelSpellings.isEmpty, let label = SeveralLabels.labels(in: entry.label).first {
      advice = "\(SeveralLabels.advice(label: label)). "
    }
    throw DatasetError(
      entry.location,
      """
      the label \(quoted(entry.label)) lists several classes, but \(SeveralLabels.problem). \(advice)To keep only \
      images with a single class, list the classes, such as `classes: [\(classes.joined(separator: ", "))]`
      """)
  }

  private func checkPositive(among names: [String]) throws {
    guard let positive = settings.positive else { return }
    guard names.contains(positive) else {
      throw DatasetError(
        settings.source.path, "`positive`: expected one of \(names.prefix(20).map(quoted).joined(separator: ", "))")
    }
    guard names.count == 2 else {
      throw DatasetError(settings.source.path, "`positive` applies only to two classes, found \(names.count)")
    }
  }

  /// Returns the index of the positive one of two classes: the one that is named, else the only one whose name means a
  /// finding, else the second.
  package static func positiveClass(among names: [String], named positive: String? = nil) -> Int {
    guard names.count == 2 else { return 1 }
    if let positive { return names[0] == positive ? 0 : 1 }
    return isPositive(names[0]) && !isPositive(names[1]) ? 0 : 1
  }

  /// Whether a name means that something was found, such as a disease.
  private static func isPositive(_ name: String) -> Bool {
    let words = name.lowercased().split { !$0.isLetter && !$0.isNumber }
    let isNegated = words.contains { ["no", "non", "not", "without"].contains($0) }
    return !isNegated && words.contains { word in positiveWords.contains { word.hasPrefix($0) } }
  }

  private static let positiveWords = [
    "abnormal", "affected", "bad", "broken", "cancer", "carcinoma", "case", "covid", "crack", "damage", "defect",
    "disease", "fail", "fake", "fault", "fractur", "ill", "infect", "lesion", "malignan", "melanoma", "patholog",
    "pneumonia", "positive", "sick", "tumor", "tumour", "yes",
  ]
}
