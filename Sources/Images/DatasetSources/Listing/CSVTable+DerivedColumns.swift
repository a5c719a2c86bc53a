import Documents

/// Merges groups of columns into the columns `box` and `label`.
extension CSVTable {
  /// The normalized names of columns that contain two corners of a box.
  private static let cornerNames = [
    ["xmin", "ymin", "xmax", "ymax"], ["x1", "y1", "x2", "y2"], ["left", "top", "right", "bottom"],
  ]

  /// The normalized names of columns that contain the top left corner and the size of a box.
  private static let sizeNames = [["x", "y", "width", "height"], ["x", "y", "w", "h"], ["bboxx", "y", "w", "h"]]

  private var normalizedNames: [String] { columns.map(TableColumns.normalized) }

  /// The four columns that together contain a box; `nil` if there are none.
  private var boxColumns: (indices: [Int], hasSize: Bool)? {
    let names = (Self.cornerNames + Self.sizeNames).first(where: Set(normalizedNames).isSuperset)
    return names.map { ($0.compactMap(normalizedNames.firstIndex), Self.sizeNames.contains($0)) }
  }

  /// Whether the names of some columns suggest boxes, even in an unsupported form.
  var seemsToHaveBoxes: Bool {
    let names: Set = ["box", "boxes", "bbox", "bboxes", "boundingbox", "bboxx", "xmin", "xcenter", "centerx"]
    return boxColumns != nil || !names.isDisjoint(with: normalizedNames)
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
  /// - Parameter explicit: the columns that the study file selects, by field.
  mutating func mergeBoxColumns(explicit: [String: String] = [:]) {
    let hasMasks = ["mask", "box"].contains { explicit[$0] != nil || normalizedNames.contains($0) }
    guard !hasMasks, let (indices, hasSize) = boxColumns,
      !indices.contains(where: { explicit.values.contains(columns[$0]) })
    else { return }
    merge(indices, into: "box") { cells in
      let numbers = cells.compactMap { Double($0) }
      guard hasSize, numbers.count == 4 else { return cells.joined(separator: " ") }
      return "\(numbers[0]) \(numbers[1]) \(numbers[0] + numbers[2]) \(numbers[1] + numbers[3])"
    }
  }

  /// Decodes one-hot encoded classes into a column `label`, unless the table has one.
  /// - Parameter explicit: the columns that the study file selects, by field.
  mutating func mergeOneHotColumns(explicit: [String: String] = [:]) {
    func number(_ cell: String) -> Double? {
      decimalNumber(trimmed(cell))
    }

    guard explicit["label"] == nil, TableColumns.suggestion(for: "label", among: columns) == nil else { return }
    let named = columns.indices.filter { !columns[$0].isEmpty }
    let binary = named.filter { column in rows.allSatisfy { [0, 1].contains(number($0.cells[column])) } }
    let isOneHot = rows.allSatisfy { row in binary.count { number(row.cells[$0]) == 1 } == 1 }
    // If the table has unknown columns, those such as `male` and `female` are probably not the classes.
    let suggested = ["image", "patient"].compactMap { TableColumns.suggestion(for: $0, among: columns) }
    let knownNames = Array(explicit.values) + FieldTable.fileFields + DatasetLayout.reservedFields + ["phase"]
    let areAllKnown = named.allSatisfy { (binary + suggested).contains($0) || knownNames.contains(columns[$0]) }
    guard binary.count > 1, isOneHot, areAllKnown else { return }
    let classes = binary.map { columns[$0] }
    merge(binary, into: "label") { cells in cells.firstIndex { number($0) == 1 }.map { classes[$0] } ?? "" }
  }

  /// Appends a column that is computed from others. These lose their names, which hides them, but keep their indices.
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
