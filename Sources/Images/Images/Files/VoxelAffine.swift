/// The position of a volume's voxels in space: millimeters to the patient's right, front and top ("RAS+").
package struct VoxelAffine: Sendable, Equatable {
  /// The vectors from a voxel to its neighbor along i, j and k.
  package let steps: [SIMD3<Double>]

  package let origin: SIMD3<Double>

  /// - Returns: `nil` if a step is zero, if two steps are almost parallel, or if a number is not finite.
  init?(steps: [SIMD3<Double>], origin: SIMD3<Double>) {
    let cosines = steps.indices.flatMap { first in
      (0..<first).map { second in abs(Self.cosine(steps[first], steps[second])) }
    }
    // Also rejects numbers that are not finite: NaN is in no range, and infinity times 0 is NaN.
    guard cosines.allSatisfy({ (0..<0.99).contains($0) }), (origin * 0).sum() == 0 else { return nil }
    self.steps = steps
    self.origin = origin
  }

  /// Whether this is the identity, which programs write if they know no position.
  package var isIdentity: Bool { steps == [[1, 0, 0], [0, 1, 0], [0, 0, 1]] && origin == .zero }

  /// The distances of rows and of columns in millimeters.
  package var spacing: (rows: Double, columns: Double) { (steps[1].length, steps[0].length) }

  /// Returns the position of another volume's origin along the normal of these slices, in millimeters.
  package func height(of other: VoxelAffine) -> Double {
    other.origin.dot(normal)
  }

  /// The distance within which positions count as equal, since files round them: a hundredth of a pixel.
  package var tolerance: Double { min(spacing.rows, spacing.columns) / 100 }

  /// The normal of the slices, with length 1.
  var normal: SIMD3<Double> {
    let product = steps[0].cross(steps[1])
    return product / product.length
  }

  /// Whether the slices of both are parallel, and have equal pixels in equal directions.
  package func hasSameOrientationAndSpacing(of other: VoxelAffine) -> Bool {
    (0..<2).allSatisfy { (steps[$0] - other.steps[$0]).length < tolerance / 10 }
  }

  /// Whether the pixels of the first slices of both are at the same positions.
  func hasPixels(of other: VoxelAffine) -> Bool {
    (origin - other.origin).length < 10 * tolerance && hasSameOrientationAndSpacing(of: other)
  }

  static func cosine(_ first: SIMD3<Double>, _ second: SIMD3<Double>) -> Double {
    first.dot(second) / (first.length * second.length)
  }
}

extension SIMD3<Double> {
  var length: Double { dot(self).squareRoot() }

  func dot(_ other: Self) -> Double {
    (self * other).sum()
  }

  func cross(_ other: Self) -> Self {
    Self(y * other.z - z * other.y, z * other.x - x * other.z, x * other.y - y * other.x)
  }
}
