import Foundation

/// The source of an image's mask.
package enum MaskSource: Hashable {
  /// A file or an array with a value per pixel.
  case pixels(PixelSource)

  /// Several files, each with one of the objects in an image. Each pixel gets its highest value in these files.
  case files([PixelSource])

  case shapes([MaskShape])

  /// A mask that is known to be unusable before it is read, such as one that a table names but that does not exist.
  /// Reading it throws the error, which has a `defect`. It does no harm if other masks replace it, or none are read.
  case unusable(DatasetError)

  /// Creates a source from the mask files of an image, which is `unusable` unless all are volumes or all are images.
  /// Fails if there are none.
  init?(_ files: [PixelSource], of image: PixelSource, location: String) {
    guard let first = files.first else { return nil }
    guard let other = files.first(where: { !$0.canBeMask(of: image) }) else {
      self = files.count == 1 ? .pixels(first) : .files(files)
      return
    }
    let name = other.files.first?.lastPathComponent ?? ""
    let problem = "expected \(image.isVolume ? "a volume" : "an image file") as its mask, found \(quoted(name))"
    self = .unusable(
      DatasetError(location, ImageFileName.unsupportedFormatProblem(name) ?? problem).caused(by: .unsupportedMask))
  }
}

/// An annotated object and its value in masks.
package struct MaskShape: Hashable, Sendable {
  package var value: UInt8
  package var outline: Outline

  /// The size of the image in the units of the coordinates: 1 x 1 if they are fractions, `nil` if they are pixels.
  package var imageSize: PixelSize?

  package init(value: UInt8, outline: Outline, imageSize: PixelSize? = nil) {
    self.value = value
    self.outline = outline
    self.imageSize = imageSize
  }

  /// Parses a box in pixels, left < right and top < bottom, such as `10 20 110 80`, with any separators and brackets.
  package init?(boxText text: String) {
    let parts = text.split { $0.isWhitespace || ",;[](){}".contains($0) }
    let numbers = parts.compactMap { Double($0) }
    guard parts.count == 4, numbers.count == 4, numbers.allSatisfy(\.isFinite), numbers[0] < numbers[2],
      numbers[1] < numbers[3]
    else { return nil }
    // Some tables have normalized coordinates.
    self.init(
      value: 1, outline: .box(left: numbers[0], top: numbers[1], right: numbers[2], bottom: numbers[3]),
      imageSize: numbers[2] <= 1 && numbers[3] <= 1 ? PixelSize(rows: 1, columns: 1) : nil)
  }
}

/// The outline of an object in an image as it is displayed. Pixel (0, 0) spans [0, 1) x [0, 1).
package enum Outline: Hashable, Sendable {
  package struct Point: Hashable, Sendable {
    package var x: Double
    package var y: Double
  }

  case box(left: Double, top: Double, right: Double, bottom: Double)

  /// The parts of an object, each enclosed by a polygon.
  case polygons([[Point]])

  case runs(RunLengths)

  /// The corners of a polygon, from its coordinates x1, y1, x2, y2, ...
  static func points(_ coordinates: [Double], location: String) throws -> [Point] {
    guard coordinates.count.isMultiple(of: 2) else {
      throw DatasetError(location, expected: "pairs of x and y", found: "\(coordinates.count) numbers")
    }
    return stride(from: 0, to: coordinates.count, by: 2).map { Point(x: coordinates[$0], y: coordinates[$0 + 1]) }
  }

  /// - Parameters:
  ///   - degrees: the clockwise rotation.
  ///   - center: the center of the rotation; `nil` for the center of the rectangle.
  static func rectangle(
    _ corner: Point, _ opposite: Point, rotatedBy degrees: Double, around center: Point? = nil
  ) -> Outline {
    guard degrees != 0 else { return .box(left: corner.x, top: corner.y, right: opposite.x, bottom: opposite.y) }
    let corners = [corner, Point(x: opposite.x, y: corner.y), opposite, Point(x: corner.x, y: opposite.y)]
    let ownCenter = Point(x: (corner.x + opposite.x) / 2, y: (corner.y + opposite.y) / 2)
    return rotated(corners, by: degrees, around: center ?? ownCenter)
  }

  /// An ellipse as a polygon. A circle with a radius of 1000 pixels is exact to 0.2 pixels.
  static func ellipse(around center: Point, radii: Point, rotatedBy degrees: Double = 0) -> Outline {
    let cornerCount = 180
    let corners = (0..<cornerCount).map { corner in
      let angle = 2 * Double.pi * Double(corner) / Double(cornerCount)
      return Point(x: center.x + radii.x * cos(angle), y: center.y + radii.y * sin(angle))
    }
    return rotated(corners, by: degrees, around: center)
  }

  private static func rotated(_ corners: [Point], by degrees: Double, around center: Point) -> Outline {
    let sine = sin(degrees * .pi / 180)
    let cosine = cos(degrees * .pi / 180)
    let rotated = corners.map { corner in
      let (x, y) = (corner.x - center.x, corner.y - center.y)
      return Point(x: center.x + x * cosine - y * sine, y: center.y + x * sine + y * cosine)
    }
    return .polygons([rotated])
  }

  /// Whether the outline extends beyond an image by more than a tenth, so that it probably refers to another size.
  package func exceeds(_ size: PixelSize) -> Bool {
    let points: [Point] =
      switch self {
      case .box(let left, let top, let right, let bottom): [Point(x: left, y: top), Point(x: right, y: bottom)]
      case .polygons(let polygons): polygons.flatMap(\.self)
      case .runs: []
      }
    let fractions = -0.1...1.1
    return points.contains { point in
      !fractions.contains(point.x / Double(size.columns)) || !fractions.contains(point.y / Double(size.rows))
    }
  }
}

