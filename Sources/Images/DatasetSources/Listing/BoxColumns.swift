import Documents

/// Four columns of a table that together contain a bounding box, such as `xmin`, `ymin`, `xmax` and `ymax`.
struct BoxColumns {
  /// The normalized names of the columns of a box: two corners, or the top left corner and the size.
  private static let formats: [(names: [String], hasSize: Bool)] = [
    (["xmin", "ymin", "xmax", "ymax"], false), (["x1", "y1", "x2", "y2"], false),
    (["left", "top", "right", "bottom"], false), (["x", "y", "width", "height"], true), (["x", "y", "w", "h"], true),
    (["bboxx", "y", "w", "h"], true),  // The header `Bbox [x,y,w,h]` of NIH ChestX-ray.
  ]

  let indices: [Int]
  let names: [String]

  /// Whether the last two columns are the width and the height, instead of the second corner.
  let hasSize: Bool

  /// Returns the box columns among the names in a header; `nil` if there are none.
  static func find(in header: [String]) -> BoxColumns? {
    let normalized = header.map(lettersAndDigits)
    for (names, hasSize) in formats {
      let indices = names.compactMap { normalized.firstIndex(of: $0) }
      guard indices.count == names.count else { continue }
      return BoxColumns(indices: indices, names: indices.map { header[$0] }, hasSize: hasSize)
    }
    return nil
  }

  /// Returns the box in a row; `nil` if its cells do not describe one.
  func box(in row: CSVTable.Row) -> MaskShape? {
    guard hasSize else { return MaskShape(boxText: indices.map { row.cells[$0] }.joined(separator: " ")) }
    let numbers = indices.compactMap(row.number)
    guard numbers.count == indices.count else { return nil }
    let (left, top, width, height) = (numbers[0], numbers[1], numbers[2], numbers[3])
    return MaskShape(boxCorners: [left, top, left + width, top + height])
  }
}
