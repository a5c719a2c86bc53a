import Datasets
import Foundation
import Images
import Testing

/// New files whose depth, scale, colors or size differ from those of the training files.
@Suite struct FingerprintTests {
  /// A gray image of 32 x 32 pixels, from 40 to 165, which scaling by percentiles would change.
  private static let gray = speckles(32 * 32).map { 40 + $0 / 2 }

  private static let colored = gray.flatMap { (value: UInt8) -> [UInt8] in [value, 255 - value, 0] }

  private static func png(_ pixels: [UInt8], side: Int = 32) throws -> Data {
    try PNGWriter.encode(pixels, width: side, height: side, as: pixels.count == side * side ? .gray : .rgb)
  }

  /// Returns the gray image times a factor, as a PGM file of 16 bits.
  /// - Parameter marker: the value of the first pixel; `nil` to leave it.
  private static func deep(times factor: Int, plus offset: Int = 0, marker: UInt16? = nil) -> Data {
    var values = gray.map { UInt16(Int($0) * factor + offset).bigEndian }
    if let marker { values[0] = marker.bigEndian }
    return Data("P5 32 32 65535\n".utf8) + values.withUnsafeBytes { Data($0) }
  }

  /// Returns a function of the gray image as an array of floats.
  private static func floats(_ transform: (Float) -> Float) -> Data {
    NumPyWriter.npy(shape: [32, 32], floats: gray.map { transform(Float($0)) })
  }

  @Test(arguments: ["", "intensities: full", "intensities: {range: [50, 135]}"])
  func `16 bits are converted to the 8 bits of the training files`(yaml: String) throws {
    try withModel(trainedOn: [Self.png(Self.gray)], "png", yaml) { model in
      let new = try model.read(Self.deep(times: 257), "pgm")
      let twin = try model.read(Self.png(Self.gray), "png")
      #expect(new.slices == twin.slices && new.images.count == 1 && new.remarks == [])
    }
  }

  @Test func `12 bits in a file of 16 are refused with both ranges, unless that is allowed`() throws {
    try withModel(trainedOn: [Self.png(Self.gray)], "png") { model in
      let refusal = try model.read(Self.deep(times: 16), "pgm").refusal
      let problem = "has values from 640 to 2640, and the training files have 8 bits with values from 40"
      #expect(refusal.contains(problem), "\(refusal)")
      let allowed = try model.read(Self.deep(times: 16), "pgm", allowsMismatch: true)
      #expect(allowed.images.count == 1 && allowed.remarks.map(\.isMismatch) == [true])
      #expect(try model.read(Self.floats { $0 / 50 - 2 }, "npy").refusal != "")
    }
  }

  @Test func `offset or white marker does not make 12 bits look like 16`() throws {
    try withModel(trainedOn: [Self.png(Self.gray)], "png") { model in
      let files = [
        Self.deep(times: 16, plus: 32_768), Self.deep(times: 16, marker: 65_535),
        Self.deep(times: 16, plus: 32_768, marker: 0),
      ]
      for file in files {
        let refusal = try model.read(file, "pgm").refusal
        #expect(refusal.contains("the file has values from"), "\(refusal)")
      }
      #expect(try model.read(Self.deep(times: 256), "pgm").slices == [Self.gray])
      #expect(try model.read(Self.deep(times: 257, plus: 1), "pgm").slices == [Self.gray])
    }
  }

  @Test func `model of values with an offset refuses files without it`() throws {
    let twin = Self.deep(times: 10, plus: 31_368)
    try withModel(trainedOn: [twin], "pgm", "intensities: {range: [32608, 33008]}") { model in
      let new = try model.read(twin, "pgm")
      #expect(new.images.count == 1, "\(new.unusableFiles)")
      #expect(try model.read(Self.deep(times: 10), "pgm").refusal.contains("values from 400 to 1650"))
      #expect(try model.read(Self.png(Self.gray), "png").refusal.contains("the file has 8 bits"))
    }
  }

