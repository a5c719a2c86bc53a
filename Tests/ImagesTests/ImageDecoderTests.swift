import Dispatch
import Foundation
import Images
import Randomness
import Synchronization
import TestKit
import Testing

/// Reference files by `scripts/golden/image_formats.py`.
private struct GoldenImage: Decodable, Sendable {
  var file: String
  var height: Int
  var width: Int
  var channels: Int

  /// The value of white; `nil` for measurements.
  var white: Int?

  /// The maximum difference between decoders.
  var tolerance: Float?

  var window: [Double]?

  /// The number of images; `nil` for one.
  var frames: Int?

  /// The height and width to which the image will be resized, and those in the file if it is reduced.
  var target: [Int]?

  var full: [Int]?

  /// Integers of 8 or 16 bits or single-precision numbers, depending on `white`.
  var values: Data

  static func images() throws -> [GoldenImage] {
    try Golden.cases("formats/images")
  }

  var numbers: [Float] {
    func numbers<Stored: FixedWidthInteger & BitwiseCopyable>(_ convert: (Stored) -> Float) -> [Float] {
      stride(from: 0, to: values.count, by: MemoryLayout<Stored>.size).map { start in
        convert(Stored(littleEndian: values.bytes.unsafeLoadUnaligned(fromByteOffset: start, as: Stored.self)))
      }
    }

    return switch white {
    case 255?: numbers { (stored: UInt8) in Float(stored) }
    case 65_535?: numbers { (stored: UInt16) in Float(stored) }
    default: numbers { (stored: UInt32) in Float(bitPattern: stored) }
    }
  }

  /// The largest difference to the decoded values; infinite for another number of values.
  func difference(_ decoded: [Float]) -> Float {
    let expected = numbers
    guard decoded.count == expected.count else { return .infinity }
    return zip(decoded, expected).reduce(0) { max($0, abs($1.0 - $1.1)) }
  }

  func decoded() throws -> DecodedImage {
    try ImageDecoder.read(Golden.url("formats/\(file)"), reducingTo: target.map { ($0[0], $0[1]) })
  }
}

