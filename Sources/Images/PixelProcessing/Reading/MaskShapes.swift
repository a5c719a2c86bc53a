import DatasetSources

/// Draws shapes on a mask of a size. Pixels whose center is in a shape get its value; later shapes cover earlier ones.
/// - Parameter imageSize: the size of the image in its file, as displayed. Shapes without a size are in pixels of this
///   image.
func draw(_ shapes: [MaskShape], on mask: inout [UInt8], _ size: PixelSize, imageSize: PixelSize) {
  for shape in shapes {
    let units = shape.imageSize ?? imageSize
    let canvas = Canvas(
      height: size.rows, width: size.columns, yScale: Double(size.rows) / Double(units.rows),
      xScale: Double(size.columns) / Double(units.columns))
    canvas.fill(shape.outline) { row, columns in
      for column in columns {
        mask[row * size.columns + column] = shape.value
      }
    }
  }
}

/// An image on which outlines are filled.
private struct Canvas {
  let height: Int
  let width: Int

  // Pixels per unit of the outline's coordinates.
  let yScale: Double
  let xScale: Double

  /// Calls `body` with ranges of pixels in the outline: a row and its columns.
  func fill(_ outline: Outline, _ body: (_ row: Int, _ columns: Range<Int>) -> Void) {
    switch outline {
    case .box(let left, let top, let right, let bottom):
      // Some files exchange opposite corners, or have a negative width.
      let columns = Self.pixels(from: min(left, right) * xScale, to: max(left, right) * xScale, count: width)
      for row in Self.pixels(from: min(top, bottom) * yScale, to: max(top, bottom) * yScale, count: height) {
        body(row, columns)
      }
    case .polygons(let polygons):
      for polygon in polygons {
        fill(polygon, body)
      }
    case .runs(let runs):
      // Run lengths refer to an image of `runs.size`. Each mask column gets the runs of the image column at its center.
      let scale = Double(height) / Double(runs.size.rows)
      for column in 0..<width {
        for rows in runs.rows(inColumn: (2 * column + 1) * runs.size.columns / (2 * width)) {
          let start = Double(rows.lowerBound) * scale
          let end = Double(rows.upperBound) * scale
          for row in Self.pixels(from: start, to: end, count: height) {
            body(row, column..<column + 1)
          }
        }
      }
    }
  }

  /// Fills a polygon by the even-odd rule: the line through the centers of a row enters or leaves it at each edge.
  private func fill(_ polygon: [Outline.Point], _ body: (_ row: Int, _ columns: Range<Int>) -> Void) {
    var crossings = [[Double]](repeating: [], count: height)
    for (start, end) in zip(polygon, polygon.dropFirst() + polygon.prefix(1)) {
      let (upper, lower) = start.y < end.y ? (start, end) : (end, start)
      for row in Self.pixels(from: upper.y * yScale, to: lower.y * yScale, count: height) {
        let fraction = ((Double(row) + 0.5) / yScale - upper.y) / (lower.y - upper.y)
        crossings[row].append((upper.x + fraction * (lower.x - upper.x)) * xScale)
      }
    }
    for (row, crossings) in crossings.enumerated() {
      let sorted = crossings.sorted()
      for index in stride(from: 1, to: sorted.count, by: 2) {
        body(row, Self.pixels(from: sorted[index - 1], to: sorted[index], count: width))
      }
    }
  }

  /// The pixels with centers between two positions, in a row or column of `count` pixels.
  private static func pixels(from start: Double, to end: Double, count: Int) -> Range<Int> {
    // The first pixel whose center is at or after the position. `Int` would crash for NaN and large numbers.
    func first(_ position: Double) -> Int {
      guard position > 0.5 else { return 0 }
      return position - 0.5 < Double(count) ? Int((position - 0.5).rounded(.up)) : count
    }

    let lower = first(start)
    return lower..<max(lower, first(end))
  }
}

/// Draws the `irrelevantBoxes` of a dataset over the contents of masks.
/// Their coordinates refer to the size of the image in its file.
package func markingIgnoredBoxes(
  of settings: DatasetSettings, in masks: [[UInt8]], _ size: PixelSize, imageSize: PixelSize
) -> [[UInt8]] {
  guard !settings.irrelevantBoxes.isEmpty, let irrelevantBoxValue = settings.maskValues.irrelevantBoxValue else {
    return masks
  }
  let shapes = settings.irrelevantBoxes.map { box in
    MaskShape(
      value: irrelevantBoxValue,
      outline: .box(
        left: Double(box.left), top: Double(box.top), right: Double(box.right), bottom: Double(box.bottom)))
  }
  // A mask file may use `irrelevantBoxValue` for another region. These pixels get the nearest other value of the same
  // region, which is also the most similar weight. They keep their value if the region has no other.
  var valuesInFiles = settings.maskValues
  valuesInFiles.irrelevantBoxValue = nil
  let regions = valuesInFiles.regionByValue
  let candidates = (0...255).filter { $0 != irrelevantBoxValue && regions[$0] == regions[Int(irrelevantBoxValue)] }
  let nearest = candidates.min { abs($0 - Int(irrelevantBoxValue)) < abs($1 - Int(irrelevantBoxValue)) }
  let equivalent = nearest.map { UInt8($0) } ?? irrelevantBoxValue
  return masks.map { mask in
    var mask = mask.map { $0 == irrelevantBoxValue ? equivalent : $0 }
    draw(shapes, on: &mask, size, imageSize: imageSize)
    return mask
  }
}

extension PixelStack {
  /// A mask of zeros for each slice.
  package var emptyMasks: [[UInt8]] {
    Array(repeating: [UInt8](repeating: 0, count: size.rows * size.columns), count: slices.count)
  }
}
