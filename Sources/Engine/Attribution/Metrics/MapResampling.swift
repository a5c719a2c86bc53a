import Networks

// Conversions between the pixels of an image and the cells of a map. `MapGeometry` defines the positions of the cells,
// and cells at the border also stand for the pixels beyond them.

/// Bilinear upsampling of a map to the size of its image. If the cells divide the image evenly, the result is the same
/// as in OpenCV, TensorFlow and PyTorch (`align_corners=False`).
package struct BilinearUpsampling: Sendable {
  package let geometry: MapGeometry
  private let vertical: [Tap]
  private let horizontal: [Tap]

  /// The two cells between whose centers a pixel lies, and the weight of the second.
  private struct Tap {
    let first: Int
    let second: Int
    let weight: Float
  }

  package init(_ geometry: MapGeometry) {
    self.geometry = geometry
    vertical = Self.taps(along: geometry.rows)
    horizontal = Self.taps(along: geometry.columns)
  }

  private static func taps(along axis: MapGeometry.Axis) -> [Tap] {
    let lastCell = axis.cellCount - 1
    return (0..<axis.pixelCount).map { pixel in
      let position = (Double(pixel) + 0.5 - axis.firstCenter) / axis.stride
      let clamped = min(max(position, 0), Double(lastCell))
      let first = Int(clamped)
      return Tap(first: first, second: min(first + 1, lastCell), weight: Float(clamped - Double(first)))
    }
  }

  /// Returns height x width values for a map of rows x columns.
  package func upsample(_ map: [Float]) -> [Float] {
    precondition(map.count == geometry.cellCount, "a map has a value for each cell")
    let columns = geometry.columns.cellCount
    let width = horizontal.count
    let wideRows = stride(from: 0, to: map.count, by: columns).map { (start: Int) -> [Float] in
      horizontal.map { tap in Self.blend(map[start + tap.first], map[start + tap.second], weight: tap.weight) }
    }
    var result = [Float](repeating: 0, count: vertical.count * width)
    for (y, tap) in vertical.enumerated() {
      let upper = wideRows[tap.first]
      let lower = wideRows[tap.second]
      for x in 0..<width {
        result[y * width + x] = Self.blend(upper[x], lower[x], weight: tap.weight)
      }
    }
    return result
  }

  private static func blend(_ first: Float, _ second: Float, weight: Float) -> Float {
    (1 - weight) * first + weight * second
  }
}

/// Downsampling of an image, such as a mask, to the cells of a map. Each cell gets the mean of the area that is nearer
/// to its center than to any other. A cell in an area of zeros or ones gets exactly this value.
package struct AreaDownsampling: Sendable {
  package let geometry: MapGeometry
  private let vertical: [Span]
  private let horizontal: [Span]

  /// The pixels of a cell along an axis, and their weights, which add up to 1.
  private struct Span {
    let firstPixel: Int
    let weights: [Double]
  }

  package init(_ geometry: MapGeometry) {
    self.geometry = geometry
    vertical = Self.spans(along: geometry.rows)
    horizontal = Self.spans(along: geometry.columns)
  }

  private static func spans(along axis: MapGeometry.Axis) -> [Span] {
    let length = Double(axis.pixelCount)
    let borders = (1..<axis.cellCount).map { min(max(axis.center(ofCell: $0) - axis.stride / 2, 0), length) }
    return zip([0] + borders, borders + [length]).map { start, end in
      let firstPixel = min(Int(start), axis.pixelCount - 1)
      // A cell that lies in the padding gets the nearest pixel.
      guard end > start else { return Span(firstPixel: firstPixel, weights: [1]) }
      let overlaps = (firstPixel..<Int(end.rounded(.up))).map { min(end, Double($0 + 1)) - max(start, Double($0)) }
      return Span(firstPixel: firstPixel, weights: overlaps.map { $0 / (end - start) })
    }
  }

  /// Returns rows x columns means for an image of height x width values.
  package func downsample(_ pixels: [Float]) -> [Float] {
    let width = geometry.columns.pixelCount
    precondition(pixels.count == geometry.rows.pixelCount * width, "an image has a value for each pixel")
    return vertical.flatMap { rows in
      var line = [Double](repeating: 0, count: width)
      for (offset, weight) in rows.weights.enumerated() {
        let start = (rows.firstPixel + offset) * width
        for x in 0..<width {
          line[x] += weight * Double(pixels[start + x])
        }
      }
      return horizontal.map { columns in
        Float(zip(line[columns.firstPixel...], columns.weights).reduce(0) { $0 + $1.0 * $1.1 })
      }
    }
  }
}
