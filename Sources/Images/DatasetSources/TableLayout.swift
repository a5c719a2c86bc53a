import Documents
import Foundation
import Images

/// A table that lists images.
package struct TableLayout {
  /// 300,000 rows of long paths take a fifth of this.
  private static let maxBytes = 200_000_000

  private let path: String
  private let format: TableFormat
  private let columns: TableColumns
  private var table: CSVTable
  private var files: TableFileFinder
  private let splits: [String: DatasetSplit]
  private var entries: [ManifestEntry] = []

  /// For each file, the indices of its entries and the lines that list them.
  private var rowsByFile: [PixelSource: [(index: Int, line: Int)]] = [:]

  static func manifest(path: String, format: TableFormat) throws -> DatasetManifest {
    var layout = try TableLayout(path: path, format)
    for row in layout.table.rows {
      try layout.add(row)
    }
    return layout.manifest
  }

  private init(path: String, _ format: TableFormat) throws {
    self.path = path
    self.format = format
    (table, columns) = try Self.read(path, format)
    guard !table.rows.isEmpty else { throw DatasetError(path, "the table has no rows") }
    guard table.rows.count <= DatasetManifest.maxImages else {
      throw DatasetError(path, expected: "at most \(DatasetManifest.maxImages) rows", found: "\(table.rows.count)")
    }
    let folder =
      if let root = format.root {
        DatasetFolder(URL(fileURLWithPath: root), followsLinks: true)
      } else {
        DatasetFolder(
          URL(fileURLWithPath: path).deletingLastPathComponent(),
          advice: "To allow it, set `root` to the folder where the table's paths begin")
      }
    files = TableFileFinder(folder)
    if let index = columns[.split] {
      let names = table.rows.map { trimmed($0.cells[index]) }
      splits = DatasetSplit.splits(named: Set(names))
    } else {
      splits = [:]
    }
  }

  private static func read(_ path: String, _ format: TableFormat) throws -> (CSVTable, TableColumns) {
    var hasHeader = true
    var table = try withErrorLocation(path) {
      let data = try DocumentFile.data(path: path, expected: "a CSV file", maxBytes: maxBytes)
      return try CSVTable(parsing: data, file: path) { cells in
        // A header contains no file name.
        hasHeader = !cells.contains { ImageFileName(trimmed($0)).fileExtension != nil }
        return hasHeader
      }
    }
    table.removeEmptyRows()
    if hasHeader { table.joinColumns(format) }
    var columns = try TableColumns(table.columns, format, hasHeader: hasHeader, path: path)
    columns.findPhases(in: table.rows)
    return (table, columns)
  }

  /// The format of a table with common column names; `nil` if it does not list existing images.
  package static func suggestedFormat(path: String) -> TableFormat? {
    guard var table = try? CSVTable(path: path) else { return nil }
    var format = TableFormat()
    table.removeEmptyRows()
    table.joinColumns(format)
    guard let columns = TableColumns.suggestions(for: table.columns) else { return nil }
    format.columns = columns
    guard let layout = try? TableLayout(path: path, format), let row = layout.table.rows.first,
      let image = layout.columns[.image]
    else { return nil }
    var files = layout.files
    return (try? files.file(trimmed(row.cells[image]), location: path)) == nil ? nil : format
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
    if !columns.unused.isEmpty {
      manifest.notes.append("Unused columns of the table: \(TableColumns.list(columns.unused)).")
    }
    if table.encoding == .windows1252 {
      manifest.notes.append("The table is not in UTF-8. It was read as \(table.encoding.rawValue).")
    }
    return manifest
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
    let location: String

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

  private mutating func add(_ tableRow: CSVTable.Row) throws {
    let row = Row(cells: tableRow.cells, columns: columns, location: "\(path) line \(tableRow.line)")
    let (pixels, name) = try file(.image, of: row)
    // Images without a label are left out later.
    let label = row[.label] ?? ""
    guard label.isEmpty || ClassName.isValid(label) else { throw row.error(.label, expected: ClassName.requirement) }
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
    try append(
      ManifestEntry(
        pixels: pixels, mask: mask(of: row, image: pixels), slice: slice, label: className(label, row),
        patient: patient, split: split, group: row[.group], view: row[.view], location: row.location, name: name),
      line: tableRow.line)
  }

  private mutating func file(_ column: TableFormat.Column, of row: Row) throws -> (pixels: PixelSource, path: String) {
    guard let path = row[column] else { throw row.error(column, expected: "a path") }
    let file = try files.file(path, location: row.location(of: column))
    guard let pixels = PixelSource(file: file.url) else {
      throw row.error(column, expected: "a \(ImageFileName.formats) file")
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
    guard row[.mask] != nil else { return nil }
    let mask = try file(.mask, of: row).pixels
    // If there is no file at the mask's path, a file with the same name is used, which can be the image.
    guard mask != image else { throw row.error(.mask, expected: "another file than the image") }
    guard mask.isVolume == image.isVolume else {
      throw row.error(.mask, expected: image.isVolume ? "a volume like the image" : "an image file like the image")
    }
    return .pixels(mask)
  }

  /// The label, or one of two classes if there is a threshold.
  private func className(_ label: String, _ row: Row) throws -> String {
    guard let threshold = format.labelThreshold, !label.isEmpty else { return label }
    guard let number = decimalNumber(label) else {
      throw row.error(.label, expected: "a number, as `label_threshold` is set")
    }
    return "\(number < threshold ? "below" : "from") \(String(format: "%g", threshold))"
  }

  /// Adds an entry, or its objects to that of the same image. Rejects images with different entries, which would count
  /// twice or be in two splits, and volumes of two patients.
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
        throw DatasetError(entry.location, "the image is already listed in line \(same.line)")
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

/// Without surrounding spaces.
func trimmed(_ cell: String) -> String {
  cell.trimmingCharacters(in: .whitespaces)
}

/// Finds the image files that a table names: at their path or, in the folder and its subfolders, at a path that ends
/// with it, also without the extension or in another case or Unicode form.
struct TableFileFinder {
  private let folder: DatasetFolder

  /// The image files below the folder by name without extension, in any Unicode form; `nil` until they are needed.
  private var filesByName: [Substring: [String]]?

  init(_ folder: DatasetFolder) {
    self.folder = folder
  }

  /// Finds a file, and its path relative to the folder.
  mutating func file(_ path: String, location: String) throws -> (url: URL, path: String) {
    let isForeign = folder.relativePath(path).hasPrefix("/") && DatasetFolder.resolve(path) == nil
    if !isForeign, let url = try folder.existingFile(path, location: location) {
      return (url, folder.relativePath(path))
    }
    // Tables from Windows have backslashes.
    let components = path.split { $0 == "/" || $0 == "\\" }.filter { $0 != "." }.map(String.init)
    // The first folders of a path, such as `/kaggle/input`, may exist only on another computer.
    for start in components.indices.dropFirst().dropLast() {
      let rest = components[start...].joined(separator: "/")
      if let url = try folder.existingFile(rest, location: location) { return (url, rest) }
    }
    let isAbsolute = isForeign || components.first?.wholeMatch(of: /[A-Za-z]:/) != nil
    let matches = try matches(components, isAbsolute: isAbsolute)
    guard let match = matches.first, let url = try folder.existingFile(match, location: location) else {
      throw folder.missingFileError(path, location: location)
    }
    guard matches.count == 1 else {
      throw DatasetError(
        location,
        "\(matches.count) files match \(quoted(path)), such as \(quoted(match)) and \(quoted(matches[1])). "
          + "Set `root` to the folder with the right files")
    }
    return (url, match)
  }

  private mutating func matches(_ components: [String], isAbsolute: Bool) throws -> [String] {
    guard let last = components.last else { return [] }
    let name = ImageFileName(last)
    if filesByName == nil {
      let files = try FileTree(below: folder.url, skipsUnreadable: true).files.filter(ImageFileName.isVisibleImage)
      filesByName = Dictionary(grouping: files) { Self.name(of: $0).stem }
    }
    let candidates = (filesByName?[name.stem] ?? []).filter { candidate in
      name.fileExtension == nil || Self.name(of: candidate).fileExtension == name.fileExtension
    }

    // The number of folders, from the innermost one, that a file has in common with the path in the table.
    func agreement(_ candidate: String) -> Int {
      let folders = candidate.split(separator: "/").dropLast().reversed()
      return zip(folders, components.dropLast().reversed()).prefix { $0 == $1 }.count
    }

    let minAgreement = isAbsolute ? candidates.map(agreement).max() ?? 0 : components.count - 1
    return candidates.filter { agreement($0) >= minAgreement }
  }

  private static func name(of path: String) -> ImageFileName {
    ImageFileName(path.lastIndex(of: "/").map { String(path[path.index(after: $0)...]) } ?? path)
  }
}
