import Foundation

/// A NIfTI-1 file of 16-bit integers.
struct SmallVolume {
  var extents: [Int]

  /// In file order: i is the fastest axis.
  var values: [Int16]

  /// The steps along i, j and k, and the position of the first voxel; `nil` for no position.
  var affine: [SIMD3<Float>]?

  var slope: Float = 1

  /// The field `pixdim`; `nil` for the lengths of the steps.
  var distances: [Float]?

  /// The origin of a qform without a rotation; `nil` for no qform.
  var qformOrigin: SIMD3<Float>?

  /// Returns the same voxels at the same positions, stored with permuted and flipped axes.
  /// - Parameter axes: for each new axis, the present one.
  func rearranged(axes: [Int], isReversed: [Bool] = [false, false, false]) -> SmallVolume {
    let own = axes.map { extents[$0] }
    var volume = SmallVolume(extents: own, values: [], affine: affine.map { old in axes.map { old[$0] } + [old[3]] })
    var steps = axes.map { [1, extents[0], extents[0] * extents[1]][$0] }
    var start = 0
    for axis in 0..<3 where isReversed[axis] {
      let step = volume.affine?[axis] ?? .zero
      volume.affine?[3] += step * Float(own[axis] - 1)
      volume.affine?[axis] = -step
      start += steps[axis] * (own[axis] - 1)
      steps[axis] *= -1
    }
    for k in 0..<own[2] {
      for j in 0..<own[1] {
        let rowStart = start + k * steps[2] + j * steps[1]
        volume.values += (0..<own[0]).map { values[rowStart + $0 * steps[0]] }
      }
    }
    return volume
  }

  var file: Data {
    var data = Data(count: 352)

    func set<Number>(_ start: Int, _ number: Number) {
      data.replaceSubrange(start..<start + MemoryLayout<Number>.size, with: withUnsafeBytes(of: number) { Data($0) })
    }

    set(0, Int32(348))
    for (index, extent) in ([3] + extents + [1, 1, 1, 1]).enumerated() {
      set(40 + 2 * index, Int16(extent))
    }
    set(70, Int16(4))
    let lengths: [Float]? = affine?.prefix(3).map { ($0 * $0).sum().squareRoot() }
    for (index, distance) in ([1] + (distances ?? lengths ?? [1, 1, 1])).enumerated() {
      set(76 + 4 * index, distance)
    }
    if let qformOrigin {
      set(252, Int16(1))
      for axis in 0..<3 {
        set(268 + 4 * axis, qformOrigin[axis])
      }
    }
    set(108, Float(352))
    set(112, slope)
    set(254, Int16(affine == nil ? 0 : 1))
    for (column, vector) in (affine ?? []).enumerated() {
      for row in 0..<3 {
        set(280 + 16 * row + 4 * column, vector[row])
      }
    }
    data.replaceSubrange(344..<348, with: Data("n+1\0".utf8))
    return data + values.withUnsafeBytes { Data($0) }
  }
}
