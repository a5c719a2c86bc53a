import Documents
import Foundation

/// Proposes the columns of a table that lists files, by their names and by their cells.
package struct TableSuggestion {
  /// The number of rows that are sampled. It is large, since only a few of the listed images may have been downloaded.
  private static let sampleSize = 200

  /// The table, with the first row among its rows, since it may not be a header.
  private let table: CSVTable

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

  /// Returns the setting `columns` from headers such as `filename` and `class`, or `nil`. It looks for no image files.
  package static func commonColumns(in path: String) -> [String: String]? {
    guard var table = try? CSVTable.read(path) else { return nil }
    table.mergeBoxColumns()
    table.mergeOneHotColumns()
    let names = table.columns
    guard let image = TableColumns.suggestion(for: "image", among: names),
      names.count == 2 || TableColumns.suggestion(for: "label", among: names) != nil
    else { return nil }
    return TableColumns.suggestions(for: names, image: image)
  }

  /// Returns the layout of a table with common column names; `nil` if the image in its first row does not exist.
  package static func layout(withCommonNamesIn path: String) -> DatasetLayout? {
    guard var suggestion = TableSuggestion(path: path), let columns = suggestion.columnsByName() else { return nil }
    return .table(path, columns: columns)
  }

  /// The cells of the first row.
  package var header: [String] { table.rows[0].cells.map(trimmed) }

  /// Returns the field `columns` of a study file: by common names, or else with the image column inferred from the
  /// cells. It is `nil` if no column lists images, and may lack the label.
  package mutating func columns() -> [String: String]? {
    if let columns = columnsByName() { return columns }
    let counts = header.indices.map { fileCount(inColumn: $0, kind: .image) }
    guard let maxCount = counts.max(), maxCount > 0, let image = counts.firstIndex(of: maxCount) else { return nil }
    guard CSVTable.containsImageName(header) || refersToFile(header[image], kind: .image) else {
      return addingMaskColumn(to: TableColumns.suggestions(for: header, image: image))
    }
    // Without a header, a study file numbers the columns from 1. Of two columns, the other one has the labels.
    return header.count == 2 ? ["image": "\(image + 1)", "label": "\(2 - image)"] : ["image": "\(image + 1)"]
  }

  private mutating func columnsByName() -> [String: String]? {
    guard let columns = Self.commonColumns(in: table.file), table.rows.count > 1,
      let image = TableColumns.index(of: columns["image"] ?? "image", among: header),
      (try? files.findScan(trimmed(table.rows[1].cells[image]), kind: .image, location: table.file)) != nil
    else { return nil }
    return addingMaskColumn(to: columns)
  }

  /// Adds a column such as `mask_filename` if the table has no other masks, and all its sampled cells refer to files.
  private mutating func addingMaskColumn(to columns: [String: String]) -> [String: String] {
    guard !header.contains(where: { ["mask", "box"].contains($0.lowercased()) }) else { return columns }
    for (index, name) in header.enumerated() where name.lowercased().contains("mask") {
      if columns.values.contains(name) { continue }
      let cellCount = sample(ofColumn: index).count
      guard cellCount > 1, fileCount(inColumn: index, kind: .mask) == cellCount else { continue }
      return columns.merging(["mask": name]) { $1 }
    }
    return columns
  }

  /// Returns a sample of the distinct cells of a column, without the first row and without empty cells.
  private func sample(ofColumn index: Int) -> Set<String> {
    let rows = Array(table.rows.dropFirst()).evenSample(of: Self.sampleSize)
    return Set(rows.map { trimmed($0.cells[index]) }).subtracting([""])
  }

  private mutating func fileCount(inColumn index: Int, kind: TableFileFinder.FileKind) -> Int {
    sample(ofColumn: index).count { refersToFile($0, kind: kind) }
  }

  /// Whether a cell refers to a file of some kind. A mask never counts as an image, even if its exact path is listed.
  private mutating func refersToFile(_ cell: String, kind: TableFileFinder.FileKind) -> Bool {
    guard let scan = try? files.findScan(cell, kind: kind, location: table.file) else { return false }
    return kind == .mask || (try? files.index().masks.paths.contains(scan.name)) == false
  }
}
