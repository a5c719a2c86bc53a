import DatasetSources
import Foundation

/// Finds the images of an external test set, with their classes and masks.
struct ExternalLayout {
  let dataset: ExternalDataset
  let classes: [String]

  /// The settings of the model's training images.
  let training: DatasetSettings

  func manifest() throws -> DatasetManifest {
    var (settings, manifest) = try firstLayout()

    if dataset.maskFolder != nil {
      try settings.applyAnnotations(to: &manifest)
    } else if manifest.entries.allSatisfy({ $0.mask == nil }) {
      _ = try settings.addRecognizedMasks(to: &manifest)
    }
    return manifest
  }

  /// Returns the only class whose name differs from a label at most in case; `nil` if there is none.
  static func className(spelled label: String, among classes: [String]) -> String? {
    let matches = classes.filter { $0.lowercased() == label.lowercased() }
    return matches.count == 1 ? matches[0] : matches.first { $0 == label }
  }

  /// Tries the ways in which the dataset may define its classes.
  private func firstLayout() throws -> (DatasetSettings, DatasetManifest) {
    var isFolder: ObjCBool = false
    let path = URL(fileURLWithPath: dataset.path).path
    guard FileManager.default.fileExists(atPath: path, isDirectory: &isFolder) else {
      throw DatasetError(dataset.path, "no such folder")
    }
    guard isFolder.boolValue else {
      if let format = dataset.tableFormat { return try layout(.table(path: path, format: format)) }
      return try layout(guessed: .table(path: path, format: DatasetTables.format(path: path) ?? TableFormat()))
    }
    if var source = dataset.patterns {
      if source.masks != nil, !source.namesLabel { source.maskClass = training.source.maskClass }
      return try layout(.patterns(source))
    }
    if case .patterns(let source) = training.source {
      // The patterns of the training images have been checked by a person, unlike a proposal.
      if let found = (try? layout(.patterns(source.moved(to: path)))) ?? proposedLayout(of: path) { return found }
    }
    if let table = try DatasetTables.withCommonNames(in: path) { return try layout(guessed: table) }
    do {
      return try layout(.folder(path: path))
    } catch {
      guard let found = proposedLayout(of: path) else { throw error }
      return found
    }
  }

  private func proposedLayout(of folder: String) -> (DatasetSettings, DatasetManifest)? {
    DatasetSurvey.patterns(for: folder).flatMap { try? layout(.patterns($0)) }
  }

  /// Reads a table whose columns were guessed. Its views and its kind of labels are taken from the training images.
  private func layout(guessed source: DatasetSource) throws -> (DatasetSettings, DatasetManifest) {
    guard case .table(let path, var format) = source, case .table(_, let trainingFormat) = training.source else {
      return try layout(source)
    }
    format.singleLabel = trainingFormat.singleLabel
    if let view = trainingFormat.columns[.view], TableSuggestion(path: path)?.header.contains(view) == true {
      format.columns[.view] = view
    }
    format.labelThreshold = trainingFormat.labelThreshold
    return try layout(.table(path: path, format: format))
  }

  private func layout(_ source: DatasetSource) throws -> (DatasetSettings, DatasetManifest) {
    var settings = DatasetSettings(source: source)
    settings.classes = classes
    settings.maskFolder = dataset.maskFolder
    settings.maskSearch = dataset.maskFolder == nil ? .automatic : nil
    if source.maskClass != nil { settings.maskValues = training.maskValues }
    let manifest = try settings.addingMaskClasses(to: settings.manifest())
    guard Set(manifest.entries.map(\.label)).contains(where: { Self.className(spelled: $0, among: classes) != nil })
    else {
      let expected = classes.prefix(20).map(quoted).joined(separator: ", ")
      throw DatasetError(dataset.path, "no images of the classes \(expected)")
    }
    return (settings, manifest)
  }
}
