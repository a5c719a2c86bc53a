import Documents
import Foundation

/// Proposes the columns of a table that lists files, by their names and by their cells.
package struct ColumnDetector {
  /// The number of rows that are sampled. It is large, since only a few of the listed images may have been downloaded.
  private static let sampleSize = 200

  /// The table, with the first row among its rows, since it may not be a header.
  private let table: CSVTable

  /// The finder builds its index on first use, so the queries below are mutating.
  private var files: TableFileFinder

  /// Fails if the file is not a table.
  package init?(path: String) {
    guard let table = try? CSVTable.read(path, isHeader: { _ in false }), !table.rows.isEmpty else { return nil }
    self.table = table
    files = TableFileFinder(DatasetFolder(URL(fileURLWithPath: path).deletingLastPathComponent()))
  }

  /// Whether a path has the extension of a table, and is not hidden.
  package static func isTable(_ path: String) -> Bool {
    let name = NSString(string: path)
    return !name.lastPathComponent.hasPrefix(".") && ["csv", "tab", "tsv"].contains(name.pathExtension.lowercased())
  }

  /// Returns the `columns` key from well-known names such as `filename` and `class`, or `nil`. It checks no cells.
  package static func wellKnownColumns(in path: String) -> [String: String]? {
    guard var table = try? CSVTable.read(path) else { return nil }
    table.mergeBoxColumns()
    table.mergeOneHotColumns()
    let names = table.columns
    guard let image = TableColumns.suggestion(for: FieldName.image, among: names),
      names.count == 2 || TableColumns.suggestion(for: FieldName.label, among: names) != nil
    else { return nil }
    return TableColumns.suggestions(for: names, image: image)
  }

  /// Returns the layout of a table with well-known column names; `nil` if the image in its first row does not exist.
  package static func layout(withWellKnownNamesIn path: String) -> DatasetLayout? {
    guard var suggestion = ColumnDetector(path: path), let columns = suggestion.columnsByName() else { return nil }
    return .table(path, columns: columns)
  }

  /// The cells of the first row.
  package var header: [String] { table.rows[0].cells.map(trimmed) }

  /// Returns the `columns` key of a study file: by well-known names, or else with the image column inferred from
  /// the cells. It is `nil` if no column lists images, and may lack the label.
  package mutating func columns() -> [String: String]? {
    if let columns = columnsByName() { return columns }
    let counts = header.indices.map { sample(ofColumn: $0).count { cell in refersToFile(cell, kind: .image) } }
    guard let maxCount = counts.max(), maxCount > 0, let image = counts.firstIndex(of: maxCount) else { return nil }
    let hasHeader = !CSVTable.containsImageName(header) && !refersToFile(header[image], kind: .image)
    if hasHeader { return addingMaskColumn(to: TableColumns.suggestions(for: header, image: image)) }
    // Without a header, the columns are named by their numbers. Of two columns, the other one has the labels.
    var columns = [FieldName.image: table.columns[image]]
    if header.count == 2 { columns[FieldName.label] = table.columns.first { $0 != table.columns[image] } }
    return columns
  }

  /// Returns the columns with well-known names, if the image in the first row below the header exists.
  private mutating func columnsByName() -> [String: String]? {
    guard table.rows.count > 1, let columns = Self.wellKnownColumns(in: table.file) else { return nil }
    guard let image = TableColumns.index(of: columns[FieldName.image] ?? "image", among: header) else { return nil }
    let firstImage = try? files.findScan(trimmed(table.rows[1].cells[image]), kind: .image, location: table.file)
    return firstImage == nil ? nil : addingMaskColumn(to: columns)
  }

  /// Adds a column such as `mask_filename` if the table has no other masks, and all its sampled cells refer to files.
  private mutating func addingMaskColumn(to columns: [String: String]) -> [String: String] {
    guard !header.contains(where: { [FieldName.mask, FieldName.box].contains($0.lowercased()) }) else { return columns }
    for (index, name) in header.enumerated() where name.lowercased().contains("mask") {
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
    guard let scan = try? files.findScan(cell, kind: kind, location: table.file) else { return false }
    if kind == .mask { return true }
    guard let masks = try? files.index().masks else { return false }
    return !masks.paths.contains(scan.name)
  }
}
