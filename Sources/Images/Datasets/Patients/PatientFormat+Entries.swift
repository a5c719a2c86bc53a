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
    // A model needs patients only if they have several files and one class each. The slices of a single volume belong
    // together without a patient name, and in a multi-label dataset the findings belong to images, not to patients.
    isRequired =
      settings.label == nil && Self.canLearn(from: Set(entries.map(\.pixels)).count, ofPatients: patients.count)
      && patients.allSatisfy { Set($0.map(\.label)).count == 1 }
    if isRequired { views = Self.views(among: entries.compactMap(\.view)) }
  }

  /// Returns an error message if the new images lack the patients or views that the model needs, with advice on how to
  /// supply them. Returns `nil` if nothing is missing.
  func problem(with entries: [ManifestEntry]) -> String? {
    // A single file needs no name of its patient, since there is nothing to combine it with.
    guard isRequired, Set(entries.map(\.pixels)).count > 1 else { return nil }
    let example = quoted(entries[0].path)
    let fields = views.isEmpty ? ["patient"] : ["patient", "view"]
    let pattern = fields.map { "{\($0)}" }.joined(separator: "_") + (views.isEmpty ? "_*" : ".*")
    let advice = """
      Describe the ends of the paths with --patients, such as '\(pattern)', or pass a table with the columns \
      \((["image"] + fields).map(quoted).list("and")). To classify each file on its own, add --patients none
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
