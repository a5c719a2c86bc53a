import DatasetSources
import Documents
import Foundation
import Images

/// Looks for splits and patients in the lists and tables that a dataset has, but that the study file does not name.
struct UnusedTables {
  /// An image, and the cells that an unused table has about it.
  private typealias Row = (entry: ManifestEntry, cells: [String])

  private let settings: DatasetSettings
  private let manifest: DatasetManifest
  private let images: StoredImages
  private let index: ImageNameIndex

  /// Returns warnings about unused lists and tables.
  /// - Parameters:
  ///   - files: see `DatasetSettings.filesBelowRoot`.
  ///   - images: the images, with their splits.
  static func warnings(
    among files: [String], _ settings: DatasetSettings, _ manifest: DatasetManifest, _ images: StoredImages
  ) -> [ManifestNote] {
    guard let layout = settings.source.layout else { return [] }
    let used = settings.metadataPaths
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
        guard layout.table == nil, manifest.randomSplits.contains(.training), ColumnDetector.isTable(path) else {
          return []
        }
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

  /// Returns the images that the rows of a table name, each with its first row.
  private func rowsOfImages(in list: ImageNameList) -> [Row] {
    zip(list.names, list.table.rows).compactMap { image, row in
      (try? index.indices(of: image, location: ""))?.first.map { (entry: images.entries[$0], cells: row.cells) }
    }.uniqued(by: \.entry.name)
  }

  /// Returns each image with the first row of its patient; `nil` if the table has no column of known patients, or if
  /// another column names most images.
  private func rowsOfPatients(in list: ImageNameList) -> [Row]? {
    let titles = list.table.columns
    let stated = manifest.columnNames.patient.flatMap(titles.firstIndex)
    guard manifest.patients != nil, let column = stated ?? titles.firstIndex(where: ColumnMeaning.namesPatient),
      column == list.column || 2 * rowsOfImages(in: list).count <= images.entries.count
    else { return nil }
    let rows = Dictionary(grouping: list.table.rows) { TextNormalization.normalizedPatient($0.cells[column]) }
    return images.entries.uniqued(by: \.name).compactMap { entry in
      entry.patient.name.flatMap(TextNormalization.normalizedPatient).flatMap { rows[$0]?.first }
        .map { (entry, $0.cells) }
    }
  }

  private func problems(with list: ImageNameList) -> [String] {
    let table = list.table
    let name = quoted(URL(filePath: table.file).lastPathComponent)
    let isRandom =
      manifest.randomSplits.count == DatasetSplit.allCases.count && settings.folds?.areGiven != true
      && settings.splitFiles == nil
    let loss = "is not used, and images are split at random. To compare with published results,"
    if let split = DatasetSplit(inNameOf: table.file), split != .training {
      let rows = rowsOfImages(in: list)
      let own = settings.source.layout?.table?.path.flatMap(ColumnDetector.init)
      let isAlike = own.flatMap { ColumnDetector(path: table.file)?.isSplit(of: $0) } ?? false
      // A list that contains all images, or only one class, is not a split. It serves another task, such as
      // segmentation.
      let isSubset = rows.count < images.entries.count && Set(rows.map(\.entry.classes)).count > 1
      guard isRandom, rows.isEmpty ? isAlike : isSubset else { return [] }
      return ["\(name) \(loss) \(rows.isEmpty ? "add it to `table`, and " : "")set `split: {test: FILE}`."]
    }
    let rows = rowsOfPatients(in: list) ?? rowsOfImages(in: list)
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
  /// Returns the relative paths of all files below the root of the dataset; none for arrays. The root may be a large
  /// project, so this is called once, when the images are prepared.
  func filesBelowRoot() -> [String] {
    source.layout.flatMap { try? FileTree(below: URL(filePath: $0.root), skipsUnreadable: true).inputFiles } ?? []
  }

  /// The tables, lists, annotations and folders of masks that the settings name.
  package var metadataPaths: [String] {
    let tables = [source.layout?.table, source.layout?.maskTable].flatMap { $0?.paths ?? [] }
    return tables + (splitFiles?.entries.map(\.path) ?? []) + [annotations, maskFolder].compactMap(\.self)
  }
}
