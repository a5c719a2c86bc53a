/// A binary mask in COCO's run-length encoding: alternating runs of background and object, in column-major order.
package struct RunLengths: Hashable, Sendable {
  package let size: PixelSize

  /// The index after the last pixel of each run, in column-major order. Runs with an odd index are inside the object.
  package let ends: [Int]

  /// - Returns: `nil` if the sum of `lengths` is not `size.rows` x `size.columns`, or a number is invalid.
  package init?(size: PixelSize, lengths: [Int]) {
    let sides = 1...PixelSize.maxEncodedSide
    guard sides.contains(size.rows), sides.contains(size.columns) else { return nil }
    let count = size.rows * size.columns
    var ends: [Int] = []
    for length in lengths {
      let start = ends.last ?? 0
      guard length >= 0, length <= count - start else { return nil }
      ends.append(start + length)
    }
    guard ends.last == count else { return nil }
    self.size = size
    self.ends = ends
  }

  /// Encodes the `pixels` of a box, row by row, whose upper left corner is at `corner` and whose rows have `width`
  /// pixels. Pixels outside the image are ignored.
  init(size: PixelSize, pixels: [Bool], width: Int, corner: Outline.Point = Outline.Point(x: 0, y: 0)) {
    // The conversion to `Int` would crash for large numbers.
    let limit = 1e9
    let top = Int(min(max(corner.y, -limit), limit))
    let left = Int(min(max(corner.x, -limit), limit))
    var isInside = [Bool](repeating: false, count: size.rows * size.columns)
    for (index, pixel) in pixels.enumerated() where pixel {
      let (row, column) = (top + index / width, left + index % width)
      guard (0..<size.rows).contains(row), (0..<size.columns).contains(column) else { continue }
      isInside[column * size.rows + row] = true
    }
    // The first run is background, even if it is empty.
    let changes = isInside.indices.filter { $0 == 0 ? isInside[0] : isInside[$0] != isInside[$0 - 1] }
    self.size = size
    ends = changes + [isInside.count]
  }

  /// Decodes COCO's compressed `counts` string, like `rleFrString` in pycocotools. Each byte minus 48 has 5 bits of a
  /// number, the least significant first, and the continuation bit 0x20. In the last byte, 0x10 is the sign. From the
  /// fourth number on, each is the difference from the length two entries earlier.
  package init?(size: PixelSize, text: String) {
    var lengths: [Int] = []
    var number = 0
    var shift = 0
    for byte in text.utf8 {
      let bits = Int(byte) - 48
      // 50 bits are far more than any length has, and cannot overflow.
      guard (0..<64).contains(bits), shift < 50 else { return nil }
      number |= (bits & 0x1f) << shift
      shift += 5
      guard bits & 0x20 == 0 else { continue }
      if bits & 0x10 != 0 { number -= 1 << shift }
      if lengths.count > 2 { number += lengths[lengths.count - 2] }
      // No run is longer than the largest mask. With this limit, the addition above cannot overflow.
      guard (0...PixelSize.maxEncodedSide * PixelSize.maxEncodedSide).contains(number) else { return nil }
      lengths.append(number)
      number = 0
      shift = 0
    }
    guard shift == 0 else { return nil }
    self.init(size: size, lengths: lengths)
  }

  /// Returns the rows of a column that are inside the object.
  package func rows(inColumn column: Int) -> [Range<Int>] {
    let start = column * size.rows
    let end = (column + 1) * size.rows
    // A binary search finds the first run that ends after the start.
    var run = 0
    var high = ends.count
    while run < high {
      let middle = (run + high) / 2
      if ends[middle] > start {
        high = middle
      } else {
        run = middle + 1
      }
    }
    var rows: [Range<Int>] = []
    var position = start
    // `run` stays a valid index, because the last run ends with the last column.
    while position < end {
      let runEnd = min(ends[run], end)
      if !run.isMultiple(of: 2), position < runEnd { rows.append(position - start..<runEnd - start) }
      position = runEnd
      run += 1
    }
    return rows
  }
}
