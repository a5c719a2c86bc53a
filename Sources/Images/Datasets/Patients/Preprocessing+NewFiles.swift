import DatasetSources
import Documents

extension Preprocessing {
  /// The patterns that extract the patients from the paths of new images. Invalid patterns, as in a damaged model file,
  /// are dropped.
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
        which is unlikely: training patients have at most \(format.patients.maxFileCount.counted("file")). State the \
        patients with --patients or in a table, or add --patients none
        """
    }
    return nil
  }

  /// Returns the layout of a table of new images. Columns have the names that they had in the training table, or else
  /// their standard names.
  func layout(ofTable path: String) -> DatasetLayout {
    let training = settings.source.layout
    let header = (try? CSVTable.read(path) { !CSVTable.containsImageName($0) })?.columns ?? []
    let columns = (training?.table?.columns ?? [:]).filter { field, name in
      DatasetLayout.isReservedField(field) && TableColumns.index(of: name, among: header) != nil
    }
    var layout = DatasetLayout.table(path, columns: columns)
    layout.labelRule = training?.labelRule ?? .name
    return layout
  }

  /// Returns the layout of a folder of new images that has a `metadata.csv`; `nil` if it has none.
  func layout(ofMetadataIn folder: String) -> DatasetLayout? {
    guard let path = DatasetLayout.metadataTable(in: folder)?.table?.path else { return nil }
    var layout = layout(ofTable: path)
    layout.hasMaskFolder = true
    return layout
  }
}
