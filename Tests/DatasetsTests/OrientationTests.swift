import Datasets
import Foundation
import Images
import Testing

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
    let values = (0..<31 * 29 * 3).map { (voxel: Int) in maskValue([voxel % 31, voxel / 31 % 29, voxel / 899]) }
    return SmallVolume(extents: extents, values: values, affine: affine).rearranged(axes: axes, isReversed: isReversed)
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

  @Test func `training volumes and their masks are reoriented to the most frequent orientation`() throws {
    var images = [SmallVolume](repeating: Self.image, count: 6)
    var masks = [SmallVolume](repeating: Self.mask(axes: [0, 1, 2], isReversed: [false, false, false]), count: 6)
    images[0] = Self.image.rearranged(axes: [1, 0, 2], isReversed: [true, false, false])
    images[3] = Self.image.rearranged(axes: [2, 0, 1], isReversed: [false, false, true])
    // This mask can be matched only in the order of its image's file.
    masks[0] = Self.mask(axes: [1, 0, 2], isReversed: [true, false, false])
    masks[0].affine = nil
    let prepared = try prepare(masks, images: images)
    checkMasks(prepared, count: 6)
    let byName = prepared.byName
    let expected = try #require(byName["i1.nii slice 2"]).intensities
    #expect(byName["i0.nii slice 2"]?.intensities == expected && byName["i3.nii slice 2"]?.intensities == expected)
    #expect(prepared.hasWarning("2 images or volumes are reoriented") && prepared.hasWarning("axial (RAS)"))
    #expect(prepared.hasWarning("i3.nii: slices are cut and numbered along the first axis"))
    #expect(!prepared.hasWarning("different planes"))
  }

  @Test func `new volume in any voxel order gives the slices of its twin`() throws {
    try withModel(trainedOn: [Self.image.file], "nii", "slices: all") { model in
      let twin = try model.read(Self.image.file, "nii").slices
      try #require(Set(twin).count == 3)
      for axes in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        for flips in 0..<8 {
          let isReversed = (0..<3).map { flips >> $0 & 1 == 1 }
          let new = try model.read(Self.image.rearranged(axes: axes, isReversed: isReversed).file, "nii")
          // Slices keep their numbers.
          let hasReversedSlices = zip(axes, isReversed).contains { $0 == 2 && $1 }
          let isEqual = new.slices == (hasReversedSlices ? twin.reversed() : twin)
          #expect(isEqual && new.warnings == [], "\(axes) \(isReversed): \(new.unusableFiles)")
          #expect(new.remarks.count == (axes[2] == 2 ? 0 : 1))
        }
      }
    }
  }

  @Test func `middle slice does not depend on the order of the slices`() throws {
    let image = SmallVolume(extents: [31, 29, 2], values: Array(Self.image.values[..<1798]), affine: Self.affine)
    try withModel(trainedOn: [image.file], "nii", "slices: middle") { model in
      let reversed = image.rearranged(axes: [0, 1, 2], isReversed: [false, false, true])
      let (new, twin) = (try model.read(reversed.file, "nii").slices, try model.read(image.file, "nii").slices)
      #expect(new == twin && new.count == 1)
    }
  }

  @Test func `inverse of a reorientation restores a slice`() throws {
    let own = try #require(try Volume(FileBytes(Self.image.file, file: "own")).orientation)
    let slice: [UInt8] = [1, 2, 3, 4, 5, 6]
    var results: Set<[UInt8]> = []
    for variant in 0..<8 {
      let isReversed = [variant & 1 != 0, variant & 2 != 0, false]
      let stored = Self.image.rearranged(axes: variant < 4 ? [0, 1, 2] : [1, 0, 2], isReversed: isReversed)
      let reorientation = try #require(try Volume(FileBytes(stored.file, file: "stored")).orientation).reorientation(
        to: own)
      let reoriented = reorientation.apply(to: slice, rows: 2, columns: 3)
      results.insert(reoriented)
      #expect(
        reorientation.inverse.apply(to: reoriented, rows: variant < 4 ? 2 : 3, columns: variant < 4 ? 3 : 2) == slice)
    }
    #expect(results.count == 8)
  }

  /// Returns the image in a plane that is tilted about the axis from left to right.
  private static func tilted(degrees: Float) -> SmallVolume {
    let (sine, cosine) = (sin(degrees * .pi / 180), cos(degrees * .pi / 180))
    var volume = image
    volume.affine?[1] = 1.25 * SIMD3(0, cosine, sine)
    volume.affine?[2] = 8 * SIMD3(0, -sine, cosine)
    return volume
  }

  @Test func `another plane is refused, unless a training file had it or it is allowed`() throws {
    let coronal = Self.tilted(degrees: 90).file
    try withModel(trainedOn: [Self.image.file], "nii", "slices: all") { model in
      let refusal = try model.read(coronal, "nii").refusal
      #expect(refusal.contains("coronal (RSP)") && refusal.contains("axial (RAS)"), "\(refusal)")
      let allowed = try model.read(coronal, "nii", allowsMismatch: true)
      #expect(allowed.images.count == 3 && allowed.remarks.map(\.isMismatch) == [true])
    }
    try withModel(trainedOn: [Self.image.file, coronal], "nii", "slices: all") { model in
      #expect(model.prepared.hasWarning("different planes, which may reveal the class: axial (RAS) and coronal (RSP)"))
      let new = try model.read(coronal, "nii")
      #expect(new.images.count == 3 && new.remarks == [])
    }
  }

  @Test func `orientation is named if the training files do not tell theirs`() throws {
    var (unstated, identity) = (Self.image, Self.image)
    unstated.affine = nil
    unstated.distances = [1.5, 1.25, 8]
    identity.affine = [[1, 0, 0], [0, 1, 0], [0, 0, 1], .zero]
    let cases: [(training: [SmallVolume], new: SmallVolume, text: String)] = [
      ([unstated], Self.image, "is not reoriented (RAS), since no training file states an orientation"),
      ([unstated, Self.image], Self.tilted(degrees: 90), "axial (RAS), as far as they state one"),
      ([identity], identity.rearranged(axes: [1, 0, 2]), "is reoriented from ARS to axial (RAS), although"),
    ]
    for (training, volume, text) in cases {
      try withModel(trainedOn: training.map(\.file), "nii", "slices: all") { model in
        let new = try model.read(volume.file, "nii")
        #expect(new.images.count == 3 && new.remarks.lines.map { $0.contains(text) } == [true], "\(new.remarks)")
        #expect(try model.read(training[0].file, "nii").remarks == [])
      }
    }
  }

  @Test func `single slice in any voxel order is its twin`() throws {
    let slice = SmallVolume(extents: [31, 29, 1], values: Array(Self.image.values[..<899]), affine: Self.affine)
    try withModel(trainedOn: [slice.file], "nii") { model in
      let twin = try model.read(slice.file, "nii").slices
      for axes in [[0, 2, 1], [2, 0, 1], [2, 1, 0]] {
        let new = try model.read(slice.rearranged(axes: axes).file, "nii")
        #expect(new.slices == twin && new.images.count == 1 && new.remarks == [], "\(axes): \(new.unusableFiles)")
      }
    }
  }

  /// The nearest anatomical plane is axial for some, and coronal for others.
  @Test func `oblique planes at a small angle are one plane`() throws {
    try withModel(trainedOn: [40, 50].map { Self.tilted(degrees: $0).file }, "nii", "slices: all") { model in
      #expect(!model.prepared.hasWarning("different planes") && !model.prepared.hasWarning("as the headers say"))
      let new = try model.read(Self.tilted(degrees: 65).file, "nii").slices
      let twin = try model.read(Self.tilted(degrees: 40).file, "nii").slices
      #expect(new == twin && new.count == 3)
    }
  }

  @Test func `headers that contradict themselves are named`() throws {
    var consistent = Self.image
    consistent.qformOrigin = Self.affine[3]
    var mirrored = Self.image.rearranged(axes: [0, 1, 2], isReversed: [true, false, false])
    mirrored.qformOrigin = Self.affine[3]
    var shifted = Self.image
    shifted.qformOrigin = .zero
    var rescaled = Self.image
    rescaled.distances = [1.5, 1.5, 8]
    try withModel(trainedOn: [consistent.file, consistent.file, mirrored.file], "nii", "slices: all") { model in
      let problem = "the header contradicts itself: qform (RAS) and sform (LAS) state different directions"
      #expect(model.prepared.hasWarning("2.nii: \(problem), and the sform is used (similarly 5.nii)."))
      let twin = try model.read(consistent.file, "nii")
      #expect(twin.remarks == [])
      let cases = [
        (mirrored, problem), (shifted, "qform (0, 0, 0) and sform (-90, 12, 30) state different origins"),
        (rescaled, "pixdim (1.5 x 1.5 x 8) and sform (1.5 x 1.25 x 8) state different spacings"),
      ]
      for (volume, text) in cases {
        let new = try model.read(volume.file, "nii")
        #expect(new.remarks.lines.count == 1 && new.remarks.lines[0].contains(text), "\(new.remarks.lines)")
        #expect(new.slices == twin.slices)
      }
    }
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
