import Foundation

/// The geometry of an annotated object, in the coordinates of the displayed image. Pixel (0, 0) spans [0, 1) x [0, 1).
package enum Outline: Hashable, Sendable {
  package struct Point: Hashable, Sendable {
    package var x: Double
    package var y: Double
  }

  case box(left: Double, top: Double, right: Double, bottom: Double)

  /// The parts of an object, each enclosed by a polygon.
  case polygons([[Point]])

  /// A run-length encoded binary mask.
  case runs(RunLengths)

  /// Returns the corners of a polygon, from its coordinates x1, y1, x2, y2, ... Errors begin with `location`.
  static func points(_ coordinates: [Double], location: String) throws -> [Point] {
    guard coordinates.count.isMultiple(of: 2) else {
      throw DatasetError(location, expected: "pairs of x and y", found: "\(coordinates.count) numbers")
    }
    return stride(from: 0, to: coordinates.count, by: 2).map { Point(x: coordinates[$0], y: coordinates[$0 + 1]) }
  }

  /// Returns the corners of a polygon, from a pair of x and y for each.
  static func points(pairs: [[Double]], location: String) throws -> [Point] {
    if let invalid = pairs.first(where: { $0.count != 2 }) {
      throw DatasetError(location, expected: "pairs of x and y", found: "\(invalid.count) numbers")
    }
    return pairs.map { Point(x: $0[0], y: $0[1]) }
  }

  /// Returns the rectangle between two opposite corners, rotated clockwise around `center` or else its own center.
  static func rectangle(
    _ corner: Point, _ opposite: Point, rotatedBy degrees: Double, around center: Point? = nil
  ) -> Outline {
    guard degrees != 0 else { return .box(left: corner.x, top: corner.y, right: opposite.x, bottom: opposite.y) }
    let corners = [corner, Point(x: opposite.x, y: corner.y), opposite, Point(x: corner.x, y: opposite.y)]
    let middle = Point(x: (corner.x + opposite.x) / 2, y: (corner.y + opposite.y) / 2)
    return rotated(corners, by: degrees, around: center ?? middle)
  }

  /// Approximates an ellipse by a polygon. A circle with a radius of 1000 pixels is accurate to within 0.2 pixels.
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

  /// Whether a box or polygon exceeds an image by over 10 % of a side, so that it probably refers to another size.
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