@Suite struct ImageDecoderTests {
  @Test func `images equal those of Pillow and pydicom`() throws {
    let images = try GoldenImage.images()
    #expect(images.count == 49)
    for golden in images {
      let image = try golden.decoded()
      #expect(image.height == golden.height && image.width == golden.width, "\(golden.file)")
      #expect(image.channels == golden.channels && image.whiteLevel == golden.white, "\(golden.file)")
      #expect(image.frameCount == golden.frames ?? 1, "\(golden.file)")
      #expect(golden.difference(image.values) <= golden.tolerance ?? 0, "\(golden.file)")
      #expect(
        image.dicom?.frames[0].window == golden.window.map { .linear(black: $0[0], white: $0[1]) }, "\(golden.file)")
      #expect([image.fullHeight, image.fullWidth] == golden.full ?? [image.height, image.width], "\(golden.file)")
    }
  }

  @Test func `PNG files are decoded like other formats`() throws {
    let image = try ImageDecoder.read(Golden.url("RGBA16.png"))
    #expect(image.whiteLevel == 65_535 && image.channels == 3)
  }

  @Test func `PNM files of 8 and 16 bits are decoded`() throws {
    func file(_ header: String, _ samples: [UInt8]) -> Data {
      Data(header.utf8) + Data(samples)
    }

    let gray = try ImageDecoder.read(file("P5\n# a comment\n3 2\n255\n", [0, 1, 9, 10, 35, 255]), file: "file")
    #expect((gray.height, gray.width, gray.channels, gray.whiteLevel) == (2, 3, 1, 255))
    #expect(gray.values == [0, 1, 9, 10, 35, 255])
    let color = try ImageDecoder.read(file("P6 1 1 65535 ", [1, 0, 0, 2, 255, 255]), file: "file")
    #expect((color.channels, color.whiteLevel) == (3, 65_535))
    #expect(color.values == [256, 2, 65_535])

    let twelveBits = file("P5 2 1 4095\n", [15, 255, 0, 1])
    #expect(try ImageDecoder.read(twelveBits, file: "file").values == [65_535, 16])
    #expect(try ImageDecoder.readMask(FileBytes(twelveBits, file: "file")).values == [4095, 1])
    expectError("the file ends too early") { _ = try ImageDecoder.read(twelveBits.dropLast(), file: "file") }
    expectError("found 1 bytes after it") { _ = try ImageDecoder.read(twelveBits + [0], file: "file") }
    for size in ["0 1", "-2 1", "2 x", "99999999999999999999 1"] {
      expectError("expected width, height") { _ = try ImageDecoder.read(file("P5 \(size) 255\n", [0]), file: "file") }
    }
  }

  @Test func `images that are not twice the target keep their size`() throws {
    let image = try ImageDecoder.read(Golden.url("formats/large.jpg"), reducingTo: (25, 20))
    #expect((image.height, image.width) == (51, 40))
    for target in [(26, 21), (101, 80), (400, 400)] {
      let image = try ImageDecoder.read(Golden.url("formats/large.jpg"), reducingTo: (target.0, target.1))
      #expect((image.height, image.width) == (101, 80))
    }
  }

  @Test(arguments: ["panorama.png", "panorama.tif"])
  func `reduced masks have the values of single pixels`(name: String) throws {
    let url = try Golden.url("formats/\(name)")
    let full = try ImageDecoder.readMask(FileBytes(contentsOf: url))
    let reduced = try ImageDecoder.readMask(FileBytes(contentsOf: url), minSize: (2, 1000))
    #expect((full.height, full.width, reduced.height, reduced.width) == (17, 8200, 3, 1025))
    let centers: [Float] = [4, 12, 16].flatMap { (row: Int) -> [Float] in
      let first: Int = row * 8200 + 4
      return stride(from: first, to: first + 8200, by: 8).map { full.values[$0] }
    }
    #expect(reduced.values == centers)
  }

  @Test func `files can be decoded by several threads`() throws {
    let images = try GoldenImage.images()
    let failures = Mutex<[String]>([])
    DispatchQueue.concurrentPerform(iterations: 3 * images.count) { iteration in
      let golden = images[iteration % images.count]
      let image = try? golden.decoded()
      guard let image, golden.difference(image.values) <= golden.tolerance ?? 0 else {
        failures.withLock { $0.append(golden.file) }
        return
      }
    }
    #expect(failures.withLock { $0 } == [])
  }

  /// As in pydicom's `CT_small.dcm`.
  @Test func `DICOM file that begins like a TIFF file is read`() throws {
    var file = try Golden.data("formats/ct.dcm")
    file.replaceSubrange(0..<4, with: [0x49, 0x49, 42, 0])
    let values = try withFile(file) { try ImageDecoder.read($0).values }
    #expect(try values == ImageDecoder.read(Golden.url("formats/ct.dcm")).values)
  }

  @Test func `DICOM files are recognized without an extension`() throws {
    try withFile(Golden.data("formats/ct.dcm")) { file in
      #expect(ImageDecoder.isDICOM(file))
      let window = try ImageDecoder.read(file).dicom?.frames[0].window
      #expect(window == .linear(black: -160, white: 239))
    }
    let png = try Golden.url("L.png")
    #expect(!ImageDecoder.isDICOM(png))
    #expect(!ImageDecoder.isDICOM(URL(filePath: "/nowhere")))
  }
}

@Suite struct MaskImageTests {
  @Test func `masks have the values that the file stores`() throws {
    let masks: [GoldenImage] = try Golden.cases("formats/masks")
    #expect(masks.count == 3)
    for golden in masks {
      let mask = try ImageDecoder.readMask(FileBytes(contentsOf: Golden.url("formats/\(golden.file)")))
      #expect(mask.height == golden.height && mask.width == golden.width, "\(golden.file)")
      #expect(mask.channels == golden.channels, "\(golden.file)")
      #expect(mask.values == golden.values.map { Float($0) }, "\(golden.file)")
    }
  }

  @Test func `palettes and compression are known`() throws {
    let mask = try ImageDecoder.readMask(FileBytes(contentsOf: Golden.url("P2.png")))
    #expect(mask.palette.map { $0.count % 3 == 0 && $0.count >= 9 } == true)
    #expect(!mask.isJPEG)
    let colors = try ImageDecoder.readMask(FileBytes(contentsOf: Golden.url("formats/mask.jpg")))
    #expect(colors.isJPEG && colors.palette == nil && colors.channels == 3)
    let red = colors.values[3 * (5 * 24 + 6)..<3 * (5 * 24 + 6) + 3]
    #expect(zip(red, [255, 0, 0]).allSatisfy { abs($0 - $1) < 20 })
  }
}

