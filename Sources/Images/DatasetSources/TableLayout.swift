import Documents
import Foundation
import Images

/// A table that lists images.
package struct TableLayout {
  /// 300,000 rows of long paths take a fifth of this.
  static let maxBytes = 200_000_000

  private let path: String
  private let format: TableFormat
  private let columns: TableColumns
  private var table: CSVTable
  private var files: TableFileFinder
  private let splits: [String: DatasetSplit]
  private var entries: [ManifestEntry] = []

  /// The indices of each file's entries, and the lines that list them.
  private var rowsByFile: [PixelSource: [(index: Int, line: Int)]] = [:]

  /// The rows whose images are absent.
  private var absentRows: [Row] = []

  private var unusableFiles: [UnusableFile] = []

  /// The cells of the images that have the label `format.singleLabel`, in any of their rows.
  private var imagesWithLabel: Set<String> = []

  static func manifest(path: String, format: TableFormat) throws -> DatasetManifest {
    var layout = try TableLayout(path: path, format)
    let columns = layout.columns
    let rows = layout.table.rows.map { Row(cells: $0.cells, columns: columns, path: path, line: $0.line) }
    try layout.findImagesWithLabel(in: rows)
    for row in rows {
      do {
        try layout.add(row)
      } catch {
        layout.unusableFiles.append(try UnusableFile(row[.image] ?? "", error))
      }
    }
    if layout.entries.isEmpty { try UnusableFiles(layout.unusableFiles).check(skipping: false) }
    if layout.entries.isEmpty, let row = layout.absentRows.first {
      throw layout.files.folder.missingFileError(row[.image] ?? "", location: row.location(of: .image))
    }
    return layout.manifest
  }

  private init(path: String, _ format: TableFormat) throws {
    self.path = path
    self.format = format
    let folder =
      if let root = format.root {
        DatasetFolder(URL(fileURLWithPath: root), followsLinks: true)
      } else {
        DatasetFolder(
          URL(fileURLWithPath: path).deletingLastPathComponent(),
          advice: "To allow it, set `root` to the folder where the table's paths begin")
      }
    var files = TableFileFinder(folder)
    (table, columns) = try Self.read(path, format, files: &files)
    self.files = files
    guard !table.rows.isEmpty else { throw DatasetError(path, "the table has no rows") }
    guard table.rows.count <= DatasetManifest.maxImages else {
      throw DatasetError(path, expected: "at most \(DatasetManifest.maxImages) rows", found: "\(table.rows.count)")
    }
    if let index = columns[.split] {
      let names = table.rows.map { trimmed($0.cells[index]) }
      splits = DatasetSplit.splits(named: Set(names))
    } else {
      splits = [:]
    }
  }

  /// Whether the first row has a file name, which no header has.
  static func isFirstRowData(_ cells: [String]) -> Bool {
    cells.contains { ImageFileName(trimmed($0)).fileExtension != nil }
  }

  private static func read(
    _ path: String, _ format: TableFormat, files: inout TableFileFinder
  ) throws -> (CSVTable, TableColumns) {
    var hasHeader = true
    var table = try withErrorLocation(path) {
      let data = try DocumentFile.data(path: path, expected: "a CSV file", maxBytes: maxBytes)
      return try CSVTable(parsing: data, file: path) { cells in
        hasHeader = !isFirstRowData(cells)
        // The names of files may lack their extension.
        if hasHeader, let number = format.columns[.image].flatMap({ Int($0) }), (1...cells.count).contains(number) {
          hasHeader = (try? files.file(trimmed(cells[number - 1]), role: .image, location: path)) == nil
        }
        return hasHeader
      }
    }
    table.removeEmptyRows()
    if hasHeader { table.joinColumns(format) }
    if hasHeader, format.columns[.label] == nil, TableColumns.suggestion(for: .label, among: table.columns) == nil {
      try SeveralLabels.rejectColumns(of: table)
    }
    var columns = try TableColumns(table.columns, format, hasHeader: hasHeader, path: path)
    columns.findPhases(in: table.rows)
    return (table, columns)
  }

  /// The format of a table with common column names, wherever its images are; `nil` for other tables.
  package static func commonFormat(path: String) -> TableFormat? {
    guard var table = try? CSVTable(path: path) else { return nil }
    var format = TableFormat()
    table.removeEmptyRows()
    table.joinColumns(format)
    guard let columns = TableColumns.suggestions(for: table.columns) else { return nil }
    format.columns = columns
    return format
  }

  /// The format of a table with common column names; `nil` if it does not list existing images.
  package static func suggestedFormat(path: String) -> TableFormat? {
    guard let format = commonFormat(path: path), let layout = try? TableLayout(path: path, format),
      let row = layout.table.rows.first,
      let image = layout.columns[.image]
    else { return nil }
    var files = layout.files
    guard (try? files.file(trimmed(row.cells[image]), role: .image, location: path)) != nil else { return nil }
    guard layout.columns[.mask] == nil, layout.columns[.box] == nil else { return format }
    var suggestion = TableSuggestion(path: path)
    return suggestion?.addingMaskColumn(to: format) ?? format
  }

  /// The manifest, with the entries of each volume adjacent, so that each volume is read once.
  private var manifest: DatasetManifest {
    var order: [PixelSource: Int] = [:]
    for entry in entries where order[entry.pixels] == nil {
      order[entry.pixels] = order.count
    }
    let sorted = entries.enumerated().sorted { first, second in
      // Every file has a position in `order`.
      (order[first.element.pixels] ?? 0, first.offset) < (order[second.element.pixels] ?? 0, second.offset)
    }
    var manifest = DatasetManifest(
      entries: sorted.map(\.element), randomSplits: [], suspectedPatientColumn: suspectedPatientColumn)
    manifest.unusableFiles = unusableFiles
    manifest.classOrder = format.singleLabel.map(SeveralLabels.classes)
    if let first = absentRows.first {
      let note = Self.absenceNote(absentRows.count, of: table, example: first[.image] ?? "", line: first.line)
      manifest.absenceNote = note
      manifest.notes.append(.omission(note))
    }
    if !columns.unused.isEmpty {
      manifest.notes.append("Unused columns of the table: \(TableColumns.list(columns.unused)).")
    }
    if table.encoding == .windows1252 {
      manifest.notes.append("The table is not in UTF-8. It was read as \(table.encoding.rawValue).")
    }
    return manifest
  }

  /// The note for rows whose images are absent.
  static func absenceNote(_ count: Int, of table: CSVTable, example: String, line: Int) -> String {
    """
    Left out \(count) of \(table.rows.count.counted("row")) of the table, whose images are absent, such as \
    \(quoted(example)) in line \(line).
    """
  }

  /// The column that probably contains the patient, if several images have the same value in this column.
  private var suspectedPatientColumn: String? {
    guard let index = columns.suspectedPatientIndex, Set(table.rows.map { $0.cells[index] }).count < table.rows.count
    else { return nil }
    return table.columns[index]
  }

  /// A row whose cells are read by the purpose of their column.
  private struct Row {
    let cells: [String]
    let columns: TableColumns
    let path: String
    let line: Int

    var location: String { "\(path) line \(line)" }

    /// The text in a column; `nil` for an empty cell, or if the table does not have the column.
    subscript(_ column: TableFormat.Column) -> String? {
      guard let text = columns[column].map({ trimmed(cells[$0]) }), !text.isEmpty else { return nil }
      return text
    }

    func location(of column: TableFormat.Column) -> String {
      "\(location): column \(quoted(columns.name(of: column)))"
    }

    func error(_ column: TableFormat.Column, expected: String) -> DatasetError {
      DatasetError(location(of: column), expected: expected, found: self[column].map(quoted) ?? "an empty cell")
    }
  }

  private mutating func findImagesWithLabel(in rows: [Row]) throws {
    guard let label = format.singleLabel else { return }
    let labels = rows.map { SeveralLabels.labels(in: $0[.label] ?? "") }
    for (row, rowLabels) in zip(rows, labels) where rowLabels.contains(label) {
      imagesWithLabel.insert(row[.image] ?? "")
    }
    guard imagesWithLabel.isEmpty else { return }
    let known = TableColumns.list(Set(labels.joined()).sorted())
    throw DatasetError(path, "`single_label`: no image has the label \(quoted(label)); the table has \(known)")
  }

  private mutating func add(_ row: Row) throws {
    guard let (pixels, name) = try file(.image, of: row) else {
      absentRows.append(row)
      return
    }
    let spelling = row[.label] ?? ""
    // An image has a single label if any of its rows has it.
    let others = imagesWithLabel.contains(row[.image] ?? "") ? [format.singleLabel ?? ""] : []
    let label = try format.className(labels: [spelling] + others, location: row.location(of: .label))
    var slice: Int?
    if let text = row[.slice] {
      guard let number = Int(text), number >= 0 else { throw row.error(.slice, expected: "a slice number from 0") }
      slice = number
    }
    var split: DatasetSplit?
    if columns[.split] != nil {
      split = row[.split].flatMap { splits[$0] }
      guard split != nil else { throw row.error(.split, expected: DatasetSplit.expectedNames) }
    }
    let patient = row[.patient].map(Patient.named) ?? .unknown(file: name)
    var entry = ManifestEntry(
      pixels: pixels, mask: try mask(of: row, image: pixels), slice: slice, label: label, patient: patient,
      split: split,
      group: row[.group], view: row[.view], location: row.location, name: name)
    entry.site = row[.site]
    entry.labelSpelling = spelling
    try append(entry, line: row.line)
  }

  /// Returns `nil` if the file is absent.
  private mutating func file(_ column: TableFormat.Column, of row: Row) throws -> (pixels: PixelSource, path: String)? {
    guard let path = row[column] else { throw row.error(column, expected: "a path") }
    let role: TableFileFinder.Role = column == .mask ? .mask : .image
    if let series = try files.folder.series(path, location: row.location(of: column)) {
      return (series, files.folder.relativePath(path))
    }
    guard let file = try files.file(path, role: role, location: row.location(of: column)) else { return nil }
    guard let pixels = PixelSource(file: file.url) else {
      if let problem = ImageFileName.unsupportedFormatProblem(file.path) {
        throw DatasetError(row.location(of: column), problem).caused(by: .unsupportedFile)
      }
      throw row.error(column, expected: "a \(ImageFileName.formats) file").caused(by: .unsupportedFile)
    }
    return (pixels, file.path)
  }

  private mutating func mask(of row: Row, image: PixelSource) throws -> MaskSource? {
    if let text = row[.box] {
      guard row[.mask] == nil else { throw row.error(.box, expected: "an empty cell, as the image has a mask") }
      guard !image.isVolume else { throw row.error(.box, expected: "an empty cell, as the image is a volume") }
      guard let shape = MaskShape(boxText: text) else {
        throw row.error(.box, expected: "left, top, right and bottom in pixels, such as `10 20 110 80`")
      }
      return .shapes([shape])
    }
    guard let maskPath = row[.mask] else { return nil }
    do {
      return .pixels(try maskFile(maskPath, of: row, image: image))
    } catch let error as DatasetError where error.defect != nil {
      return .unusable(error)
    }
  }

  private mutating func maskFile(_ maskPath: String, of row: Row, image: PixelSource) throws -> PixelSource {
    guard let mask = try file(.mask, of: row)?.pixels else {
      throw files.folder.missingFileError(maskPath, location: row.location(of: .mask))
    }
    // If there is no file at the mask's path, a file with the same name is used, which can be the image.
    guard mask != image else {
      throw row.error(.mask, expected: "another file than the image").caused(by: .missingMask)
    }
    guard mask.canBeMask(of: image) else {
      throw row.error(.mask, expected: image.isVolume ? "a volume like the image" : "an image file like the image")
        .caused(by: .unsupportedMask)
    }
    return mask
  }

  /// Adds an entry, or adds its objects to an earlier entry for the same image. Rejects images with different entries,
  /// which would count twice or be in two splits, and volumes of two patients.
  private mutating func append(_ entry: ManifestEntry, line: Int) throws {
    let others = rowsByFile[entry.pixels] ?? []
    // A row without a slice number selects slices by the settings. The selection could include the slice of another
    // row.
    let same = others.first { other in
      let otherSlice = entries[other.index].slice
      return entry.slice == nil || otherSlice == nil || otherSlice == entry.slice
    }
    if let same {
      guard entries[same.index].addObjects(of: entry) else {
        var problem = "the image is already listed in line \(same.line)"
        if entries[same.index].label != entry.label, !entry.label.isEmpty, format.labelThreshold == nil {
          problem += " with another label, but \(SeveralLabels.problem). \(SeveralLabels.advice(label: entry.label))"
        }
        throw DatasetError(entry.location, problem)
      }
      return
    }
    if let first = others.first, entries[first.index].patient != entry.patient {
      throw DatasetError(
        entry.location,
        expected: "\(entries[first.index].patient.description) as in line \(first.line) for the same image",
        found: entry.patient.description)
    }
    rowsByFile[entry.pixels, default: []].append((entries.count, line))
    entries.append(entry)
  }
}

extension ManifestEntry {
  /// Adds the objects in another row of a table. Returns `false` if the rows differ in anything else.
  fileprivate mutating func addObjects(of other: ManifestEntry) -> Bool {
    guard (slice, label, patient, split, group) == (other.slice, other.label, other.patient, other.split, other.group)
    else { return false }
    switch (mask, other.mask) {
    case (.shapes(let shapes)?, .shapes(let others)?): mask = .shapes(shapes + others)
    case (nil, .shapes?): mask = other.mask
    default: return other.mask == nil || other.mask == mask
    }
    return true
  }
}

/// Returns a cell without surrounding spaces.
func trimmed(_ cell: String) -> String {
  cell.trimmingCharacters(in: .whitespaces)
}
