/// Beeswarm layout: shifts points perpendicularly to the axis so that they don't overlap.
package struct Beeswarm {
  /// Offset of each point from the center line, perpendicular to the axis, in pixels.
  package let offsets: [Double]

  /// The diameter of the points in pixels, which is reduced if they would not fit.
  package let diameter: Double

  /// - Parameters:
  ///   - positions: pixel positions along the axis.
  ///   - maxOffset: maximum distance from the center line.
  package init(_ positions: [Double], diameter: Double, maxOffset: Double) {
    let order = positions.indices.sorted { positions[$0] < positions[$1] }
    for factor in [1, 0.85, 0.7, 0.55] {
      if let offsets = Self.offsets(positions, order: order, diameter: diameter * factor, maxOffset: maxOffset) {
        self.offsets = offsets
        self.diameter = diameter * factor
        return
      }
    }
    // If there are far too many points, they become small, overlap, and are spread evenly.
    self.diameter = diameter * 0.55
    offsets = positions.indices.map { maxOffset * (Double($0 % 21) - 10) / 10 }
  }

  /// Returns `nil` if the points don't fit.
  /// - Parameter order: the indices of the positions, from left to right.
  private static func offsets(_ positions: [Double], order: [Int], diameter: Double, maxOffset: Double) -> [Double]? {
    var offsets = [Double](repeating: 0, count: positions.count)
    // The candidates are 0, +1, -1, +2, -2, ... thirds of a diameter; each point gets the free one closest to the
    // center.
    let candidates: [Double] =
      [0] + stride(from: diameter / 3, through: maxOffset, by: diameter / 3).flatMap { [$0, -$0] }
    for (placedCount, index) in order.enumerated() {
      let near = order.prefix(placedCount).filter { abs(positions[$0] - positions[index]) < diameter }
      let free = candidates.first { candidate in
        near.allSatisfy { other in
          let across = offsets[other] - candidate
          let along = positions[other] - positions[index]
          // Tolerates an overlap of 1 % of the diameter.
          return across * across + along * along >= diameter * diameter * 0.98
        }
      }
      guard let free else { return nil }
      offsets[index] = free
    }
    return offsets
  }
}
