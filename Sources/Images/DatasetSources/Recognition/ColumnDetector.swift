import Documents
import Foundation

/// Infers which columns of a CSV table have the image files, the labels and the masks. The names in the header are
/// tried first. If they do not help, the image column is the one whose cells most often refer to image files.
package struct ColumnDetector {
  /// Column names by field name, as in `columns` of a study file: `["image": "filename", "label": "class"]`. A field
  /// is omitted if its column has the field's own name.
  package typealias Mapping = [String: String]

  /// The maximum number of tables in a folder that are tried. A folder may have one per image.
  package static let maxTableCount = 20

  /// The number of rows that are sampled. It is large, since only a few of the listed images may have been downloaded.
  private static let sampleSize = 200

  /// The cells of the first row, which may or may not be a header.
  package let firstRow: [String]

  /// The table as if it had no header: its rows include the first, and its columns are named by their numbers.
  private let table: CSVTable

  /// The finder builds its index on first use, so the queries below are mutating.
  private var files: TableFileFinder

  /// Fails if the file is not a table.
  package init?(path: String) {
    guard let table = try? CSVTable.read(path, isHeader: { _ in false }), !table.rows.isEmpty else { return nil }
    self.table = table
    firstRow = table.rows[0].cells.map(trimmed)
    files = TableFileFinder(DatasetFolder(URL(fileURLWithPath: path).deletingLastPathComponent()))
  }

  /// Returns whether this can be another split of a table: it has the columns that are called labels there, or else all
  /// columns, with values in those that are mostly filled there. The blank test set of a competition is none.
  package func isSplit(of other: ColumnDetector) -> Bool {
    let labels = other.firstRow.indices.filter { TableColumns.isAlias(other.firstRow[$0], for: FieldName.label) }
    return (labels.isEmpty ? Array(other.firstRow.indices) : labels).allSatisfy { index in
      guard let own = firstRow.firstIndex(of: other.firstRow[index]) else { return false }
      return filledCount(ofColumn: own) > 0 || 2 * other.filledCount(ofColumn: index) < other.table.rows.count
    }
  }

  private func filledCount(ofColumn index: Int) -> Int {
    table.rows.dropFirst().count { !$0.cells[index].isEmpty }
  }

  /// Whether a path has the extension of a table, and is not hidden.
  package static func isTable(_ path: String) -> Bool {
    let name = NSString(string: path)
    return !name.lastPathComponent.hasPrefix(".") && ["csv", "tab", "tsv"].contains(name.pathExtension.lowercased())
  }

  /// Returns the layout of a table that lists images, without its labels and patients; `nil` for other files.
  package static func layout(listingImagesIn path: String) -> DatasetLayout? {
    var detector = ColumnDetector(path: path)
    guard let columns = detector?.columns() else { return nil }
    return .table(path, columns: columns.filter { FieldName.files.contains($0.key) })
  }

  /// Returns the inferred columns, which may lack the label; `nil` if no column lists images.
  package mutating func columns() -> Mapping? {
    columnsFromHeader() ?? columnsFromCells()
  }

  /// Returns the columns with well-known names, if the image in the row below the header exists.
  private mutating func columnsFromHeader() -> Mapping? {
    guard table.rows.count > 1, let columns = Self.wellKnownColumns(in: table.file) else { return nil }
    let imageColumnName = columns[FieldName.image, default: FieldName.image]
    guard let image = TableColumns.index(of: imageColumnName, among: firstRow) else { return nil }
    let firstImage = try? files.findImage(trimmed(table.rows[1].cells[image]), kind: .image, location: table.file)
    return firstImage == nil ? nil : addingMaskColumn(to: columns)
  }

  /// Returns the columns for well-known names such as `filename` and `class`, without looking for any image.
  ///
  /// It reads the file as a dataset does, with a header and with one-hot columns merged, since the names must be those
  /// that the dataset will have.
  package static func wellKnownColumns(in path: String) -> Mapping? {
    guard var table = try? CSVTable.read(path) else { return nil }
    table.mergeBoxColumns()
    table.mergeOneHotColumns()
    let names = table.columns
    guard let image = TableColumns.suggestion(for: FieldName.image, among: names) else { return nil }
    let hasLabel = names.count == 2 || TableColumns.suggestion(for: FieldName.label, among: names) != nil
    return hasLabel ? TableColumns.suggestions(for: names, image: image) : nil
  }

  /// Returns the columns if the image column is taken to be one with many references to images.
  private mutating func columnsFromCells() -> Mapping? {
    let counts = firstRow.indices.map { sample(ofColumn: $0).count { cell in refersToFile(cell, kind: .image) } }
    guard let maxCount = counts.max(), maxCount > 0, let fullest = counts.firstIndex(of: maxCount) else { return nil }
    let titles = zip(firstRow, counts).map { 3 * $1 >= maxCount ? $0 : "" }
    let image = TableColumns.suggestion(for: FieldName.image, among: titles) ?? fullest
    let hasHeader = !CSVTable.containsImageName(firstRow) && !refersToFile(firstRow[image], kind: .image)
    if hasHeader { return addingMaskColumn(to: TableColumns.suggestions(for: firstRow, image: image)) }
    // Without a header, the label column is known only if it is the only other one.
    var columns = [FieldName.image: table.columns[image]]
    if firstRow.count == 2 { columns[FieldName.label] = table.columns.first { $0 != table.columns[image] } }
    return columns
  }

  /// Adds a column such as `mask_filename` if all its sampled cells refer to files. A table with a column named `mask`
  /// or `box` already has masks, and needs no entry for them.
  private mutating func addingMaskColumn(to columns: Mapping) -> Mapping {
    if firstRow.contains(where: { [FieldName.mask, FieldName.box].contains($0.lowercased()) }) { return columns }
    for (index, name) in firstRow.enumerated() where name.lowercased().contains("mask") {
      let cells = sample(ofColumn: index)
      guard !columns.values.contains(name), cells.count > 1 else { continue }
      if cells.allSatisfy({ refersToFile($0, kind: .mask) }) { return columns.merging([FieldName.mask: name]) { $1 } }
    }
    return columns
  }

  /// Returns a sample of the distinct cells of a column, without the first row and without empty cells.
  private func sample(ofColumn index: Int) -> Set<String> {
    let rows = Array(table.rows.dropFirst()).evenlySpacedSample(of: Self.sampleSize)
    return Set(rows.map { trimmed($0.cells[index]) }).subtracting([""])
  }

  /// Whether a cell refers to a file of some kind. A mask never counts as an image, even if its exact path is listed.
  private mutating func refersToFile(_ cell: String, kind: TableFileFinder.FileKind) -> Bool {
    guard let file = try? files.findImage(cell, kind: kind, location: table.file) else { return false }
    if kind == .mask { return true }
    guard let masks = try? files.index().masks else { return false }
    return !masks.paths.contains(file.name)
  }
}
