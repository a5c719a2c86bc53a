import Documents
import Foundation

/// Proposes the columns of a table that names files, by their names and by their cells.
package struct TableSuggestion {
  /// The number of rows that are sampled. It is large, since only a few of the listed images may have been downloaded.
  private static let sampleSize = 200

  /// The table, with the first row among its rows, since it may be no header.
  private let table: CSVTable

  private var files: TableFileFinder

  /// Fails if the file is no table.
  package init?(path: String) {
    guard let table = try? FieldTable.read(path, isHeader: { _ in false }), !table.rows.isEmpty else { return nil }
    self.table = table
    files = TableFileFinder(DatasetFolder(URL(fileURLWithPath: path).deletingLastPathComponent()))
  }

  /// Whether a path has the extension of a table, and is not hidden.
  package static func isTable(_ path: String) -> Bool {
    let name = NSString(string: path)
    return !name.lastPathComponent.hasPrefix(".") && ["csv", "tab", "tsv"].contains(name.pathExtension.lowercased())
  }

  /// Returns whether a file is a table whose header suggests boxes.
  package static func seemsToHaveBoxes(_ path: String) -> Bool {
    (try? FieldTable.read(path))?.seemsToHaveBoxes == true
  }

  /// The columns of a table with common names for images and labels, wherever its images are; `nil` for other tables.
  package static func commonColumns(in path: String) -> [String: String]? {
    guard var table = try? FieldTable.read(path) else { return nil }
    table.joinBoxColumns(stated: [:])
    table.joinClassColumns(stated: [:])
    let names = table.columns
    guard let image = TableColumns.suggestion(for: "image", among: names),
      names.count == 2 || TableColumns.suggestion(for: "label", among: names) != nil
    else { return nil }
    return TableColumns.suggestions(for: names, image: image)
  }

  /// The layout of a table with common column names; `nil` if its first row names no existing image.
  package static func layout(withCommonNamesIn path: String) -> DatasetLayout? {
    guard var suggestion = TableSuggestion(path: path), let columns = suggestion.columnsByName() else { return nil }
    return .table(path, columns: columns)
  }

  /// The cells of the first row.
  package var header: [String] { table.rows[0].cells.map(trimmed) }

  /// Returns the field `columns` of a study file: by common names, or else with the image column inferred from the
  /// cells. It is `nil` if no column names images, and may lack the label.
  package mutating func columns() -> [String: String]? {
    if let columns = columnsByName() { return columns }
    let counts = header.indices.map { fileCount(inColumn: $0, role: .image) }
    guard let maxCount = counts.max(), maxCount > 0, let image = counts.firstIndex(of: maxCount) else { return nil }
    guard FieldTable.isData(header) || namesFile(header[image], role: .image) else {
      return addingMaskColumn(to: TableColumns.suggestions(for: header, image: image))
    }
    // Without a header, a study file numbers the columns from 1. Of two columns, the other one has the labels.
    return header.count == 2 ? ["image": "\(image + 1)", "label": "\(2 - image)"] : ["image": "\(image + 1)"]
  }

  private mutating func columnsByName() -> [String: String]? {
    guard let columns = Self.commonColumns(in: table.file), table.rows.count > 1,
      let image = TableColumns.index(of: columns["image"] ?? "image", among: header),
      (try? files.scan(trimmed(table.rows[1].cells[image]), role: .image, location: table.file)) != nil
    else { return nil }
    return addingMaskColumn(to: columns)
  }

  /// Adds a column such as `mask_filename` if the table has no other masks, and all its sampled cells name files.
  private mutating func addingMaskColumn(to columns: [String: String]) -> [String: String] {
    let names = header
    guard !names.contains(where: { ["mask", "box"].contains($0.lowercased()) }) else { return columns }
    for (index, name) in names.enumerated() where name.lowercased().contains("mask") && !columns.values.contains(name) {
      let cellCount = sample(ofColumn: index).count
      guard cellCount > 1, fileCount(inColumn: index, role: .mask) == cellCount else { continue }
      return columns.merging(["mask": name]) { $1 }
    }
    return columns
  }

  /// Returns a sample of the distinct cells of a column, without the first row and without empty cells.
  private func sample(ofColumn index: Int) -> Set<String> {
    let rows = Array(table.rows.dropFirst()).evenSample(of: Self.sampleSize)
    return Set(rows.map { trimmed($0.cells[index]) }).subtracting([""])
  }

  private mutating func fileCount(inColumn index: Int, role: TableFileFinder.Role) -> Int {
    sample(ofColumn: index).count { namesFile($0, role: role) }
  }

  /// Whether a cell names an image file. Masks are no images, even if the cell has their exact path.
  private mutating func namesFile(_ cell: String, role: TableFileFinder.Role) -> Bool {
    guard let scan = try? files.scan(cell, role: role, location: table.file) else { return false }
    return role == .mask || (try? files.isMask(scan.name)) == false
  }
}
