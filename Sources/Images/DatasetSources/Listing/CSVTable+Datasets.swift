import Documents

/// Reads the tables of datasets, and merges groups of their columns into the columns `box` and `label`.
extension CSVTable {
  /// The maximum size of a file. A table with 300,000 long paths has about 40 MB.
  private static let maxBytes = 200_000_000

  /// The normalized names of the columns of a box: two corners, or the top left corner and the size.
  private static let boxFormats: [(names: [String], hasSize: Bool)] = [
    (["xmin", "ymin", "xmax", "ymax"], false), (["x1", "y1", "x2", "y2"], false),
    (["left", "top", "right", "bottom"], false), (["x", "y", "width", "height"], true), (["x", "y", "w", "h"], true),
    (["bboxx", "y", "w", "h"], true),  // The header `Bbox [x,y,w,h]` of NIH ChestX-ray.
  ]

  /// Reads a CSV file without its empty rows, which spreadsheet programs may write.
  static func read(_ path: String, isHeader: ([String]) -> Bool = { _ in true }) throws -> CSVTable {
    var table = try withErrorLocation(path) {
      let data = try DocumentFile.data(path: path, expected: "a CSV file", maxBytes: maxBytes)
      return try CSVTable(parsing: data, file: path, isHeader: isHeader)
    }
    table.rows.removeAll { $0.cells.allSatisfy { $0.allSatisfy(\.isWhitespace) } }
    return table
  }

  /// Whether a row has the name of an image file, and therefore is not a header.
  static func containsImageName(_ cells: [String]) -> Bool {
    cells.contains { ImageFileName(trimmed($0)).fileExtension != nil }
  }

  private var normalizedNames: [String] { columns.map(TableColumns.normalized) }

  /// The four columns that together contain a box; `nil` if there are none.
  private var boxColumns: (indices: [Int], hasSize: Bool)? {
    for (names, hasSize) in Self.boxFormats {
      let indices = names.compactMap { normalizedNames.firstIndex(of: $0) }
      if indices.count == names.count { return (indices, hasSize) }
    }
    return nil
  }

  /// Whether a file is a table whose column names suggest boxes, even in an unsupported form.
  package static func seemsToHaveBoxes(_ path: String) -> Bool {
    guard let table = try? read(path) else { return false }
    let names: Set = ["box", "boxes", "bbox", "bboxes", "boundingbox", "bboxx", "xmin", "xcenter", "centerx"]
    return table.boxColumns != nil || !names.isDisjoint(with: table.normalizedNames)
  }

  /// A note on how the coordinates of boxes are interpreted; `nil` if the names of their columns are unambiguous.
  var boxNote: ManifestNote? {
    guard let (indices, hasSize) = boxColumns else {
      return "Boxes are read as left, top, right and bottom. For sizes, use columns `x`, `y`, `width` and `height`."
    }
    guard hasSize else { return nil }
    let names = indices.prefix(2).map { quoted(columns[$0]) }.list("and")
    let advice = "If they are its center, subtract half of its size."
    return "The columns \(names) are read as the top left corner of a box. \(advice)"
  }

  /// Merges the four columns of a box into a column `box`, unless the table has a column of boxes or of masks.
  /// - Parameter mapping: the columns that the study file selects, by field.
  mutating func mergeBoxColumns(mapping: [String: String] = [:]) {
    let hasRegions = ["mask", "box"].contains { mapping[$0] != nil || normalizedNames.contains($0) }
    guard !hasRegions, let (indices, hasSize) = boxColumns,
      !indices.contains(where: { mapping.values.contains(columns[$0]) })
    else { return }
    merge(indices, into: "box") { cells in
      guard hasSize, !trimmed(cells.joined()).isEmpty else { return cells.joined(separator: " ") }
      let numbers = cells.map(trimmed).compactMap(decimalNumber)
      // The slashes make the box invalid, so that it is reported instead of being read as two corners.
      guard numbers.count == 4 else { return cells.joined(separator: " / ") }
      return "\(numbers[0]) \(numbers[1]) \(numbers[0] + numbers[2]) \(numbers[1] + numbers[3])"
    }
  }

  /// Decodes one-hot encoded classes into a column `label`, unless the table or the study's `mapping` has one.
  mutating func mergeOneHotColumns(mapping: [String: String] = [:]) {
    guard mapping["label"] == nil, TableColumns.suggestion(for: "label", among: columns) == nil,
      let indices = oneHotColumns, hasOnlyKnownColumns(besides: indices, mapping: mapping)
    else { return }
    let classes = indices.map { columns[$0] }
    merge(indices, into: "label") { cells in
      zip(classes, cells).first { _, cell in decimalNumber(trimmed(cell)) == 1 }?.0 ?? ""
    }
  }

  var namedColumns: [Int] { columns.indices.filter { !columns[$0].isEmpty } }

  /// The columns that contain only 0 and 1; `nil` unless there are several, and each row has exactly one 1 in them.
  private var oneHotColumns: [Int]? {
    let binary = namedColumns.filter { column in rows.allSatisfy { [0, 1].contains($0.number(at: column)) } }
    let isOneHot = rows.allSatisfy { row in binary.count { row.number(at: $0) == 1 } == 1 }
    return binary.count > 1 && isOneHot ? binary : nil
  }

  /// Whether all other columns have a known meaning. In a table with other metadata, one-hot columns may encode an
  /// attribute such as sex instead of the label.
  private func hasOnlyKnownColumns(besides indices: [Int], mapping: [String: String]) -> Bool {
    let suggested = ["image", "patient"].compactMap { TableColumns.suggestion(for: $0, among: columns) }
    let knownNames = Array(mapping.values) + FieldName.files + FieldName.attributes + ["phase"]
    return namedColumns.allSatisfy { (indices + suggested).contains($0) || knownNames.contains(columns[$0]) }
  }

  /// Appends a column that is computed from others. Their names are cleared, since columns without a name are ignored.
  private mutating func merge(_ indices: [Int], into name: String, _ text: ([String]) -> String) {
    for index in indices {
      columns[index] = ""
    }
    columns.append(name)
    for row in rows.indices {
      rows[row].cells.append(text(indices.map { rows[row].cells[$0] }))
    }
  }
}

extension CSVTable.Row {
  func number(at column: Int) -> Double? {
    decimalNumber(trimmed(cells[column]))
  }
}
