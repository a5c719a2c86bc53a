import Foundation
import Images
import Testing

/// Reference files by `scripts/golden/bmp_files.py`, with 3 rows and 5 columns.
private struct GoldenBitmap: Decodable {
  var file: String
  var channels: Int
  var values: [Float]

  /// Of files with a palette of colors.
  var indices: [Float]?

  static func all() throws -> [GoldenBitmap] {
    try Golden.cases("bmp/images")
  }
}

@Suite struct BMPTests {
  /// A golden file in which the bytes at a position are replaced.
  private func changed(_ name: String, at position: Int, to bytes: Data) throws -> Data {
    var data = try Golden.data("bmp/\(name).bmp")
    data.replaceSubrange(position..<position + bytes.count, with: bytes)
    return data
  }

  @Test func `images and masks equal those of Pillow`() throws {
    let bitmaps = try GoldenBitmap.all()
    #expect(bitmaps.count == 13)
    for golden in bitmaps {
      let url = try Golden.url("bmp/\(golden.file)")
      let image = try ImageDecoder.read(url)
      #expect((image.height, image.width, image.channels) == (3, 5, golden.channels), "\(golden.file)")
      #expect(image.values == golden.values, "\(golden.file)")
      guard let indices = golden.indices else { continue }
      let mask = try ImageDecoder.readMask(FileBytes(contentsOf: url))
      #expect(mask.values == indices, "\(golden.file)")
      #expect(mask.palette?.isEmpty == false, "\(golden.file)")
    }
  }

  @Test func `pixels that run lengths skip have the index 0`() throws {
    let file = try Golden.data("bmp/runs8.bmp")
    // A jump by 3 columns and 1 row, a run that is longer than the row, and the end.
    let skipping = file.prefix(54 + 4 * 4) + [0, 2, 3, 1, 9, 2, 0, 1]
    let expected: [Float] = [0, 0, 0, 0, 0, 0, 0, 0, 2, 2, 0, 0, 0, 0, 0]
    #expect(try ImageDecoder.readMask(FileBytes(skipping, file: "file")).values == expected)
  }

  @Test func `truncated files are rejected`() throws {
    for golden in try GoldenBitmap.all() {
      let whole = try Golden.data("bmp/\(golden.file)")
      for count in 2..<whole.count {
        expectError("ends too early", "\(golden.file) \(count)") {
          _ = try ImageDecoder.read(whole.prefix(count), file: "file")
        }
      }
    }
  }

  @Test(
    arguments: [
      ("rgb", 10, 20, "expected pixels after the header"),
      ("rgb", 10, -1, "ends too early"),
      ("rgb", 14, 41, "expected a BMP header of"),
      ("rgb", 18, -5, "expected at least one row and one column"),
      ("rgb", 22, 0, "expected at least one row and one column"),
      ("rgb", 22, .min, "expected at most"),
      ("runs8", 18, .max, "expected at most"),
      ("rgb", 28, 7, "bits per pixel, found 7"),
      ("rgb", 30, 1, "expected 8 bits per pixel, found 24"),
      ("rgb", 30, 4, "compression 4 cannot be read"),
      ("palette4", 46, 17, "expected a palette of at most 16 colors"),
      ("runs8", 46, 2, "expected indices below 2"),
      ("rgb565", 58, 0, "a color without bits"),
    ] as [(String, Int, Int32, String)])
  func `invalid header is rejected`(name: String, position: Int, value: Int32, problem: String) throws {
    let data = try changed(name, at: position, to: value.littleEndianBytes)
    expectError(problem) { _ = try ImageDecoder.read(data, file: "file") }
  }

  @Test(arguments: ["os2", "runs4", "runs8", "rgb565", "alpha"])
  func `file with any changed byte is rejected or has values from 0 to 255`(name: String) throws {
    for position in try Golden.data("bmp/\(name).bmp").indices {
      for byte: UInt8 in [0, 1, 2, 128, 255] {
        // These bytes would give the image millions of pixels, which only takes time.
        if [20, 21, 24, 25].contains(position), name.hasPrefix("runs") { continue }
        let data = try changed(name, at: position, to: Data([byte]))
        guard let image = try? ImageDecoder.read(data, file: "file") else { continue }
        #expect(image.values.count == image.height * image.width * image.channels)
        #expect(image.values.allSatisfy { (0...255).contains($0) })
      }
    }
  }
}
