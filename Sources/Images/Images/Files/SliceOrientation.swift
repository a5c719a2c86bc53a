/// The directions in which the pixels and the slices of a file are stored, as unit vectors in the space of
/// `VoxelAffine`.
package struct SliceOrientation: Codable, Sendable, Equatable {
  /// The direction from a column to the next one.
  private let right: SIMD3<Double>

  /// The direction from a row to the next one.
  private let down: SIMD3<Double>

  /// The normal of the slices, on the side of the next slice.
  private let forward: SIMD3<Double>

  private static let permutations = [[0, 1, 2], [1, 0, 2], [0, 2, 1], [2, 1, 0], [1, 2, 0], [2, 0, 1]]

  /// The distance within which directions count as equal, since files round them.
  private static let tolerance = 0.01

  /// Fails unless the first two steps span a plane.
  /// - Parameter steps: the vectors from a voxel to its neighbors in the next column, row and slice.
  init?(steps: [SIMD3<Double>]) {
    right = steps[0] / steps[0].length
    down = steps[1] / steps[1].length
    let normal = right.cross(down)
    guard normal.length > 0.1 else { return nil }
    forward = normal / (normal.dot(steps[2]) < 0 ? -normal.length : normal.length)
  }

  /// Fails unless all frames state the same directions. Without positions, slices are taken to follow the normal.
  package init?(_ frames: [DICOMHeader.Frame]) {
    let directions = frames.compactMap(\.directions)
    guard let (right, down) = directions.first, directions.count == frames.count,
      directions.allSatisfy({ ($0.right - right).length + ($0.down - down).length < Self.tolerance })
    else { return nil }
    let origins = frames.prefix(2).compactMap(\.plane?.origin)
    self.init(steps: [right, down, origins.count == 2 ? origins[1] - origins[0] : right.cross(down)])
  }

  /// Fails if there are no orientations, or if their directions cancel each other.
  package init?(meanOf orientations: [SliceOrientation]) {
    self.init(steps: (0..<3).map { axis in orientations.reduce(.zero) { $0 + $1.directions[axis] } })
  }

  private var directions: [SIMD3<Double>] { [right, down, forward] }

  /// The axis of the patient that is nearest to each of `directions`. No axis occurs twice.
  private var nearestAxes: [Int] {
    func agreement(_ axes: [Int]) -> Double {
      zip(directions, axes).reduce(0) { $0 + abs($1.0[$1.1]) }
    }

    return Self.permutations.max { agreement($0) < agreement($1) } ?? Self.permutations[0]
  }

  /// The sides of the patient towards which columns, rows and slices ascend, such as `LPS`, as in NiBabel.
  package var axisCodes: String {
    zip(directions, nearestAxes).map { ($0[$1] < 0 ? ["L", "P", "I"] : ["R", "A", "S"])[$1] }.joined()
  }

  /// The name of the nearest anatomical plane.
  package var planeName: String { ["sagittal", "coronal", "axial"][nearestAxes[2]] }

  /// Returns the cosine of the angle between the planes of both, from 0 to 1.
  package func planeCosine(with other: SliceOrientation) -> Double {
    abs(forward.dot(other.forward))
  }

  /// Returns the reorientation that brings these slices nearest to another orientation in about the same plane.
  package func reorientation(to other: SliceOrientation) -> Reorientation {
    let straight = abs(right.dot(other.right)) + abs(down.dot(other.down))
    let crossed = abs(down.dot(other.right)) + abs(right.dot(other.down))
    // At 45 degrees, rounding must not decide.
    let swapsAxes = crossed > straight + 1e-3
    return Reorientation(
      swapsAxes: swapsAxes, flipsColumns: (swapsAxes ? down : right).dot(other.right) < 0,
      flipsRows: (swapsAxes ? right : down).dot(other.down) < 0, hasReversedSlices: forward.dot(other.forward) < 0)
  }

  /// Returns this orientation with its axes ordered and flipped like those of another one.
  package func reoriented(like other: SliceOrientation) -> SliceOrientation {
    let axes = reorientation(to: other).swapsAxes ? [down, right, forward] : directions
    return SliceOrientation(steps: zip(axes, other.directions).map { $0.dot($1) < 0 ? -$0 : $0 }) ?? self
  }
}