  @Test func `volume is named if single images were scaled by their own values`() throws {
    try withModel(trainedOn: [1, 10, 100].map { gain in Self.floats { gain * ($0 - 140) } }, "npy") { model in
      let volume = SmallVolume(extents: [32, 32, 1], values: Self.gray.map { 10 * Int16($0) - 1400 })
      let remarks = try model.read(volume.file, "nii").remarks.lines
      #expect(remarks.contains { $0.contains("is scaled as a whole volume") })
    }
  }

  @Test func `single images and padding are named if volumes were scaled by their own values`() throws {
    // Hounsfield units from -1000 to 250.
    var volume = SmallVolume(extents: [32, 32, 1], values: Self.gray.map { 10 * Int16($0) - 1400 })
    try withModel(trainedOn: [volume.file], "nii", "intensities: {percentiles: [1, 99]}") { model in
      #expect(try model.read(volume.file, "nii").remarks == [])
      let single = try model.read(Self.floats { 10 * $0 - 1400 }, "npy")
      #expect(single.images.count == 1 && single.remarks.lines.map { $0.contains("is a single image") } == [true])
      volume.values.replaceSubrange(0..<64, with: repeatElement(-3024, count: 64))
      let padded = try model.read(volume.file, "nii")
      #expect(padded.images.count == 1 && padded.remarks.lines.map { $0.contains("padding below air") } == [true])
    }
  }

  @Test func `window of a CT file is named if the training files had 8 bits`() throws {
    try withModel(trainedOn: [Self.png(Self.gray)], "png") { model in
      let new = try model.read(Data(contentsOf: Golden.url("series/IM1")), "dcm")
      let text = "its own window, from 0 to 400, and the training files do not state a window"
      #expect(new.images.count == 1 && new.remarks.lines.map { $0.hasSuffix(text) } == [true], "\(new.remarks)")
    }
  }

  @Test func `stretching and enlarging are reported only beyond those of the training files`() throws {
    func png(_ rows: Int, _ columns: Int) throws -> Data {
      try PNGWriter.encode(speckles(rows * columns), width: columns, height: rows, as: .gray)
    }

    try withModel(trainedOn: [png(20, 40), png(40, 20)], "png", "size: [64, 64]") { model in
      let usual = try model.read(png(22, 36), "png")
      #expect(usual.warnings == [])
      #expect(try model.read(png(20, 60), "png").warnings.map { $0.contains("stretched from 20 x 60") } == [true])
      #expect(try model.read(png(12, 12), "png").warnings.map { $0.contains("enlarged from 12 x 12") } == [true])
    }
  }

  @Test func `8 bits are scaled by their own values if the training files were`() throws {
    try withModel(trainedOn: [4, 16, 64].map { Self.deep(times: $0) }, "pgm") { model in
      let new = try #require(try model.read(Self.png(Self.gray), "png").slices.first)
      let twin = try #require(try model.read(Self.deep(times: 16), "pgm").slices.first)
      #expect(zip(new, twin).allSatisfy { abs(Int($0) - Int($1)) <= 1 } && new != Self.gray)
    }
  }

  @Test func `other units are refused if the study has a range of intensities`() throws {
    // Hounsfield units from -1000 to 250.
    let twin = Self.floats { 10 * $0 - 1400 }
    try withModel(trainedOn: [twin], "npy", "intensities: {range: [-160, 240]}") { model in
      for file in [twin, Self.floats { 20 * $0 - 1824 }, Self.floats { _ in 0 }] {
        let new = try model.read(file, "npy")
        #expect(new.images.count == 1, "\(new.unusableFiles)")
      }
      for file in [Self.floats { 10 * $0 - 376 }, Self.floats { $0 / 100 - 1 }] {
        let refusal = try model.read(file, "npy").refusal
        #expect(refusal.contains("the training files have values from -1000 to 250"), "\(refusal)")
      }
      let export = try model.read(Self.png(Self.gray), "png")
      #expect(export.refusal.contains("the file has 8 bits"))
    }
  }

