/// The center of an image: a box that is the same in all images. The rest of an image is its border.
package struct CenterBox: Codable, Sendable, Hashable {
  /// The edges, as fractions of the width and the height of a prepared image, from its top left corner.
  package let left: Double
  package let top: Double
  package let right: Double
  package let bottom: Double

  /// The box that leaves out an eighth of each side. `cluster/evidence.md` says how it was chosen.
  package static let standard = CenterBox(left: 0.125, top: 0.125, right: 0.875, bottom: 0.875)

  /// The smallest width and height of a box, and the smallest width of its widest border.
  package static let minSide = 0.05

  package init(left: Double, top: Double, right: Double, bottom: Double) {
    self.left = left
    self.top = top
    self.right = right
    self.bottom = bottom
  }

  package var edges: [Double] { [left, top, right, bottom] }

  /// Whether the box lies in the image, and has both an inside and a border.
  package var isValid: Bool {
    let lengths = [right - left, bottom - top, max(left, top, 1 - right, 1 - bottom)]
    return edges.allSatisfy((0...1).contains) && lengths.allSatisfy { $0 > Self.minSide - 1e-9 }
  }

  /// Returns the rows and the columns of the box in an image, at least one of each.
  package func pixels(height: Int, width: Int) -> (rows: Range<Int>, columns: Range<Int>) {
    func range(_ start: Double, _ end: Double, count: Int) -> Range<Int> {
      let first = min(Int((start * Double(count)).rounded()), count - 1)
      return first..<max(count - Int(((1 - end) * Double(count)).rounded()), first + 1)
    }

    return (range(top, bottom, count: height), range(left, right, count: width))
  }

  /// Returns the box in a part of an image.
  package func pixels(in part: PixelRectangle) -> PixelRectangle {
    let (rows, columns) = pixels(height: part.rows.count, width: part.columns.count)
    let top = part.rows.lowerBound
    let left = part.columns.lowerBound
    return PixelRectangle(
      rows: top + rows.lowerBound..<top + rows.upperBound,
      columns: left + columns.lowerBound..<left + columns.upperBound)
  }

  /// Returns whether each pixel is in the box: height x width.
  package func mask(in format: ImageFormat) -> [Bool] {
    pixels(in: PixelRectangle(rows: 0..<format.height, columns: 0..<format.width)).mask(in: format)
  }
}
