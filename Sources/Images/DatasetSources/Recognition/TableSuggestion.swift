import Documents
import Foundation

/// Finds the columns of a table that name files, by their cells.
package struct TableSuggestion {
  /// The number of rows that are sampled. It is large, since only a few of the listed images may have been downloaded.
  private static let sampleSize = 200

  private let path: String

  /// The table, with the first row among its rows, since it may be no header.
  private let table: CSVTable

  private var files: TableFileFinder

  /// Fails if the file is no table.
  package init?(path: String) {
    guard let data = try? DocumentFile.data(path: path, expected: "a CSV file", maxBytes: TableLayout.maxBytes),
      let table = try? CSVTable(parsing: data, file: path, isHeader: { _ in false })
    else { return nil }
    self.path = path
    self.table = table
    files = TableFileFinder(DatasetFolder(URL(fileURLWithPath: path).deletingLastPathComponent()))
  }

  /// Whether a path has the extension of a table, and is not hidden.
  package static func isTable(_ path: String) -> Bool {
    let name = NSString(string: path)
    return !name.lastPathComponent.hasPrefix(".") && ["csv", "tab", "tsv"].contains(name.pathExtension.lowercased())
  }

  /// The cells of the first row.
  package var header: [String] { table.rows[0].cells.map(trimmed) }

  /// Returns the format with the column that names most images; `nil` if none names any. The label may be missing.
  package mutating func format() -> TableFormat? {
    let counts = header.indices.map { fileCount(inColumn: $0, role: .image) }
    guard let maxCount = counts.max(), maxCount > 1, let image = counts.firstIndex(of: maxCount) else { return nil }
    let firstCell = header[image]
    let hasHeader = !TableLayout.isFirstRowData(header) && !namesFile(firstCell, role: .image)
    var format = TableFormat()
    guard hasHeader else {
      format.columns[.image] = "\(image + 1)"
      if header.count == 2 { format.columns[.label] = "\(2 - image)" }
      return format
    }
    format.columns = TableColumns.suggestions(for: header, image: image)
    return addingMaskColumn(to: format)
  }

  /// Adds a column such as `mask_filename` to a format without masks, if all its sampled cells name files.
  mutating func addingMaskColumn(to format: TableFormat) -> TableFormat {
    let names = header
    guard !names.contains(where: { ["mask", "box"].contains($0.lowercased()) }) else { return format }
    var format = format
    for (index, name) in names.enumerated() where name.lowercased().contains("mask") {
      let cellCount = sample(ofColumn: index).count
      guard !format.columns.values.contains(name), cellCount > 1, fileCount(inColumn: index, role: .mask) == cellCount
      else { continue }
      format.columns[.mask] = name
      break
    }
    return format
  }

  /// Returns a sample of the distinct cells of a column, without the first row and without empty cells.
  private func sample(ofColumn index: Int) -> Set<String> {
    let rows = Array(table.rows.dropFirst()).evenSample(of: Self.sampleSize)
    return Set(rows.map { trimmed($0.cells[index]) }).subtracting([""])
  }

  private mutating func fileCount(inColumn index: Int, role: TableFileFinder.Role) -> Int {
    var count = 0
    for cell in sample(ofColumn: index) where namesFile(cell, role: role) {
      count += 1
    }
    return count
  }

  /// Whether a cell names an image file. Masks are no images, even if the cell has their exact path.
  private mutating func namesFile(_ cell: String, role: TableFileFinder.Role) -> Bool {
    guard let file = try? files.file(cell, role: role, location: path), PixelSource(file: file.url) != nil else {
      return false
    }
    return role == .mask || (try? files.isMask(file.path)) == false
  }
}
