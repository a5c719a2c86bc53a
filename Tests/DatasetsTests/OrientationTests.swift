import Datasets
import Foundation
import Images
import Testing

/// A NIfTI-1 file of 16-bit integers.
private struct SmallVolume {
  var extents: [Int]

  /// In file order: i is the fastest axis.
  var values: [Int16]

  /// The steps along i, j and k, and the position of the first voxel; `nil` for no position.
  var affine: [SIMD3<Float>]?

  var slope: Float = 1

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
    for index in 0..<4 {
      set(76 + 4 * index, Float(1))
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

@Suite struct OrientationTests {
  private static let extents = [31, 29, 3]
  private static let affine: [SIMD3<Float>] = [[1.5, 0, 0], [0, 1.25, 0], [0, 0, 8], [-90, 12, 30]]

  /// A mask that changes with any flip and any permutation of axes.
  private static func maskValue(_ voxel: [Int]) -> Int16 {
    voxel[0] < 5 && voxel[1] < 9 + 3 * voxel[2] ? 1 : 0
  }

  private static let image = SmallVolume(
    extents: extents, values: (0..<31 * 29 * 3).map { Int16($0 % 251) }, affine: affine)

  /// The mask, stored with permuted and flipped axes.
  private static func mask(axes: [Int], isReversed: [Bool]) -> SmallVolume {
    let own = axes.map { extents[$0] }
    var volume = SmallVolume(extents: own, values: [], affine: axes.map { affine[$0] } + [affine[3]])
    for axis in 0..<3 where isReversed[axis] {
      volume.affine?[3] += affine[axes[axis]] * Float(own[axis] - 1)
      volume.affine?[axis] *= -1
    }
    for k in 0..<own[2] {
      for j in 0..<own[1] {
        for i in 0..<own[0] {
          var voxel = [0, 0, 0]
          for (axis, index) in [i, j, k].enumerated() {
            voxel[axes[axis]] = isReversed[axis] ? own[axis] - 1 - index : index
          }
          volume.values.append(maskValue(voxel))
        }
      }
    }
    return volume
  }

  /// Prepares images with these masks; by default, all images are equal.
  private func prepare(_ masks: [SmallVolume], images: [SmallVolume]? = nil) throws -> PreparedDataset {
    var prepared: PreparedDataset?
    try inTemporaryDirectory { folder in
      var table = "image,label,mask\n"
      for (number, mask) in masks.enumerated() {
        try (images?[number] ?? Self.image).file.write(to: folder.appending(path: "i\(number).nii"))
        try mask.file.write(to: folder.appending(path: "m\(number).nii"))
        table += "i\(number).nii,\(number % 2 == 0 ? "a" : "b"),m\(number).nii\n"
      }
      try Data(table.utf8).write(to: folder.appending(path: "images.csv"))
      prepared = try settings("table: images.csv", in: folder).prepare(seed: 1)
    }
    return try #require(prepared)
  }

  private func checkMasks(_ prepared: PreparedDataset, count: Int) {
    let images = prepared.byName
    #expect(images.count == 3 * count)
    for (name, image) in images {
      guard let slice = name.last.flatMap({ Int(String($0)) }) else { continue }
      let expected = (0..<31 * 29).map { UInt8(Self.maskValue([$0 % 31, $0 / 31, slice])) }
      #expect(image.mask == expected, "\(name)")
    }
  }

  @Test func `masks of any orientation are aligned with their images`() throws {
    var masks: [SmallVolume] = []
    for axes in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
      for flips in 0..<8 {
        masks.append(Self.mask(axes: axes, isReversed: (0..<3).map { flips >> $0 & 1 == 1 }))
      }
    }
    let prepared = try prepare(masks)
    checkMasks(prepared, count: 48)
    #expect(!prepared.summary.warnings.contains { $0.text.contains("position in space") })
  }

  /// Programs write the identity if they know no position.
  @Test func `voxels of masks without a position are matched in file order`() throws {
    let identity: [SIMD3<Float>] = [[1, 0, 0], [0, 1, 0], [0, 0, 1], [0, 0, 0]]
    var image = Self.image
    var mask = Self.mask(axes: [0, 1, 2], isReversed: [false, false, false])
    image.affine?[0] *= -1
    for affine in [nil, identity] {
      mask.affine = affine
      let prepared = try prepare(
        [SmallVolume](repeating: mask, count: 6), images: [SmallVolume](repeating: image, count: 6))
      checkMasks(prepared, count: 6)
      let warning = prepared.summary.warnings.first { $0.text.hasPrefix("6 volumes have a position in space") }
      #expect(warning?.canOverturnConclusion == true)
    }
  }

  /// Masks are aligned with their images, but slices differ in orientation.
  @Test func `images in several orientations cause a warning`() throws {
    let mask = Self.mask(axes: [0, 1, 2], isReversed: [false, false, false])
    var images = [SmallVolume](repeating: Self.image, count: 6)
    for number in [1, 3] {
      images[number].affine?[1] *= -1
    }
    let warnings = try prepare([SmallVolume](repeating: mask, count: 6), images: images).summary.warnings
    let warning = warnings.first {
      $0.text.hasPrefix("2 volumes are stored in a different orientation than the first one")
    }
    #expect(warning?.canOverturnConclusion == true)
  }

  /// A larger mask with finer voxels, which is rotated by 37 degrees around the first voxel of the image.
  @Test func `rotated and resampled mask is placed by world coordinates`() throws {
    let steps: [SIMD3<Float>] = [[0.4, 0.3, 0], [-0.3, 0.4, 0], [0, 0, 8]]
    let origin = Self.affine[3] - 60 * steps[0] - 60 * steps[1]
    var mask = SmallVolume(extents: [120, 120, 3], values: [], affine: steps + [origin])
    for voxel in 0..<120 * 120 * 3 {
      let indices = [voxel % 120, voxel / 120 % 120, voxel / 14_400]
      let offset = zip(steps, indices).reduce(origin - Self.affine[3]) { $0 + $1.0 * Float($1.1) }
      let inImage = (0..<3).map { Int((offset[$0] / Self.affine[$0][$0]).rounded()) }
      mask.values.append(inImage.allSatisfy { $0 >= 0 } ? Self.maskValue(inImage) : 0)
    }
    let prepared = try prepare([SmallVolume](repeating: mask, count: 6))
    checkMasks(prepared, count: 6)
    #expect(prepared.hasWarning("placed by world coordinates") && !prepared.hasWarning("beyond the image"))
  }

  /// The image has the identity, which is a position since the mask agrees with it.
  @Test func `mask of the image's size with another origin is shifted`() throws {
    var image = Self.image
    image.affine = [[1, 0, 0], [0, 1, 0], [0, 0, 1], [0, 0, 0]]
    var mask = image
    mask.affine?[3] = [-20, 0, 0]
    mask.values = (0..<31 * 29 * 3).map { $0 % 31 < 20 ? 0 : Self.maskValue([$0 % 31 - 20, $0 / 31 % 29, $0 / 899]) }
    let prepared = try prepare(
      [SmallVolume](repeating: mask, count: 6), images: [SmallVolume](repeating: image, count: 6))
    checkMasks(prepared, count: 6)
  }

  @Test func `mask outside of its image is rejected with both origins`() throws {
    var mask = Self.mask(axes: [0, 1, 2], isReversed: [false, false, false])
    mask.affine?[3].z = 38
    #expect(try prepare([SmallVolume](repeating: mask, count: 6)).hasWarning("6 masks reach beyond the image"))
    mask.affine?[3].z = 300
    let message = message { _ = try prepare([SmallVolume](repeating: mask, count: 6)) }
    #expect(message?.contains("mask begins at (-90, 12, 300) mm, and the image at (-90, 12, 30) mm") == true)
  }

  @Test func `scaled mask values are rounded`() throws {
    var mask = Self.mask(axes: [0, 1, 2], isReversed: [false, false, false])
    mask.slope = 1.0000153
    checkMasks(try prepare([SmallVolume](repeating: mask, count: 6)), count: 6)
  }
}
