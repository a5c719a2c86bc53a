import Foundation
import Images
import Testing

/// A dataset of two classes with masks, gray or RGB, in 8 or 16 bits.
private func sample(channels: Int = 1, bits: Int = 8, count: Int = 3) -> ImageDataset {
  let format = ImageFormat(
    height: 4, width: 5, channels: channels, bits: bits, classes: ["a", "b"],
    segments: [
      Segment(value: 2, name: "lesion", region: .inside), Segment(value: 9, name: "marker", region: .named("marker")),
    ])
  let values = (0..<count * format.valuesPerImage).map { $0 * 37 % (bits == 8 ? 256 : 65_536) }
  return ImageDataset(
    format: format,
    intensities: bits == 8 ? .uint8(values.map { UInt8($0) }) : .uint16(values.map { UInt16($0) }),
    masks: (0..<count * format.pixelsPerImage).map { [0, 2, 9][$0 % 3] }, classIndices: (0..<count).map { $0 % 2 },
    hasMask: (0..<count).map { $0 != 1 }, names: (0..<count).map { "\($0).png" })
}

@Suite struct ImageDatasetTests {
  @Test(arguments: [(1, 8), (3, 8), (1, 16), (3, 16)])
  func `decoded dataset equals the encoded one`(channels: Int, bits: Int) throws {
    let dataset = sample(channels: channels, bits: bits)
    let again = try #require(
      ImageDataset(encoded: dataset.encoded, dataset.format, hasVariants: false, count: dataset.count))
    #expect(again.intensities == dataset.intensities)
    #expect(again.masks == dataset.masks)
    #expect(again.classIndices == dataset.classIndices)
    #expect(again.hasMask == dataset.hasMask)
    #expect(again.digest == dataset.digest)
  }

  @Test func `invalid bytes are rejected`() {
    let dataset = sample()
    let bytes = dataset.encoded
    for length in [0, 7, bytes.count - 1] {
      #expect(ImageDataset(encoded: bytes.prefix(length), dataset.format, hasVariants: false, count: 3) == nil)
    }
    #expect(ImageDataset(encoded: bytes + [0], dataset.format, hasVariants: false, count: 3) == nil)
    #expect(ImageDataset(encoded: bytes, dataset.format, hasVariants: false, count: 2) == nil)
    // An invalid class index, mask value and flag.
    for (position, value) in [(bytes.count - 6, 2), (8 + 60, 77), (bytes.count - 1, 2)] {
      var changed = bytes
      changed[position] = UInt8(value)
      #expect(ImageDataset(encoded: changed, dataset.format, hasVariants: false, count: 3) == nil)
    }
  }

  @Test func `digest depends on all data and the format`() {
    let dataset = sample()
    var digests = [dataset.digest, sample(bits: 16).digest, sample(count: 2).digest]
    var renamed = dataset.format
    renamed.classes = ["a", "c"]
    digests.append(
      ImageDataset(
        format: renamed, intensities: dataset.intensities, masks: Array(dataset.masks),
        classIndices: dataset.classIndices,
        hasMask: dataset.hasMask
      ).digest)
    digests.append(
      ImageDataset(
        format: dataset.format, intensities: dataset.intensities, masks: Array(dataset.masks),
        classIndices: dataset.classIndices
      ).digest)
    #expect(Set(digests).count == digests.count)
  }

  @Test func `digest distinguishes a thousand classes`() {
    let format = ImageFormat(height: 1, width: 1, classes: (0..<1000).map(String.init), segments: [])
    let digests = [1, 257, 513].map { classIndex in
      ImageDataset(format: format, intensities: .uint8([0]), masks: [0], classIndices: [classIndex]).digest
    }
    #expect(Set(digests).count == 3)
  }

  /// Expected digests are from Python's hashlib and struct.
  @Test(arguments: [
    (1, 8, "e84928f66ff31ac9f6ea34dafae6e056de3f866dd0eab95ec7ca2919ae6d9aaf"),
    (3, 16, "52645548eb5745fff35f635666cb0e4dff2666583caa7bb6eccc29b313e365e2"),
  ])
  func `digest is the SHA-256 of format and data`(channels: Int, bits: Int, digest: String) {
    #expect(sample(channels: channels, bits: bits).digest == digest)
  }

  /// The second and third image share a mask, and the images are in reverse order with a gap between them.
  @Test(arguments: [(1, 8), (3, 16)])
  func `dataset in a file equals the same dataset in memory`(channels: Int, bits: Int) throws {
    let dataset = sample(channels: channels, bits: bits)
    let imageSize = dataset.format.valuesPerImage * bits / 8
    let maskSize = dataset.format.pixelsPerImage
    var file = Data(repeating: 7, count: 10)
    var positions: [Int] = []
    var maskPositions: [Int] = []
    for image in (0..<3).reversed() {
      positions.insert(file.count, at: 0)
      dataset.intensities.slice(dataset.valueRange(of: image)).withUnsafeBytes { file.append(contentsOf: $0) }
      file.append(Data(repeating: 7, count: 6))
    }
    for image in 0..<2 {
      maskPositions.append(file.count)
      file.append(contentsOf: dataset.mask(of: image))
    }
    let masks = (0..<3).flatMap { dataset.mask(of: min($0, 1)) }
    let expected = ImageDataset(
      format: dataset.format, intensities: dataset.intensities, masks: masks, classIndices: dataset.classIndices,
      hasMask: dataset.hasMask, names: dataset.names)
    let metadata = SplitMetadata(
      intensityPositions: positions, maskPositions: [maskPositions[0], maskPositions[1], maskPositions[1]],
      classIndices: dataset.classIndices, hasMask: dataset.hasMask, names: dataset.names, groupIndices: [])
    #expect(metadata.isValid(dataset.format, pixelsEnd: file.count))
    #expect(!metadata.isValid(dataset.format, pixelsEnd: file.count - 1))
    #expect(file.count == 10 + 3 * (imageSize + 6) + 2 * maskSize)
    let stored = ImageDataset(format: dataset.format, file: file, metadata: metadata)
    #expect(stored.digest == expected.digest)
    #expect(stored.encoded == expected.encoded)
    for images in [(stored, expected), (stored.subset([2, 0]), expected.subset([2, 0]))] {
      for image in 0..<images.0.count {
        #expect(images.0.bytes(of: image) == images.1.bytes(of: image))
        #expect(images.0.mask(of: image) == images.1.mask(of: image))
        #expect(
          images.0.intensities.slice(images.0.valueRange(of: image))
            == images.1.intensities.slice(images.1.valueRange(of: image)))
      }
      #expect(images.0.digest == images.1.digest)
    }
  }

  @Test func `normalized intensities range from -1 to 1`() {
    var inputs: [Float] = []
    inputs += Intensities.uint8([0, 255, 51]).normalized(in: 0..<3)
    inputs += Intensities.uint16([0, 65_535, 13_107]).normalized(in: 0..<3)
    // A fifth of the range in 8 and in 16 bits.
    let fifth: Float = 51 / 127.5 - 1
    let same: Float = 13_107 / 32767.5 - 1
    #expect(inputs == [-1, 1, fifth, -1, 1, same])
    #expect(Intensities.uint16([0, 128, 129, 65_535]).bytes(in: 0..<4) == [0, 0, 1, 255])
  }

  @Test func `subset keeps the data of each image`() {
    let dataset = sample(channels: 3)
    let subset = dataset.subset([2, 0])
    #expect(subset.bytes(of: 0) == dataset.bytes(of: 2))
    #expect(subset.mask(of: 1) == dataset.mask(of: 0))
    #expect(subset.classIndices == [0, 0])
    #expect(subset.names == ["2.png", "0.png"])
    #expect(subset.hasMask == [true, true])
    #expect(dataset.subset([1]).hasMask == [false])
  }

  @Test func `variant changes only its rectangles`() throws {
    var dataset = sample(channels: 3, bits: 16)
    let position = PixelRectangle(rows: 1..<3, columns: 3..<5)
    let added = ImageVariant(region: .named("marker"), change: "added", title: "", action: "")
    #expect(dataset.applying(added) == nil)
    dataset.variants = ImageVariants(background: dataset.intensities, rectangles: [added: [position, nil, position]])
    let changed = try #require(dataset.applying(added))
    #expect(
      changed.intensities.slice(changed.valueRange(of: 1)) == dataset.intensities.slice(dataset.valueRange(of: 1)))
    let before = dataset.bytes(of: 2)
    let after = changed.bytes(of: 2)
    for index in before.indices {
      let (row, column) = (index / 15, index / 3 % 5)
      #expect(after[index] == (position.rows.contains(row) && position.columns.contains(column) ? 255 : before[index]))
    }
  }
}
