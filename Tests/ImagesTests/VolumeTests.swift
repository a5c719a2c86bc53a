import Foundation
import Images
import Testing

@Suite struct VolumeTests {
  struct Case: Decodable {
    var file: String
    var shape: [Int]
    var spacing: [Double]
    var slices: [[Float]]
  }

  private func distances(_ volume: Volume) -> [Double] {
    [volume.spacing.x, volume.spacing.y, volume.spacing.z]
  }

  @Test func `volumes equal nibabel's`() throws {
    let cases: [Case] = try Golden.cases("nifti")
    #expect(cases.count == 30)
    for golden in cases {
      let name = Comment(rawValue: golden.file)
      let volume = try Volume(contentsOf: Golden.url(golden.file))
      #expect([volume.width, volume.height, volume.sliceCount, volume.frameCount] == golden.shape, name)
      #expect(distances(volume) == golden.spacing, name)
      for (index, expected) in golden.slices.enumerated() {
        let slice = volume.slice(index % volume.sliceCount, frame: index / volume.sliceCount)
        #expect(isSame(slice, expected), name)
      }
    }
  }

  @Test func `unmodified test file is valid`() throws {
    let volume = try Volume(FileBytes(BuiltNIfTI().file(), file: "file"))
    #expect(volume.slice(1, frame: 0) == (12..<24).map { Float($0) })
    #expect(distances(volume) == [1.5, 1.25, 8])
  }

  @Test(arguments: [
    ("refused-nifti2.nii", "found NIfTI-2"), ("refused-pair.hdr", "found one half of a pair .hdr, .img"),
    ("refused-complex.nii", "(datatype), found 32"), ("refused-colors.nii", "(datatype), found 128"),
    ("words.npy", "expected a NIfTI-1 file, found 188 bytes"),
  ])
  func `other files are rejected`(_ name: String, _ reason: String) throws {
    let url = try Golden.url(name)
    expectError(reason, file: url.path) { _ = try Volume(contentsOf: url) }
  }

  @Test func `invalid header fields are rejected`() throws {
    func expectRejection(_ reason: String, _ change: (inout BuiltNIfTI) -> Void) throws {
      var built = BuiltNIfTI()
      change(&built)
      let file = built.file()
      expectError(reason) { _ = try Volume(FileBytes(file, file: "file")) }
      let zipped = try compressed(file, window: 31)
      expectError(reason) { _ = try Volume(FileBytes(zipped, file: "file")) }
    }

    for count in [-1, 0, 1, 8, .max] as [Int16] {
      try expectRejection("expected 2 to 4 dimensions (dim[0]), found \(count)") { $0.dimensions[0] = count }
    }
    try expectRejection("expected at least one voxel along each dimension") { $0.dimensions[1] = -4 }
    try expectRejection("expected at least one voxel along each dimension") { $0.dimensions[3] = 0 }
    try expectRejection("expected at most 4 dimensions") { $0.dimensions = [5, 4, 3, 2, 1, 2, 1, 1] }
    try expectRejection("expected at most 268435456 voxels") { $0.dimensions = [4, .max, .max, .max, .max, 1, 1, 1] }
    try expectRejection("(datatype), found 0") { $0.type = 0 }
    try expectRejection("(datatype), found 1536") { $0.type = 1536 }
    for offset in [0, 351, 352.5, -352, 0x1p25, .nan, .infinity, -.infinity, 1e30] as [Float] {
      try expectRejection("expected a voxel offset of at least 352 (vox_offset)") { $0.offset = offset }
    }
    for distance in [0, .nan, .infinity] as [Float] {
      try expectRejection("expected a positive voxel distance (pixdim[2])") { $0.spacing[2] = distance }
    }
    try expectRejection("expected a finite number (scl_inter), found nan") {
      $0.slope = 2
      $0.intercept = .nan
    }
    try expectRejection("expected a finite number (scl_inter), found inf") {
      $0.slope = 2
      $0.intercept = .infinity
    }
    try expectRejection("found other contents") { $0.magic = "xyz\0" }
    try expectRejection("found other contents") { $0.headerSize = 347 }
  }

  @Test func `file size must match the header`() throws {
    for voxels in [23, 25] {
      let file = BuiltNIfTI(voxels: voxels).file()
      expectError("expected 400 bytes, found \(file.count)") { _ = try Volume(FileBytes(file, file: "file")) }
      let zipped = try compressed(file, window: 31)
      expectError("found \(voxels == 23 ? "fewer" : "more bytes than stated in the header")") {
        _ = try Volume(FileBytes(zipped, file: "file"))
      }
    }
  }

  @Test func `values are scaled by slope and intercept`() throws {
    func first(_ slope: Float, _ intercept: Float) throws -> [Float] {
      let file = BuiltNIfTI(slope: slope, intercept: intercept).file()
      return Array(try Volume(FileBytes(file, file: "file")).slice(0, frame: 0).prefix(3))
    }

    #expect(try first(2, 1) == [1, 3, 5])
    #expect(try first(1, 1) == [1, 2, 3])
    #expect(try first(-0.5, 0) == [0, -0.5, -1])
    for slope in [0, .nan, .infinity] as [Float] {
      #expect(try first(slope, 7) == [0, 1, 2])
    }
  }

  @Test func `positions equal nibabel's`() throws {
    struct Case: Decodable {
      var file: String

      /// Columns of the affine matrix; empty if the file states no position.
      var columns: [[Double]]
    }

    let cases: [Case] = try Golden.cases("orientations")
    #expect(cases.count == 7)
    for golden in cases {
      let affine = try Volume(contentsOf: Golden.url(golden.file)).affine
      let columns = affine.map { $0.steps + [$0.origin] } ?? []
      #expect(columns.count == golden.columns.count, "\(golden.file)")
      for (own, expected) in zip(columns, golden.columns) {
        for axis in 0..<3 {
          #expect(abs(own[axis] - expected[axis]) < 1e-5, "\(golden.file)")
        }
      }
    }
  }

  @Test func `negative and missing voxel distances are accepted`() throws {
    let negative = BuiltNIfTI(spacing: [-1, -2, 3, -4, 0, 0, 0, 0]).file()
    #expect(try distances(Volume(FileBytes(negative, file: "file"))) == [2, 3, 4])
    let plane = BuiltNIfTI(dimensions: [2, 4, 6, 0, 0, 0, 0, 0], spacing: [1, 2, 3, 0, 0, 0, 0, 0]).file()
    let volume = try Volume(FileBytes(plane, file: "file"))
    #expect(distances(volume) == [2, 3, 1])
    #expect(volume.sliceCount == 1 && volume.frameCount == 1)
  }
}
