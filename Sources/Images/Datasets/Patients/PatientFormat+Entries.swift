import DatasetSources
import Documents
import Images

extension PatientFormat {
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
    if isRequired { views = Self.views(of: entries) }
  }

  static func views(of entries: [ManifestEntry]) -> [String] {
    views(byPatient: Dictionary(grouping: entries, by: \.patient).values.map { $0.compactMap(\.view) })
  }

  /// Returns an error message if new patients have several files, but none has a view that the model tells apart;
  /// otherwise `nil`.
  func missingViewsProblem(in entries: [ManifestEntry]) -> String? {
    let hasSeveralFiles = Set(entries.map(\.patient)).count < Set(entries.map(\.pixels)).count
    guard isRequired, hasSeveralFiles, !views.isEmpty,
      !entries.contains(where: { $0.view.map(views.contains) ?? false })
    else { return nil }
    let found = entries[0].view.map { "the view \(quoted($0))" } ?? "no view"
    return """
      the model needs the views \(views.map(quoted).list("and")), but \(quoted(entries[0].path)) has \(found). Add \
      `{view}` to the pattern of the patients, or a column `view` to the table
      """
  }
}
