import DatasetSources
import Documents

extension Preprocessing {
  /// The patterns that extract the patients from the paths of new images. Invalid patterns, as in a damaged model file,
  /// are dropped, which leads to an error later if the model needs patients.
  var patientPatterns: [WildcardPattern] { format.patients.patterns.compactMap { try? WildcardPattern($0) } }

  /// Returns an error message if the model's patterns seem to merge different patients into one, and otherwise `nil`.
  func mergingProblem(in entries: [ManifestEntry]) -> String? {
    let endings = patientPatterns.map { $0.values(atEndOf: entries.map(\.path)) }
    let named = entries.indices.filter { index in
      entries[index].patient.isNamed && endings.contains { $0[index]?["patient"] == entries[index].patient.name }
    }
    let byPatient = Dictionary(grouping: named.map { entries[$0] }) { $0.patient.name ?? "" }
    // If all files belong to a single patient, a wrong pattern is more likely than if one patient among several has
    // many files, so the limit is stricter.
    let limit = format.patients.maxFileCount * (byPatient.count == 1 ? 1 : 2)
    for (name, files) in byPatient.sorted(by: { $0.key < $1.key }) {
      let count = Set(files.map(\.path)).count
      guard count > limit || (count > 1 && ClassName.matching(name, among: format.classes) != nil) else { continue }
      return """
        by the model's pattern, \(count) files such as \(quoted(files[0].path)) are one patient, \(quoted(name)), \
        which is unlikely: training patients have at most \(format.patients.maxFileCount.counted("file")). Describe \
        the ends of the paths with --patients, such as '\(format.patients.patterns.last ?? "")' if that is right, or \
        add --patients none
        """
    }
    return nil
  }

  /// Returns the layout of a table of new images. Columns are recognized by the names that they had in the training
  /// table, by their default names, or by other common names.
  func layout(ofTable path: String) -> DatasetLayout {
    let training = settings.source.layout
    var suggestion = ColumnDetector(path: path)
    let header = suggestion?.firstRow ?? []
    let known = (training?.table?.columns ?? [:]).filter { DatasetLayout.isReservedField($0.key) }
      .compactMapValues { TableColumns.index(of: $0, among: header).map { header[$0] } }
    let suggested = (suggestion?.columns() ?? [:]).filter { !known.values.contains($0.value) || $0.key == "image" }
    var layout = DatasetLayout.table(path, columns: suggested.merging(known) { $1 })
    layout.labelRule = training?.labelRule ?? .name
    return layout
  }
}