@Suite struct InvalidImageTests {
  @Test func `animations, images of different sizes and other data are rejected`() throws {
    let cases = [
      (
        "sizes.tif",
        "the TIFF file cannot be read: expected images of one size and type, found 11 x 19 x 1 and 8 x 13 x 1"
      ),
      ("imagej.tif", "the TIFF file cannot be read: expected 2 images, found only the first one"),
      ("bands.tif", "the TIFF file cannot be read: expected gray or 3 colors, and alpha, found 6 channels"),
      ("animation.webp", "the WebP file cannot be read: expected a single image, found an animation"),
      ("images.json", "expected a PNG, JPEG, TIFF, WebP, BMP, DICOM or PNM file, found other contents"),
    ]
    for (name, reason) in cases {
      let url = try Golden.url("formats/\(name)")
      expectError(reason, file: url.path) { _ = try ImageDecoder.read(url) }
      expectError(reason, file: url.path) { _ = try ImageDecoder.readMask(FileBytes(contentsOf: url)) }
    }
  }

  @Test func `DICOM file with too few pixels is rejected`() throws {
    var file = try Golden.data("formats/ct.dcm")
    let tag = try #require(file.range(of: Data([0xE0, 0x7F, 0x10, 0x00])))
    // The tag is followed by the type `OW`, two zeros and the length in bytes.
    let length = tag.upperBound + 4
    file.replaceSubrange(length..<length + 4, with: [20, 0, 0, 0])
    try withFile(file.prefix(length + 24)) { url in
      expectError("the DICOM file cannot be read: its pixel data are shorter than the image", file: url.path) {
        _ = try ImageDecoder.read(url)
      }
    }
  }

  /// Some formats end with bytes that are not needed, such as a mark at the end.
  @Test(arguments: [
    ("gray.jpg", 2, 1), ("progressive.jpg", 0, 1), ("scans.jpg", 0, 1), ("gray.tif", 40, 1), ("tiles.tif", 200, 3),
    ("palette.tif", 0, 7), ("pages.tif", 7, 1), ("lossless.webp", 0, 1), ("lossy.webp", 0, 1), ("ct.dcm", 0, 61),
    ("rle.dcm", 8, 61), ("jpeg-gray.dcm", 8, 101),
  ])
  func `truncated files are rejected`(_ name: String, unneeded: Int, step: Int) throws {
    let whole = try Golden.data("formats/\(name)")
    for count in stride(from: 0, to: whole.count - unneeded, by: step) {
      #expect(throws: ImageFileError.self, "\(name), \(count) of \(whole.count) bytes") {
        try withFile(whole.prefix(count)) { try ImageDecoder.read($0) }
      }
    }
  }

  @Test func `JPEG file without its end mark is read`() throws {
    let whole = try Golden.data("formats/gray.jpg")
    let image = try ImageDecoder.read(whole.dropLast(2), file: "file")
    #expect(try image.values == ImageDecoder.read(whole, file: "file").values)
  }

  /// Each file is changed `count` times with `--thorough`, and otherwise a quarter as often. DICOM files are decoded in
  /// a process of their own, which takes longer.
  @Test(arguments: [
    ("gray.jpg", 1000), ("orientation6.jpg", 1000), ("progressive.jpg", 1000), ("cmyk.jpg", 500), ("rgba.tif", 1000),
    ("words.tif", 1000), ("pages.tif", 1000), ("tiles.tif", 1000), ("frames.dcm", 20), ("palette.tif", 500),
    ("bits.tif", 500), ("lossless.webp", 1000), ("lossy.webp", 1000), ("orientation.png", 500), ("ct.dcm", 20),
    ("rle.dcm", 20), ("jpeg2000.dcm", 20), ("jpeg-lossless.dcm", 20), ("jpeg-color.dcm", 20),
  ])
  func `changed bytes never crash`(_ name: String, count: Int) throws {
    let whole = try Golden.data("formats/\(name)")
    var random = SplitMix64(seed: 9)
    for number in 0..<(isThorough ? count : count / 4) {
      let file = MutationTests.mutate(whole, &random)
      do {
        try withFile(file) { url in
          let image = try ImageDecoder.read(url)
          let frameSize = image.height * image.width * image.channels
          #expect(image.values.count == image.frameCount * frameSize, "\(name) \(number)")
          _ = try ImageDecoder.readMask(FileBytes(contentsOf: url))
        }
      } catch {
        let isOneLine = !"\(error)".contains { $0.isNewline }
        #expect(isOneLine, "\(name) \(number)")
      }
    }
  }
}
