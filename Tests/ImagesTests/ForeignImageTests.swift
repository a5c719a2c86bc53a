import Foundation
import Images
import Testing

/// Reference files by `scripts/golden/foreign_images.py`: each SOP class of images, fragments, and pages of TIFF files.
@Suite struct ForeignImageTests {
  private struct Case: Decodable {
    let name: String
    let file: Data

    /// The numbers of frames, rows, columns and channels.
    let shape: [Int]?

    let values: [Float]?
    let volumes: [[Int]]?

    /// A part of the error, if the file is not read.
    let refusal: String?
  }

  private let cases: [Case]

  init() throws {
    cases = try Golden.cases("foreign")
  }

  @Test func `files have the values that pydicom and tifffile read`() throws {
    let readable = cases.filter { $0.refusal == nil }
    #expect(readable.count > 100)
    for golden in readable {
      #expect(throws: Never.self, "\(golden.name)") {
        let image = try withFile(golden.file) { try ImageDecoder.read($0) }
        #expect([image.frameCount, image.height, image.width, image.channels] == golden.shape, "\(golden.name)")
        #expect(image.values == golden.values, "\(golden.name)")
        if let volumes = golden.volumes { #expect(image.volumes == volumes, "\(golden.name)") }
      }
    }
  }

  @Test func `valid files that cannot be read are not called damaged`() throws {
    for golden in cases {
      guard let refusal = golden.refusal else { continue }
      let error = #expect(throws: ImageFileError.self, "\(golden.name)") {
        try withFile(golden.file) { try ImageDecoder.read($0) }
      }
      #expect(error?.cause == .unsupported && error?.reason.contains(refusal) == true, "\(golden.name)")
    }
  }

  @Test func `mask of 16 bits keeps the labels in its channels`() throws {
    let golden = try #require(cases.first { $0.name == "ImageJ labels" })
    #expect(try ImageDecoder.readMask(FileBytes(golden.file, file: "mask.tif")).values == golden.values)
  }

  @Test(arguments: ["ImageJ hyperstack", "OME series", "OME pages in any order", "tifffile axes"])
  func `changed headers never crash`(name: String) throws {
    let whole = try #require(cases.first { $0.name == name }).file
    for position in whole.indices where (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(whole[position]) {
      for digit in "09-".utf8 {
        var file = whole
        file[position] = digit
        guard let image = try? ImageDecoder.read(file, file: name) else { continue }
        #expect(image.values.count == image.frameCount * image.height * image.width * image.channels)
      }
    }
  }
}
