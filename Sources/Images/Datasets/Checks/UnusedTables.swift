import DatasetSources
import Documents
import Foundation
import Images

/// Looks for splits and patients in the lists and tables that a dataset has, but that the study file does not name.
struct UnusedTables {
  private let settings: DatasetSettings
  private let manifest: DatasetManifest
  private let images: StoredImages
  private let index: ImageNameIndex

  /// Returns warnings about unused lists and tables.
  /// - Parameter images: the images, with their splits.
  static func warnings(_ settings: DatasetSettings, _ manifest: DatasetManifest, _ images: StoredImages)
    -> [ManifestNote]
  {
    guard let layout = settings.source.layout, manifest.randomSplits.contains(.training) else { return [] }
    let used = settings.metadataPaths
    let files = (try? FileTree(below: URL(filePath: layout.root), skipsUnreadable: true).inputFiles) ?? []
    let paths = files.filter {
      ColumnDetector.isTable($0) || ($0.hasSuffix(".txt") && DatasetSplit(inNameOf: $0) != nil)
    }
    .sorted { $0.count < $1.count }.map { "\(layout.root)/\($0)" }.filter { !used.contains($0) }
    guard !paths.isEmpty else { return [] }
    let search = UnusedTables(
      settings: settings, manifest: manifest, images: images, index: ImageNameIndex(images.entries))
    let texts = paths.prefix(ColumnDetector.maxTableCount).flatMap { path -> [String] in
      do {
        return search.problems(with: try ImageNameList(path: path))
      } catch {
        guard layout.table == nil, ColumnDetector.isTable(path) else { return [] }
        let name = quoted(URL(filePath: path).lastPathComponent)
        return [
          """
          \(name) cannot be read as a table. Any labels, patients and splits in it are not used.
          """
        ]
      }
    }
    return texts.map { ManifestNote("\($0)", kind: .warning) }
  }

  private func problems(with list: ImageNameList) -> [String] {
    let table = list.table
    let name = quoted(URL(filePath: table.file).lastPathComponent)
    let rows = zip(list.names, table.rows).compactMap { image, row in
      (try? index.indices(of: image, location: ""))?.first.map { (entry: images.entries[$0], cells: row.cells) }
    }.uniqued(by: \.entry.name)
    let isRandom =
      manifest.randomSplits.count == DatasetSplit.allCases.count && settings.folds?.areGiven != true
      && settings.splitFiles == nil
    let loss = "is not used, and images are split at random. To compare with published results,"
    if let split = DatasetSplit(inNameOf: table.file), split != .training {
      let own = settings.source.layout?.table?.path.flatMap(ColumnDetector.init)
      let isAlike = own.flatMap { ColumnDetector(path: table.file)?.isSplit(of: $0) } ?? false
      // A list that contains all images, or only one class, is not a split. It serves another task, such as
      // segmentation.
      let isSubset = rows.count < images.entries.count && Set(rows.map(\.entry.classes)).count > 1
      guard isRandom, rows.isEmpty ? isAlike : isSubset else { return [] }
      return ["\(name) \(loss) \(rows.isEmpty ? "add it to `table`, and " : "")set `split: {test: FILE}`."]
    }
    guard 2 * rows.count > images.entries.count else { return [] }
    let columns = table.columns.enumerated().map { index, title in
      Identifier(name: title, cells: rows.map { $0.cells[index] })
    }
    .filter { $0.count > 1 && !manifest.columnNames.others.contains($0.name) }
    let splits = columns.filter {
      isRandom && (ColumnMeaning.namesSplits($0.name) || DatasetSplit.areNames($0.values.compactMap(\.self)))
    }
    let parts = Dictionary(images.samples.map { ($0.fileName, $0.splitOrFold) }) { first, _ in first }
    let known = manifest.patients.map { _ in Identifier(name: "", cells: rows.map { $0.entry.patient.name ?? "" }) }
    let patients = Identifier.outermost(among: columns, patients: known, classes: rows.map(\.entry.label))
      .filter { settings.patients != .eachFile && $0.dividedCount(rows.map { parts[$0.entry.name] }) > 0 }
    return patients.map {
      """
      The column \(quoted($0.name)) of \(name) is not used. If this column identifies the patient, patients are in \
      several splits, and the results are too good: add the file to `table`.
      """
    } + splits.map { "The column \(quoted($0.name)) of \(name) \(loss) add the file to `table`." }
  }
}

extension DatasetSettings {
  /// The tables, lists, annotations and folders of masks that the settings name.
  package var metadataPaths: [String] {
    let tables = [source.layout?.table, source.layout?.maskTable].flatMap { $0?.paths ?? [] }
    return tables + (splitFiles?.entries.map(\.path) ?? []) + [annotations, maskFolder].compactMap(\.self)
  }
}
