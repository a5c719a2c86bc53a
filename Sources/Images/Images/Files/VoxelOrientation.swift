/// The position of a volume's voxels in space: millimeters to the patient's right, front and top ("RAS+").
package struct VoxelAffine: Sendable, Equatable {
  /// From a voxel to its neighbor along i, j and k.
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
  var isIdentity: Bool { steps == [[1, 0, 0], [0, 1, 0], [0, 0, 1]] && origin == .zero }

  fileprivate static func cosine(_ first: SIMD3<Double>, _ second: SIMD3<Double>) -> Double {
    (first * second).sum() / ((first * first).sum() * (second * second).sum()).squareRoot()
  }
}

/// The permutation and flips of axes that align one volume with another volume.
package struct VoxelOrder: Sendable, Equatable {
  /// For i, j and k of the other volume, the parallel axis of the aligned volume.
  package let axes: [Int]

  /// Whether these axes run in opposite directions.
  package let isReversed: [Bool]

  /// For axes that count as parallel.
  private static let minCosine = 0.95

  private static let permutations = [[0, 1, 2], [1, 0, 2], [0, 2, 1], [2, 1, 0], [1, 2, 0], [2, 0, 1]]
  package static let asStored = VoxelOrder(axes: [0, 1, 2], isReversed: [false, false, false])

  /// - Returns: `nil` if flips and permutations of axes cannot align the volumes.
  package init?(aligning volume: VoxelAffine, to other: VoxelAffine) {
    let cosines = other.steps.map { step in volume.steps.map { VoxelAffine.cosine(step, $0) } }
    let matchingAxes = Self.permutations.first { axes in
      axes.enumerated().allSatisfy { abs(cosines[$0][$1]) >= Self.minCosine }
    }
    guard let matchingAxes else { return nil }
    self.init(axes: matchingAxes, isReversed: matchingAxes.enumerated().map { cosines[$0][$1] < 0 })
  }

  private init(axes: [Int], isReversed: [Bool]) {
    self.axes = axes
    self.isReversed = isReversed
  }

  /// - Parameters:
  ///   - slices: along k, each with rows j and columns i.
  ///   - extents: voxels along i, j and k.
  package func apply<Value>(to slices: [[Value]], extents: [Int]) -> (slices: [[Value]], extents: [Int]) {
    guard self != .asStored else { return (slices, extents) }
    // The stored voxel that becomes the first one, and the steps between stored voxels along i, j and k.
    var first = SIMD3<Int>.zero
    var steps = [SIMD3<Int>](repeating: .zero, count: 3)
    for (axis, storedAxis) in axes.enumerated() {
      steps[axis][storedAxis] = isReversed[axis] ? -1 : 1
      if isReversed[axis] { first[storedAxis] = extents[storedAxis] - 1 }
    }
    let orderedExtents = axes.map { extents[$0] }
    let ordered = (0..<orderedExtents[2]).map { k in
      var values: [Value] = []
      values.reserveCapacity(orderedExtents[0] * orderedExtents[1])
      for j in 0..<orderedExtents[1] {
        var voxel = first &+ steps[2] &* k &+ steps[1] &* j
        for _ in 0..<orderedExtents[0] {
          values.append(slices[voxel.z][voxel.y * extents[0] + voxel.x])
          voxel &+= steps[0]
        }
      }
      return values
    }
    return (ordered, orderedExtents)
  }
}

extension VoxelAffine {
  /// The order that aligns a volume with another volume. Voxels stay as stored if one of them has no position.
  ///
  /// Some programs write the identity if they know no position. It counts as one only if the aligned volumes begin at
  /// the same point.
  /// - Returns: `order` is `nil` if flips and permutations of axes cannot align the volumes. `isKnown` is `false` if
  ///   only one volume has a position.
  package static func order(
    aligning affine: VoxelAffine?, extents: [Int], to other: VoxelAffine?
  ) -> (order: VoxelOrder?, isKnown: Bool) {
    guard let affine, let other else { return (.asStored, affine == nil && other == nil) }
    let order = VoxelOrder(aligning: affine, to: other)
    guard order != .asStored, affine.isIdentity || other.isIdentity else { return (order, true) }
    guard let order else { return (.asStored, false) }
    var corner = affine.origin
    for (axis, isReversed) in zip(order.axes, order.isReversed) where isReversed {
      corner += affine.steps[axis] * Double(extents[axis] - 1)
    }
    let distance = corner - other.origin
    // The same point, to within half a millimeter.
    return (distance * distance).sum() < 0.25 ? (order, true) : (.asStored, false)
  }
}
