/// The positions of all voxels of a volume. Its slices are parallel, but may have any order and distances.
package struct VoxelGrid: Sendable {
  /// A slice, and the positions along the normal that belong to it.
  private struct Slab {
    let index: Int
    let origin: SIMD3<Double>
    let heights: Range<Double>
  }

  /// The positions of the voxels of the first slice. The third step leads to the second slice.
  package let affine: VoxelAffine

  private let rows: Int
  private let columns: Int
  private let origins: [SIMD3<Double>]

  /// The slabs, in ascending order, without overlaps.
  private let slabs: [Slab]

  private let normal: SIMD3<Double>

  /// The axes of a slice. Their dot products with an offset from the origin of a slice are its column and its row.
  private let columnAxis: SIMD3<Double>

  private let rowAxis: SIMD3<Double>

  /// The grid of a volume with equal steps between its slices.
  package init?(_ affine: VoxelAffine, sliceCount: Int, rows: Int, columns: Int) {
    let planes = (0..<sliceCount).compactMap {
      VoxelAffine(steps: affine.steps, origin: affine.origin + affine.steps[2] * Double($0))
    }
    guard planes.count == sliceCount else { return nil }
    self.init(planes: planes, rows: rows, columns: columns, fillsGaps: true)
  }

  /// Fails unless the planes are parallel, have equal pixels, and are at different positions.
  /// - Parameter fillsGaps: whether slices reach to their neighbors. Otherwise, their third steps are their thickness.
  package init?(planes: [VoxelAffine], rows: Int, columns: Int, fillsGaps: Bool = true) {
    guard let first = planes.first, planes.allSatisfy(first.hasSameOrientationAndSpacing) else { return nil }
    let normal = first.normal
    let order = planes.indices.sorted { planes[$0].origin.dot(normal) < planes[$1].origin.dot(normal) }
    let heights = order.map { planes[$0].origin.dot(normal) }
    let middles = zip(heights, heights.dropFirst()).map { ($0 + $1) / 2 }
    guard zip(heights, heights.dropFirst()).allSatisfy({ $1 - $0 > first.tolerance }),
      heights.allSatisfy({ abs($0) < 1e12 })
    else { return nil }
    slabs = order.enumerated().map { rank, index in
      let below = rank > 0 ? heights[rank] - middles[rank - 1] : nil
      let above = rank < middles.count ? middles[rank] - heights[rank] : nil
      let half = abs(planes[index].steps[2].dot(normal)) / 2

      func reach(_ own: Double?, _ opposite: Double?) -> Double {
        fillsGaps ? own ?? opposite ?? half : min(half + first.tolerance, own ?? opposite ?? .infinity)
      }

      let bounds = (heights[rank] - reach(below, above))..<(heights[rank] + reach(above, below))
      return Slab(index: index, origin: planes[index].origin, heights: bounds)
    }
    let step = planes.count > 1 ? planes[1].origin - first.origin : first.steps[2]
    affine = VoxelAffine(steps: [first.steps[0], first.steps[1], step], origin: first.origin) ?? first
    origins = planes.map(\.origin)
    self.rows = rows
    self.columns = columns
    self.normal = normal
    let area = first.steps[0].cross(first.steps[1]).dot(normal)
    columnAxis = first.steps[1].cross(normal) / area
    rowAxis = normal.cross(first.steps[0]) / area
  }

  /// Whether both have the same numbers of slices, rows and columns.
  package func hasExtents(of other: VoxelGrid) -> Bool {
    (origins.count, rows, columns) == (other.origins.count, other.rows, other.columns)
  }

  /// Whether both consist of the same voxels, in any order.
  package func hasVoxels(of other: VoxelGrid) -> Bool {
    let extents = [self, other].map { [$0.origins.count, $0.rows, $0.columns].sorted() }
    let tolerance = 10 * affine.tolerance
    return extents[0] == extents[1]
      && corners.allSatisfy { corner in other.corners.contains { ($0 - corner).length < tolerance } }
  }

  /// Returns the masks on the voxels of another grid, each by the nearest of these voxels, and 0 outside of them.
  package func resample(_ masks: [[UInt8]], to other: VoxelGrid) -> [[UInt8]] {
    var slab = 0
    return other.origins.map { origin in
      var resampled = [UInt8](repeating: 0, count: other.rows * other.columns)
      other.forEachPixel(from: origin) { pixel, position in
        if let voxel = voxel(at: position, slab: &slab) { resampled[pixel] = masks[voxel.slice][voxel.pixel] }
      }
      return resampled
    }
  }

  /// Returns the fraction of the voxels other than 0 that are outside of another grid; 0 if there are none.
  package func fraction(of masks: [[UInt8]], outside other: VoxelGrid) -> Double {
    var slab = 0
    var markedCount = 0
    var outsideCount = 0
    for (origin, mask) in zip(origins, masks) {
      forEachPixel(from: origin) { pixel, position in
        guard mask[pixel] != 0 else { return }
        markedCount += 1
        if other.voxel(at: position, slab: &slab) == nil { outsideCount += 1 }
      }
    }
    return Double(outsideCount) / Double(max(markedCount, 1))
  }

  private var corners: [SIMD3<Double>] {
    let right = affine.steps[0] * Double(columns - 1)
    let down = affine.steps[1] * Double(rows - 1)
    return [slabs[0].origin, slabs[slabs.count - 1].origin].flatMap { [$0, $0 + right, $0 + down, $0 + right + down] }
  }

  private func forEachPixel(from origin: SIMD3<Double>, _ body: (_ pixel: Int, _ position: SIMD3<Double>) -> Void) {
    let right = affine.steps[0]
    let down = affine.steps[1]
    for row in 0..<rows {
      let start = origin + down * Double(row)
      for column in 0..<columns {
        body(row * columns + column, start + right * Double(column))
      }
    }
  }

  /// - Parameter slab: the index at which the search begins; on return, the index of the nearest slab. Successive
  ///   positions are close to each other.
  private func voxel(at position: SIMD3<Double>, slab: inout Int) -> (slice: Int, pixel: Int)? {
    let height = position.dot(normal)
    while slab > 0, height < slabs[slab].heights.lowerBound {
      slab -= 1
    }
    while slab + 1 < slabs.count, height >= slabs[slab + 1].heights.lowerBound {
      slab += 1
    }
    // Rounding must not open a gap between slabs that touch.
    let heights = slabs[slab].heights
    guard height >= heights.lowerBound, height < heights.upperBound + 1e-9 else { return nil }
    let offset = position - slabs[slab].origin
    let column = offset.dot(columnAxis) + 0.5
    let row = offset.dot(rowAxis) + 0.5
    guard column >= 0, column < Double(columns), row >= 0, row < Double(rows) else { return nil }
    return (slabs[slab].index, Int(row) * columns + Int(column))
  }
}
