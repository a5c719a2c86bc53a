import Documents
import Processes

/// The size of an image in pixels: its height (`rows`) and its width (`columns`).
package struct PixelSize: Codable, Sendable, Hashable, CustomStringConvertible {
  package var rows: Int
  package var columns: Int

  package init(rows: Int, columns: Int) {
    self.rows = rows
    self.columns = columns
  }

  package var description: String { "\(rows) x \(columns)" }

  package var longerSide: Int { max(rows, columns) }

  /// The width divided by the height.
  package var aspectRatio: Double { Double(columns) / Double(rows) }

  /// The size of an image in normalized coordinates, which are fractions of its sides.
  static let unit = PixelSize(rows: 1, columns: 1)

  /// The numbers of rows and columns that networks support.
  package static let allowedSides = 28...2048

  package static let allowedSidesDescription = "\(allowedSides.lowerBound) to \(allowedSides.upperBound)"

  /// The maximum number of rows or columns of a decoded image.
  package static let maxDecodedSide = InputLimit.imageSide.value

  /// The maximum number of rows or columns in a file, as in JPEG files. Panoramas are downscaled on decoding.
  package static let maxEncodedSide = InputLimit.annotatedSide.value

  package var isAllowed: Bool { Self.allowedSides.contains(rows) && Self.allowedSides.contains(columns) }

  package init(_ field: DocumentField, in range: ClosedRange<Int>) throws {
    let (rows, columns) = try field.pair(expected: "rows and columns, such as [128, 128]")
    self.init(rows: try rows.integer(in: range), columns: try columns.integer(in: range))
  }

  /// Creates the size that annotations declare for an image. Fails if it is missing or invalid; some tools write 0.
  init?(declaredHeight height: Double?, width: Double?) {
    let validSides = 1...Double(Self.maxEncodedSide)
    // A mask of this size is allocated, with a byte per pixel.
    let maxPixels = Double(1 << 30)
    guard let height, let width, validSides.contains(height), validSides.contains(width), height * width <= maxPixels
    else { return nil }
    self.init(rows: Int(height), columns: Int(width))
  }

  /// Returns the size scaled down so that the longer side has at most `maxSide` pixels, rounded to the nearest pixel.
  package func reduced(to maxSide: Int) -> PixelSize {
    guard longerSide > maxSide else { return self }
    let scaled = { (side: Int) in max((side * maxSide + longerSide / 2) / longerSide, 1) }
    return PixelSize(rows: scaled(rows), columns: scaled(columns))
  }

  package var transposed: PixelSize { PixelSize(rows: columns, columns: rows) }
}
