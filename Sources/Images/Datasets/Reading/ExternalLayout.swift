import DatasetSources
import Foundation

/// Lists the images of an external test set that have the classes of a model, with their masks and patients.
struct ExternalLayout {
  let dataset: ExternalDataset
  let classes: [String]

  /// The settings of the model's training images.
  let training: DatasetSettings

  /// - Parameter warn: receives a line for images that are left out because they are absent.
  func entries(warn: (String) -> Void) throws -> [ManifestEntry] {
    var (settings, manifest) = try firstLayout()
    if let note = manifest.absenceNote { warn("\(dataset.path): \(note)") }
    if dataset.maskFolder != nil {
      try settings.applyAnnotations(to: &manifest)
    } else if manifest.entries.allSatisfy({ $0.mask == nil }) {
      _ = try settings.addRecognizedMasks(to: &manifest)
    }
    return assigningPatients(manifest.entries.filter { classes.contains($0.label) })
  }

  /// Tries the ways in which the dataset may define its classes.
  private func firstLayout() throws -> (DatasetSettings, DatasetManifest) {
    var isFolder: ObjCBool = false
    let path = URL(fileURLWithPath: dataset.path).path
    guard FileManager.default.fileExists(atPath: path, isDirectory: &isFolder) else {
      throw DatasetError(dataset.path, "no such folder")
    }
    guard isFolder.boolValue else {
      guard dataset.labelPattern == nil else {
        throw DatasetError(dataset.path, "the table defines the classes: remove --labels")
      }
      if let format = dataset.tableFormat { return try layout(.table(path: path, format: format)) }
      return try layout(guessed: .table(path: path, format: DatasetTables.format(path: path) ?? TableFormat()))
    }
    if let pattern = dataset.labelPattern { return try layout(.folder(path: path), labelPattern: pattern) }
    if let table = try DatasetTables.withCommonNames(in: path) { return try layout(guessed: table) }
    do {
      return try layout(.folder(path: path))
    } catch {
      if let table = try DatasetTables.namingImages(in: path) { return try layout(guessed: table) }
      guard let pattern = training.labelPattern else { throw error }
      return try layout(.folder(path: path), labelPattern: pattern)
    }
  }

  /// Reads a table whose columns were guessed. Its views and single label are those of the training images.
  private func layout(guessed source: DatasetSource) throws -> (DatasetSettings, DatasetManifest) {
    guard case .table(let path, var format) = source, case .table(_, let trainingFormat) = training.source else {
      return try layout(source)
    }
    format.singleLabel = trainingFormat.singleLabel
    if let view = trainingFormat.columns[.view], TableSuggestion(path: path)?.header.contains(view) == true {
      format.columns[.view] = view
    }
    return try layout(.table(path: path, format: format))
  }

  private func layout(
    _ source: DatasetSource, labelPattern: PathPattern? = nil
  ) throws -> (DatasetSettings, DatasetManifest) {
    var settings = DatasetSettings(source: source)
    settings.classes = classes
    settings.filePattern = dataset.filePattern
    settings.labelPattern = labelPattern
    settings.maskFolder = dataset.maskFolder
    settings.maskSearch = dataset.maskFolder == nil ? .automatic : nil
    let manifest = try settings.manifest()
    guard manifest.entries.contains(where: { classes.contains($0.label) }) else {
      let expected = classes.prefix(20).map(quoted).joined(separator: ", ")
      throw DatasetError(dataset.path, "no images of the classes \(expected)")
    }
    return (settings, manifest)
  }

  /// Finds the patients of files in their paths, unless a table names them: by the rule of the training images, or by
  /// names such as `patient07`.
  private func assigningPatients(_ entries: [ManifestEntry]) -> [ManifestEntry] {
    guard !entries.contains(where: \.patient.isNamed) else { return entries }
    let patients: [Patient?]
    if let rule = training.patients {
      patients = rule.patients(inPaths: entries.map(\.name)).map { $0.map(Patient.named) }
    } else {
      patients = entries.map { entry in
        let parts = ImageNameParts(path: entry.name, className: entry.label)
        let key = ImageNameParts.words.lazy.compactMap { word in parts.number(after: word).map { word[0] + $0 } }.first
        return key.map(Patient.recognized)
      }
    }
    return zip(entries, patients).map { original, patient in
      var entry = original
      entry.patient = patient ?? entry.patient
      return entry
    }
  }
}
