import DatasetSources
import Documents
import Images

extension PatientFormat {
  /// Describes the patients of a dataset.
  init(_ entries: [ManifestEntry], _ settings: DatasetSettings) {
    self.init()
    let named = entries.filter(\.patient.isNamed)
    guard !named.isEmpty else { return }
    let layout = settings.source.layout
    patterns = layout?.patternsForNewFiles(stated: settings.patients.patterns, entries: named).map(\.text) ?? []
    let patients = Dictionary(grouping: entries, by: \.patient).values
    maxFileCount = patients.map { Set($0.map(\.pixels)).count }.max() ?? 0
    // The slices of a single volume belong together without a name.
    let hasSeveralFiles = 2 * Set(entries.map(\.pixels)).count >= 3 * patients.count
    isRequired =
      hasSeveralFiles && patients.count >= Self.minPatientCount
      && patients.allSatisfy { Set($0.map(\.label)).count == 1 }
    let names = Set(entries.compactMap(\.view)).sorted()
    if isRequired, (2...Self.maxViewCount).contains(names.count) { views = names }
  }

  /// Says what new images lack, and how to supply it; `nil` if the model can classify their patients.
  func problem(with entries: [ManifestEntry]) -> String? {
    // A single file is a whole patient, and is classified like any image.
    guard isRequired, Set(entries.map(\.pixels)).count > 1 else { return nil }
    let example = quoted(entries[0].path)
    let fields = views.isEmpty ? ["patient"] : ["patient", "view"]
    let pattern = fields.map { "{\($0)}" }.joined(separator: "_") + (views.isEmpty ? "_*" : ".*")
    let advice = """
      Describe the ends of the paths with --pattern, such as '\(pattern)', or pass a table with the columns \
      \((["image"] + fields).map(quoted).list("and")). To classify each file on its own, add --pattern none
      """
    let expected = patterns.last.map { " It expects paths that end like \(quoted($0))." } ?? ""
    guard entries.contains(where: \.patient.isNamed) else {
      return "the model classifies patients by several files, but \(example) has no patient.\(expected) \(advice)"
    }
    let hasSeveralFiles = Set(entries.map(\.patient)).count < Set(entries.map(\.pixels)).count
    guard hasSeveralFiles, !views.isEmpty, !entries.contains(where: { $0.view.map(views.contains) ?? false }) else {
      return nil
    }
    let found = entries[0].view.map { "the view \(quoted($0))" } ?? "no view"
    return "the model needs the views \(views.map(quoted).list("and")), but \(example) has \(found). \(advice)"
  }
}

extension Preprocessing {
  /// The patterns that find the patients of new images. One that is invalid, as in a damaged model file, finds no
  /// patient, which is an error if the model needs patients.
  var patientPatterns: [WildcardPattern] { format.patients.patterns.compactMap { try? WildcardPattern($0) } }

  /// Says why the model's patterns seem to make one patient of several; `nil` if they do not.
  func mergingProblem(in entries: [ManifestEntry]) -> String? {
    let endings = patientPatterns.map { $0.values(atEndOf: entries.map(\.path)) }
    let named = entries.indices.filter { index in
      entries[index].patient.isNamed && endings.contains { $0[index]?["patient"] == entries[index].patient.name }
    }
    let byPatient = Dictionary(grouping: named.map { entries[$0] }) { $0.patient.name ?? "" }
    // Few files that are all of one patient are more likely a mistake than one large patient among others.
    let limit = format.patients.maxFileCount * (byPatient.count == 1 ? 1 : 2)
    for (name, files) in byPatient.sorted(by: { $0.key < $1.key }) {
      let count = Set(files.map(\.pixels)).count
      guard count > limit || (count > 1 && ClassName.matching(name, among: format.classes) != nil) else { continue }
      return """
        by the model's pattern, \(count) files such as \(quoted(files[0].path)) are one patient, \(quoted(name)), \
        which is unlikely: training patients have at most \(format.patients.maxFileCount.counted("file")). Describe \
        the ends of the paths with --pattern, such as '\(format.patients.patterns.last ?? "")' if that is right, or \
        add --pattern none
        """
    }
    return nil
  }

  /// Returns the layout of a table of new images. Its columns have the names that those of the training images had,
  /// their default names, or common ones.
  func layout(ofTable path: String) -> DatasetLayout {
    let training = settings.source.layout
    var suggestion = TableSuggestion(path: path)
    let header = suggestion?.header ?? []
    let known = (training?.table?.columns ?? [:]).filter { DatasetLayout.isField($0.key) && header.contains($0.value) }
    let suggested = (suggestion?.columns() ?? [:]).filter { !known.values.contains($0.value) || $0.key == "image" }
    var layout = DatasetLayout.table(path, columns: suggested.merging(known) { $1 })
    layout.labelRule = training?.labelRule ?? .name
    return layout
  }
}
