import Documents
import Files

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

  /// The size of an image in coordinates that are fractions of its sides.
  static let unit = PixelSize(rows: 1, columns: 1)

  /// The numbers of rows and columns that networks support.
  package static let allowedSides = 28...512

  package static let allowedSidesDescription = "\(allowedSides.lowerBound) to \(allowedSides.upperBound)"

  /// The maximum number of rows or columns of a decoded image.
  package static let maxSourceSide = 16_384

  /// The maximum number of rows or columns in a file, as in JPEG files. Panoramas are reduced while they are decoded.
  package static let maxEncodedSide = 65_535

  package var isAllowed: Bool { Self.allowedSides.contains(rows) && Self.allowedSides.contains(columns) }

  package init(_ field: DocumentField, in range: ClosedRange<Int>) throws {
    let (rows, columns) = try field.pair(expected: "rows and columns, such as [128, 128]")
    self.init(rows: try rows.integer(in: range), columns: try columns.integer(in: range))
  }

  /// Creates the size that annotations declare for an image. Fails if it is missing or invalid; some tools write 0.
  init?(declaredHeight height: Double?, width: Double?) {
    let validSides = 1...Double(Self.maxEncodedSide)
    guard let height, let width, validSides.contains(height), validSides.contains(width), height * width <= 0x1p30
    else { return nil }
    self.init(rows: Int(height), columns: Int(width))
  }

  /// Returns the size scaled down so that the longer side has at most `maxSide` pixels.
  package func reduced(to maxSide: Int) -> PixelSize {
    guard longerSide > maxSide else { return self }

    func scaled(_ side: Int) -> Int {
      max((2 * side * maxSide + longerSide) / (2 * longerSide), 1)
    }

    return PixelSize(rows: scaled(rows), columns: scaled(columns))
  }

  package var transposed: PixelSize { PixelSize(rows: columns, columns: rows) }
}

/// A rectangle that is cropped from images. Pixels outside an image are black.
package struct Crop: Codable, Sendable, Equatable {
  package enum Center: String, Codable, Sendable, CaseIterable {
    /// The bounding box of the relevant region, over all slices of a volume. Test images then need a mask too.
    case mask

    case image
  }

  /// The size of the crop in pixels, after volumes are resampled.
  package var size: PixelSize

  package var center: Center

  package init(size: PixelSize, center: Center = .image) {
    self.size = size
    self.center = center
  }

  package init(_ field: DocumentField) throws {
    let fields = try field.fields(known: ["size", "center"])
    self.init(
      size: try PixelSize(fields.required("size"), in: 1...PixelSize.maxSourceSide),
      center: try fields["center"]?.choice(Center.self) ?? .image)
  }
}

/// The intensities that are mapped to black and to white. Values between them are scaled linearly, others are clipped.
package enum IntensityScaling: Codable, Sendable, Equatable {
  /// The range of 8 bits, or of 16 bits for image files. For other types, the extremes of each image or volume.
  case full

  /// Percentiles of each image or volume, 0 to 100, interpolated linearly.
  case percentiles(low: Double, high: Double)

  case range(low: Double, high: Double)

  static let allowedPercentiles = 0.0...100
  static let allowedIntensities = -1e30...1e30

  package init(_ field: DocumentField) throws {
    if field.node.text == "full" {
      self = .full
      return
    }
    guard field.node.fields != nil else {
      throw field.error(expected: "`full`, `{percentiles: [low, high]}` or `{range: [low, high]}`")
    }
    let fields = try field.fields(known: ["percentiles", "range"])
    switch (fields["percentiles"], fields["range"]) {
    case (let percentiles?, nil):
      let (low, high) = try Self.bounds(percentiles, in: Self.allowedPercentiles)
      self = .percentiles(low: low, high: high)
    case (nil, let range?):
      let (low, high) = try Self.bounds(range, in: Self.allowedIntensities)
      self = .range(low: low, high: high)
    default:
      throw field.error(expected: "either `percentiles` or `range`", found: fields["range"] == nil ? "neither" : "both")
    }
  }

  private static func bounds(_ field: DocumentField, in range: ClosedRange<Double>) throws -> (Double, Double) {
    let (low, high) = try field.pair(expected: "two numbers in ascending order")
    let bounds = (try low.number(in: range), try high.number(in: range))
    guard bounds.0 < bounds.1 else {
      throw field.error(expected: "two numbers in ascending order", found: "\(bounds.0) and \(bounds.1)")
    }
    return bounds
  }

  /// The reason why decoded bounds are invalid; `nil` if they are valid.
  var rejectionReason: String? {
    func error(_ low: Double, _ high: Double, in range: ClosedRange<Double>) -> String? {
      range.error(for: low, of: "intensities") ?? (low...range.upperBound).error(for: high, of: "intensities")
    }

    return switch self {
    case .full: nil
    case .percentiles(let low, let high): error(low, high, in: Self.allowedPercentiles)
    case .range(let low, let high): error(low, high, in: Self.allowedIntensities)
    }
  }
}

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
    let items = try field.items(expected: "pixels, such as [0, 0, 60, 20], or of such boxes")
    // A list of numbers is a single box.
    return items[0].node.text == nil ? try items.map { try PixelBox($0) } : [try PixelBox(field)]
  }
}