  @Test func `gray content is refused by a model of colors, however it is stored`() throws {
    try withModel(trainedOn: [Self.png(Self.colored)], "png") { model in
      let refusal = try model.read(Self.png(Self.gray), "png").refusal
      #expect(refusal.contains("gray (1 channel), and all training files are in color (3 channels)"), "\(refusal)")
      #expect(try model.read(Self.png(Self.gray.flatMap { [$0, $0, $0 + 1] }), "png").refusal.contains("is gray"))
      #expect(try model.read(Self.png(Self.gray), "png", allowsMismatch: true).images.count == 1)
      #expect(try model.read(Self.png(Self.colored), "png").slices == [Self.colored])
    }
  }

  @Test func `gray is not refused if the model has seen gray`() throws {
    let grayAsRGB = try Self.png(Self.gray.flatMap { [$0, $0, $0] })
    let colored = try Self.png(Self.colored)
    for (files, yaml) in [([grayAsRGB], ""), ([colored, colored, grayAsRGB], ""), ([colored], "color: gray")] {
      try withModel(trainedOn: files, "png", yaml) { model in
        let new = try model.read(Self.png(Self.gray), "png")
        #expect(new.images.count == 1 && new.remarks == [])
      }
    }
  }

  @Test func `transparency is named unless the training files had some`() throws {
    // A gray PNG file of 32 x 32 pixels, whose upper half is transparent.
    let text = """
      iVBORw0KGgoAAAANSUhEUgAAACAAAAAgCAQAAADZc7J/AAAAKklEQVR42mNcwEAZYGIYNWDUgFEDhokB\
      LAz/RwNx1IBRA0YNYGBgYGAAADIoAeFAuHnbAAAAAElFTkSuQmCC
      """
    let transparent = try #require(Data(base64Encoded: text))
    let opaque = try Self.png(Self.gray)
    for (files, count) in [([opaque], 1), ([opaque, opaque, transparent], 0)] {
      try withModel(trainedOn: files, "png") { model in
        let lines = try model.read(transparent, "png").remarks.lines
        #expect(lines.count { $0.hasSuffix("they become black") } == count)
      }
    }
  }

  @Test func `colors become gray, with a remark, if the training files were gray in three channels`() throws {
    try withModel(trainedOn: [Self.png(Self.gray.flatMap { [$0, $0, $0] })], "png") { model in
      let new = try model.read(Self.png(Self.colored), "png")
      let pixels = try #require(new.slices.first)
      #expect(pixels.count == 3 * 32 * 32 && pixels.indices.allSatisfy { pixels[$0] == pixels[$0 - $0 % 3] })
      #expect(new.remarks.lines.count == 1 && new.remarks.lines[0].hasSuffix("it is converted to gray"))
    }
  }

  @Test func `size and spacing are only reported`() throws {
    var volume = SmallVolume(
      extents: [32, 32, 1], values: Self.gray.map { Int16($0) }, affine: [[2, 0, 0], [0, 2, 0], [0, 0, 2], .zero])
    try withModel(trainedOn: [volume.file], "nii") { model in
      volume.extents = [64, 64, 1]
      volume.values = Array(repeatElement(volume.values, count: 4).joined())
      volume.affine = volume.affine?.map { $0 / 4 }
      let new = try model.read(volume.file, "nii")
      let expected = [
        "has pixels of 0.5 mm, but the training files have pixels of 2 mm",
        "has 64 x 64 pixels, and the training files have 32 x 32 pixels",
      ]
      #expect(new.images.count == 1 && !new.remarks.contains { $0.isMismatch })
      #expect(new.remarks.lines.map { $0.components(separatedBy: "new.nii: ").last } == expected)
    }
  }
}
