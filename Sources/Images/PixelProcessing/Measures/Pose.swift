import Statistics

/// An affine map of the plane.
struct Pose: Sendable {
  // The images of the two axes, and of the origin.
  var x: SIMD2<Float>
  var y: SIMD2<Float>
  var origin: SIMD2<Float>

  subscript(point: SIMD2<Float>) -> SIMD2<Float> { origin + point.x * x + point.y * y }

  /// The factor by which areas grow, which is negative if the map mirrors.
  var determinant: Float { x.x * y.y - x.y * y.x }

  /// The factor by which lengths grow.
  var scale: Float { abs(determinant).squareRoot() }

  var inverse: Pose {
    var inverse = Pose(x: SIMD2(y.y, -x.y) / determinant, y: SIMD2(-y.x, x.x) / determinant, origin: .zero)
    inverse.origin = -inverse[origin]
    return inverse
  }

  /// Returns the map that applies `first`, and then this one.
  func after(_ first: Pose) -> Pose {
    Pose(x: self[first.x] - origin, y: self[first.y] - origin, origin: self[first.origin])
  }

  /// Returns the map that fits pairs of points best. It stays near this one in directions in which they do not spread.
  func fitted(to pairs: [(from: SIMD2<Float>, to: SIMD2<Float>)]) -> Pose {
    var matrix: [Double] = [1e-3, 0, 0, 0, 1e-3, 0, 0, 0, 1e-3]
    var vectors = [[Double]](repeating: [0, 0, 0], count: 2)
    for (from, to) in pairs {
      let (terms, error) = (SIMD3<Double>(SIMD3(from, 1)), SIMD2<Double>(to - self[from]))
      for index in matrix.indices { matrix[index] += terms[index / 3] * terms[index % 3] }
      for index in 0..<6 { vectors[index / 3][index % 3] += error[index / 3] * terms[index % 3] }
    }
    let solutions = vectors.map { solution(of: matrix, $0) }
    let changes = zip(solutions[0], solutions[1]).map { SIMD2(Float($0), Float($1)) }
    return Pose(x: x + changes[0], y: y + changes[1], origin: origin + changes[2])
  }
}
