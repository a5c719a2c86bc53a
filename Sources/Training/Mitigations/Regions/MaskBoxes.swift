import Images

/// The boxes of a mask that consists of filled rectangles. An object is somewhere in each, and nothing outside them.
package struct MaskBoxes {
  /// Smaller rectangles are rather small objects, whose outline was lost when the image was resized.
  private static let minSide = 8

  /// The diameters of the middle of a box, as a fraction of its sides. Nearly all of it shows the object.
  private static let middleFraction = 0.55

  private let boxes: [(rows: Range<Int>, columns: Range<Int>)]
  private let width: Int
  private let pixelCount: Int

  /// Returns `nil` unless the relevant region of the mask consists of rectangles that do not touch each other.
  /// - Parameter mask: height x width.
  package init?(_ mask: [UInt8], _ format: ImageFormat) {
    guard !format.masksMarkIrrelevantRegion else { return nil }
    let isMember = format.membership(of: .inside)
    let width = format.width

    func isInside(_ row: Int, _ column: Int) -> Bool {
      row >= 0 && column >= 0 && isMember[Int(mask[row * width + column])]
    }

    var boxes: [(rows: Range<Int>, columns: Range<Int>)] = []
    for row in 0..<format.height {
      for column in 0..<width {
        let isHere = isInside(row, column)
        let isAbove = isInside(row - 1, column)
        let isLeft = isInside(row, column - 1)
        let count = (isHere ? 1 : 0) + (isAbove ? 1 : 0) + (isLeft ? 1 : 0) + (isInside(row - 1, column - 1) ? 1 : 0)
        // Three of four pixels are a concave corner, which all other shapes have.
        guard count != 3 else { return nil }
        guard isHere, !isAbove, !isLeft else { continue }
        let rows = row..<((row..<format.height).first { !isInside($0, column) } ?? format.height)
        let columns = column..<((column..<width).first { !isInside(row, $0) } ?? width)
        guard min(rows.count, columns.count) >= Self.minSide else { return nil }
        boxes.append((rows, columns))
      }
    }
    guard !boxes.isEmpty else { return nil }
    self.boxes = boxes
    self.width = width
    pixelCount = mask.count
  }

  /// Whether each pixel is in a box but not in its middle, so that it may or may not show the object: height x width.
  package var uncertainPixels: [Bool] {
    /// Returns the distance of a pixel from the center of a side, in radii of the middle.
    func distance(_ pixel: Int, in side: Range<Int>) -> Double {
      (Double(2 * (pixel - side.lowerBound) + 1) / Double(side.count) - 1) / Self.middleFraction
    }

    var isUncertain = [Bool](repeating: false, count: pixelCount)
    for (rows, columns) in boxes {
      for row in rows {
        for column in columns {
          let y = distance(row, in: rows)
          let x = distance(column, in: columns)
          isUncertain[row * width + column] = x * x + y * y > 1
        }
      }
    }
    return isUncertain
  }
}
