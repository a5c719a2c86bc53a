/// An attribution map as shown over an image: its positive part, divided by its maximum and upsampled bilinearly.
public struct UpsampledMap: Sendable {
  /// height x width values between 0 and 1.
  public let pixels: [Float]

  /// Returns `nil` if no value is positive, or if a value is not finite. Negative values count as 0.
  public init?(_ map: some Sequence<Float>, upsampling: BilinearUpsampling) {
    let map = Array(map)
    precondition(map.count == upsampling.rows * upsampling.columns, "a map has a value for each cell of its grid")
    guard let maximum = map.max(), maximum > 0, map.allSatisfy(\.isFinite) else { return nil }
    pixels = upsampling.upsample(map.map { max($0, 0) / maximum })
  }

  /// Creates the mean of several layers' maps of the same image, divided by its maximum. Returns `nil` if none of them
  /// has a positive value.
  public init?(meanOf maps: [UpsampledMap?]) {
    let defined = maps.compactMap(\.self)
    guard let first = defined.first else { return nil }
    guard defined.count > 1 else {
      self = first
      return
    }
    let sums = first.pixels.indices.map { index in defined.reduce(0) { $0 + $1.pixels[index] } }
    guard let maximum = sums.max(), maximum > 0 else { return nil }
    pixels = sums.map { $0 / maximum }
  }

  /// The fraction of the map in a region, a Boolean per pixel.
  public func fraction(in region: [Bool]) -> Double {
    precondition(pixels.count == region.count, "a region has a value for each pixel")
    var inside = 0.0
    var total = 0.0
    for (value, isInside) in zip(pixels, region) {
      total += Double(value)
      if isInside { inside += Double(value) }
    }
    // The sum can only be 0 if the map has more cells than the image has pixels, which does not occur in practice.
    return total > 0 ? inside / total : 0
  }
}

/// Bilinear upsampling of a map to the size of an image, with half-pixel centers, as in OpenCV, TensorFlow and PyTorch
/// (`align_corners=False`).
public struct BilinearUpsampling: Sendable {
  public let rows: Int
  public let columns: Int
  public let height: Int
  public let width: Int
  private let vertical: [Tap]
  private let horizontal: [Tap]

  /// The two neighbors of an output coordinate in the map, and the weight of the second.
  private struct Tap {
    let first: Int
    let second: Int
    let weight: Float
  }

  public init(rows: Int, columns: Int, height: Int, width: Int) {
    self.rows = rows
    self.columns = columns
    self.height = height
    self.width = width
    vertical = Self.taps(from: rows, to: height)
    horizontal = Self.taps(from: columns, to: width)
  }

  private static func taps(from sourceSize: Int, to targetSize: Int) -> [Tap] {
    (0..<targetSize).map { index in
      let position = (Float(index) + 0.5) * Float(sourceSize) / Float(targetSize) - 0.5
      let clamped = min(max(position, 0), Float(sourceSize - 1))
      let first = Int(clamped)
      return Tap(first: first, second: min(first + 1, sourceSize - 1), weight: clamped - Float(first))
    }
  }

  public func upsample(_ map: [Float]) -> [Float] {
    var result = [Float](repeating: 0, count: height * width)
    for (y, v) in vertical.enumerated() {
      for (x, h) in horizontal.enumerated() {
        let pixel = y * width + x
        let firstRow = 1 - v.weight
        let firstColumn = 1 - h.weight
        result[pixel] += firstRow * firstColumn * map[v.first * columns + h.first]
        result[pixel] += firstRow * h.weight * map[v.first * columns + h.second]
        result[pixel] += v.weight * firstColumn * map[v.second * columns + h.first]
        result[pixel] += v.weight * h.weight * map[v.second * columns + h.second]
      }
    }
    return result
  }
}
