import Foundation
import Images
import Testing

@Suite struct PNGTests {
  struct Case: Decodable {
    var file: String
    var height: Int
    var width: Int
    var channels: Int
    var maximum: Int
    var values: [Float]
    var labels: [Float]?
  }

  @Test func `images equal Pillow's`() throws {
    let cases: [Case] = try Golden.cases("png")
    #expect(cases.count == 26)
    for golden in cases {
      let image = try ImageDecoder.read(Golden.url(golden.file))
      #expect(image.height == golden.height && image.width == golden.width, "\(golden.file)")
      #expect(image.channels == golden.channels && image.whiteLevel == golden.maximum, "\(golden.file)")
      #expect(image.values == golden.values, "\(golden.file)")
      #expect(try ImageDecoder.read(Golden.data(golden.file), file: "x").values == golden.values, "\(golden.file)")
    }
  }

  @Test func `mask values are palette indices or stored gray values`() throws {
    let cases: [Case] = try Golden.cases("png")
    for golden in cases {
      let mask = try ImageDecoder.readMask(FileBytes(contentsOf: Golden.url(golden.file)))
      #expect(mask.height == golden.height && mask.width == golden.width, "\(golden.file)")
      #expect(mask.channels == (golden.labels == nil ? 3 : 1), "\(golden.file)")
      if let labels = golden.labels { #expect(mask.values == labels, "\(golden.file)") }
    }
  }

  @Test func `unmodified test file is valid`() throws {
    let image = try ImageDecoder.read(BuiltPNG().file(), file: "file")
    #expect(image.values == [1, 2, 3, 4, 5, 6])
    #expect((image.height, image.width, image.channels, image.whiteLevel) == (2, 3, 1, 255))
  }

  @Test(arguments: [(0, Backdrop.white, [0, 255, 204]), (200, .black, [200, 0, 40])] as [(UInt8, Backdrop, [Float])])
  func `drawing on a transparent ground stays visible`(ink: UInt8, backdrop: Backdrop, values: [Float]) throws {
    let png = BuiltPNG(height: 1, color: 4, rows: Data([0, ink, 255, ink, 0, ink, 51]))
    let image = try ImageDecoder.read(png.file(), file: "file")
    #expect(image.backdrop == backdrop && image.values == values)
  }

  @Test func `indices beyond the palette are rejected`() throws {
    var png = BuiltPNG(color: 3)
    png.before = [("PLTE", Data(repeating: 9, count: 3 * 6))]
    let file = try png.file()
    expectError("expected palette indices below 6, found larger ones") {
      _ = try ImageDecoder.readMask(FileBytes(file, file: "file"))
    }
    png.before = [("PLTE", Data(repeating: 9, count: 3 * 7))]
    #expect(try ImageDecoder.readMask(FileBytes(png.file(), file: "file")).values == [1, 2, 3, 4, 5, 6])
    png.before.append(("tRNS", Data(count: 300)))
    let transparent = try png.file()
    expectError("the PNG file is damaged: ") { _ = try ImageDecoder.readMask(FileBytes(transparent, file: "file")) }
    png.before = []
    let bare = try png.file()
    expectError("the PNG file is damaged: ") { _ = try ImageDecoder.read(bare, file: "file") }
  }

  @Test func `damaged files are rejected`() throws {
    let good = try BuiltPNG().file()

    func expectRejection(_ reason: String, _ change: (inout BuiltPNG) -> Void) throws {
      var png = BuiltPNG()
      change(&png)
      let file = try png.file()
      expectError(reason) { _ = try ImageDecoder.read(file, file: "file") }
    }

    expectError("found other contents") { _ = try ImageDecoder.read(Data(), file: "file") }
    try expectRejection("damaged") { $0.width = 0 }
    try expectRejection("damaged") { $0.height = 0 }
    try expectRejection("damaged") { $0.height = .max }
    try expectRejection("damaged") { $0.depth = 3 }
    try expectRejection("damaged") { $0.color = 1 }
    try expectRejection("damaged") { $0.rows.removeLast() }
    try expectRejection("damaged") { $0.rows.append(contentsOf: [0, 7, 8, 9]) }
    try expectRejection("damaged") { $0.rows[0] = 5 }
    try expectRejection("damaged") { $0.before = [("IHDR", Data(count: 13))] }
    try expectRejection("damaged") { $0.before = [("ABCD", Data(count: 4))] }
    var flipped = good
    flipped[flipped.count - 16] ^= 1
    expectError("damaged") { _ = try ImageDecoder.read(flipped, file: "file") }
  }

  @Test func `checksums of skipped chunks are verified`() throws {
    let file = try Golden.data("I16-profile-text.png")
    let profile = try #require(file.firstRange(of: Data("iCCP".utf8)))
    var flipped = file
    flipped[profile.upperBound + 20] ^= 1
    expectError("CRC") { _ = try ImageDecoder.read(flipped, file: "file") }
  }

  @Test func `sizes that the file cannot hold are rejected`() throws {
    let size = try BuiltPNG().file().count
    for (width, height) in [(16384, 16384), (100_000, 2)] as [(UInt32, UInt32)] {
      let file = try BuiltPNG(width: width, height: height).file()
      #expect(file.count == size)
      expectError("claims to contain \(height) x \(width) pixels, more than \(size) bytes can hold") {
        _ = try ImageDecoder.read(file, file: "file")
      }
    }
    for (width, height) in [(65536, 65536), (16385, 16384), (0x7FFF_FFFF, 0x7FFF_FFFF)] as [(UInt32, UInt32)] {
      let file = try BuiltPNG(width: width, height: height).file()
      expectError("expected at most 268435456 samples, found \(height) x \(width) x 1") {
        _ = try ImageDecoder.read(file, file: "file")
      }
    }
    // A palette index becomes three values.
    let palette = try BuiltPNG(width: 16384, height: 16384, color: 3, before: [("PLTE", Data(count: 6))]).file()
    expectError("expected at most 268435456 samples, found 16384 x 16384 x 3") {
      _ = try ImageDecoder.read(palette, file: "file")
    }
  }
}
