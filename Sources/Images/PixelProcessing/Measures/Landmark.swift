import Foundation

/// A bright or dark spot of an image. Its code describes its neighborhood, and stays nearly the same if the image is
/// shifted, rotated, mirrored or magnified.
struct Landmark: Sendable {
  typealias Code = SIMD2<UInt64>

  /// The sides to which an image is reduced, to find spots of several sizes.
  private static let sides: [Float] = [88, 72, 59, 48, 40, 33]

  /// The radius of the neighborhood, in pixels of a reduced image.
  private static let radius: Float = 9

  /// The pixels of a reduced image per landmark.
  private static let area = 300

  /// The points of the code, which fill the unit disc evenly, like the seeds of a sunflower.
  private static let points = (0..<128).map { index -> SIMD2<Float> in
    let angle = Float(index) * .pi * (3 - Float(5).squareRoot())
    return SIMD2(cos(angle), sin(angle)) * ((Float(index) + 4) / 132).squareRoot()
  }

  /// For each point, whether it is brighter than its neighborhood.
  private(set) var code = Code.zero

  /// The map from the points to their positions in the image.
  let pose: Pose

  /// Returns the most distinct spots of an image.
  static func all(in image: GrayImage) -> [Landmark] {
    let largest = image.resized(side: sides[0])
    return sides.flatMap { side -> [Landmark] in
      let smooth = largest.resized(side: side).blurred
      let smoother = smooth.blurred.blurred.blurred
      let details = GrayImage(
        pixels: zip(smooth.pixels, smoother.pixels).map(-), size: smooth.size, aspectRatio: smooth.aspectRatio)
      return spots(in: smoother).prefix(smooth.pixels.count / area).map { Landmark(at: $0, smoother, details) }
    }
  }

  /// Returns the columns and rows of the spots, the strongest first.
  private static func spots(in image: GrayImage) -> [SIMD2<Float>] {
    let (pixels, width) = (image.pixels, image.size.columns)
    let margin = Int(radius * 0.8)
    guard min(image.size.rows, width) > 2 * margin else { return [] }
    var strengths = [Float](repeating: 0, count: pixels.count)
    for index in width + 1..<pixels.count - width - 1 {
      let across = pixels[index - 1] + pixels[index + 1] - 2 * pixels[index]
      let down = pixels[index - width] + pixels[index + width] - 2 * pixels[index]
      let falling = pixels[index - width - 1] + pixels[index + width + 1]
      let mixed = (falling - pixels[index - width + 1] - pixels[index + width - 1]) / 4
      // The second term rules out edges, along which a spot could be anywhere.
      strengths[index] = across * down - mixed * mixed - 0.08 * (across + down) * (across + down)
    }
    var spots: [(strength: Float, point: SIMD2<Float>)] = []
    for row in margin..<image.size.rows - margin {
      for column in margin..<width - margin {
        let index = row * width + column
        let strength = strengths[index]

        /// Returns the distance to the top of the parabola through two neighbors; `nil` if one is stronger.
        func offset(_ step: Int) -> Float? {
          let (before, after) = (strengths[index - step], strengths[index + step])
          return strength > before && strength >= after ? (after - before) / (2 * (2 * strength - before - after)) : nil
        }

        guard strength > 1e-3, let x = offset(1), let y = offset(width), offset(width + 1) != nil,
          offset(width - 1) != nil
        else { continue }
        spots.append((strength, SIMD2(Float(column) + x, Float(row) + y)))
      }
    }
    return spots.sorted { $0.strength > $1.strength }.map(\.point)
  }

  private init(at spot: SIMD2<Float>, _ smooth: GrayImage, _ details: GrayImage) {
    let values = Self.points.map { smooth[spot + Self.radius * $0] }
    let mean = values.reduce(0, +) / Float(values.count)
    // The first axis points to the brighter side, and the second to the side that is brighter ahead than behind.
    let slope = zip(Self.points, values).reduce(SIMD2<Float>.zero) { $0 + $1.0 * ($1.1 - mean) }
    let first = slope / max((slope * slope).sum().squareRoot(), 1e-6)
    var second = SIMD2(-first.y, first.x)
    let twist = zip(Self.points, values).reduce(0) { $0 + ($1.0 * first).sum() * ($1.0 * second).sum() * ($1.1 - mean) }
    if twist < 0 { second = -second }
    let scale = 2 * smooth.extent / smooth.counts
    pose = Pose(
      x: Self.radius * first * scale, y: Self.radius * second * scale, origin: (spot - (smooth.counts - 1) / 2) * scale)
    for (index, point) in Self.points.enumerated() {
      let isBright = details[spot + Self.radius * (point.x * first + point.y * second)] > 0
      code[index % 2] = code[index % 2] << 1 | (isBright ? 1 : 0)
    }
  }
}

extension Landmark.Code {
  /// Returns the number of points in which two codes differ.
  func distance(to other: Self) -> Int { (x ^ other.x).nonzeroBitCount + (y ^ other.y).nonzeroBitCount }
}
