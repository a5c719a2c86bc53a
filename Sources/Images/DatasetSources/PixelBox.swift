import Documents

/// A box in pixels of an image. It covers the columns `left..<right` and the rows `top..<bottom`.
package struct PixelBox: Codable, Sendable, Equatable {
  package var left: Int
  package var top: Int
  package var right: Int
  package var bottom: Int

  package init(left: Int, top: Int, right: Int, bottom: Int) {
    self.left = left
    self.top = top
    self.right = right
    self.bottom = bottom
  }

  var edges: [Int] { [left, top, right, bottom] }

  var isValid: Bool { edges.allSatisfy((0...PixelSize.maxEncodedSide).contains) && left < right && top < bottom }

  private init(_ field: DocumentField) throws {
    let expected = "left, top, right and bottom in pixels, such as [0, 0, 60, 20]"
    guard field.node.list?.count == 4 else { throw field.error(expected: expected) }
    let edges = try field.items(expected: expected).map { try $0.integer(in: 0...PixelSize.maxEncodedSide) }
    self.init(left: edges[0], top: edges[1], right: edges[2], bottom: edges[3])
    guard isValid else {
      throw field.error(expected: "\(expected), with left < right and top < bottom", found: "\(edges)")
    }
  }

  /// Parses the field `irrelevant_boxes`: a box such as `[0, 0, 60, 20]`, or a list of boxes.
  package static func list(_ field: DocumentField) throws -> [PixelBox] {
    let items = try field.items(expected: "boxes, or one box such as [0, 0, 60, 20]")
    // A list of numbers is a single box.
    return items[0].node.text == nil ? try items.map { try PixelBox($0) } : [try PixelBox(field)]
  }
}