/// A mask as run lengths in COCO's order: column by column, pixels outside and inside an object alternate.
package struct RunLengths: Hashable, Sendable {
  package let size: PixelSize

  /// The index after the last pixel of each run, in column-major order. Runs with an odd index are inside the object.
  package let ends: [Int]

  /// - Returns: `nil` if the sum of `lengths` is not `size.rows` x `size.columns`, or a number is invalid.
  package init?(size: PixelSize, lengths: [Int]) {
    let sides = 1...PixelSize.maxFileSide
    guard sides.contains(size.rows), sides.contains(size.columns) else { return nil }
    let count = size.rows * size.columns
    var ends: [Int] = []
    ends.reserveCapacity(lengths.count)
    var end = 0
    for length in lengths {
      guard length >= 0, length <= count - end else { return nil }
      end += length
      ends.append(end)
    }
    guard end == count else { return nil }
    self.size = size
    self.ends = ends
  }

  /// - Parameters:
  ///   - pixels: the pixels of a box in the image, row by row. Pixels outside the image are ignored.
  ///   - corner: the upper left corner of the box.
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
    let changes = isInside.indices.filter { isInside[$0] != ($0 > 0 && isInside[$0 - 1]) }
    self.size = size
    ends = changes + [isInside.count]
  }

  /// Decodes the text form of COCO's tools. From the fourth length on, it contains the difference from the length two
  /// entries earlier. The code of a character minus 48 has 6 bits: 5 of a number, the least significant first, and the
  /// highest, which is set if the number continues. In its last character, the highest of the 5 bits is the sign.
  package init?(size: PixelSize, text: String) {
    var lengths: [Int] = []
    var number = 0
    var shift = 0
    for byte in text.utf8 {
      let bits = Int(byte) - 48
      // 50 bits are far more than any length has, and cannot overflow.
      guard (0..<64).contains(bits), shift < 50 else { return nil }
      number |= (bits & 31) << shift
      shift += 5
      guard bits & 32 == 0 else { continue }
      if bits & 16 != 0 { number -= 1 << shift }
      if lengths.count > 2 { number += lengths[lengths.count - 2] }
      // No run is longer than the largest mask. With this limit, the addition above cannot overflow.
      guard (0...PixelSize.maxFileSide * PixelSize.maxFileSide).contains(number) else { return nil }
      lengths.append(number)
      number = 0
      shift = 0
    }
    guard shift == 0 else { return nil }
    self.init(size: size, lengths: lengths)
  }

  /// The rows of a column that are inside the object.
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
