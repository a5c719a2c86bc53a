import Dispatch
import Foundation
import Images
import Synchronization
import Testing

@Suite struct DICOMDecoderTests {
  /// A file for which an assertion in GDCM fails.
  private let damaged: URL

  private let intact: URL
  private let values: [Float]

  init() throws {
    damaged = try Golden.url("formats/damaged.dcm")
    intact = try Golden.url("formats/ct.dcm")
    values = try ImageDecoder.read(intact).values
  }

  @Test func `files are displayed as by pydicom`() throws {
    struct Case: Decodable {
      let file: String
      let tolerance: Float
      let levels: [Float]
    }

    let cases: [Case] = try Golden.cases("displayed/levels")
    #expect(cases.count == 12)
    for golden in cases {
      let image = try ImageDecoder.read(Golden.url("displayed/\(golden.file)"))
      let white = image.whiteLevel.map { DisplayWindow.linear(black: 0, white: Double($0)) }
      let levels = try zip(#require(image.dicom).frames, image.frames(of: image.values)).flatMap { frame, values in
        try #require(white ?? frame.window, "\(golden.file)").apply(to: values)
      }
      let difference = zip(levels, golden.levels).map { abs($0 - $1) }.max() ?? .infinity
      #expect(levels.count == golden.levels.count && difference <= golden.tolerance, "\(golden.file)")
    }
  }

  @Test func `unknown compression is named and is no damage`() throws {
    var file = try Golden.data("formats/jpeg-gray.dcm")
    let syntax = try #require(file.range(of: Data("1.2.840.10008.1.2.4.50".utf8)))
    file.replaceSubrange(syntax, with: Data("1.2.840.10008.1.2.4.20".utf8))
    try withFile(file) { url in
      let error = #expect(throws: ImageFileError.self) { try ImageDecoder.read(url) }
      #expect(error?.cause == .unsupported && error?.reason.contains("High-Throughput JPEG 2000") == true)
    }
  }

  @Test func `file after one that crashes the decoder is read`() throws {
    for _ in 0..<3 {
      expectError("the DICOM file ", file: damaged.path) { _ = try ImageDecoder.read(damaged) }
      #expect(try ImageDecoder.read(intact).values == values)
    }
  }

  @Test func `crashes do not affect files of other threads`() throws {
    let failures = Mutex(0)
    DispatchQueue.concurrentPerform(iterations: 60) { iteration in
      let isDamaged = iteration % 3 == 0
      let image = try? ImageDecoder.read(isDamaged ? damaged : intact)
      if image?.values != (isDamaged ? nil : values) { failures.withLock { $0 += 1 } }
    }
    #expect(failures.withLock { $0 } == 0)
  }

  @Test(arguments: [
    ("/nowhere/heatsweep-dicom", "DICOM files need `heatsweep-dicom` beside the program", ImageFileError.Cause.decoder),
    ("/bin/false", "the DICOM file is damaged: the decoder crashed", .damaged),
  ])
  func `missing or crashing program is one clear error`(program: String, reason: String, cause: ImageFileError.Cause) {
    let error = #expect(throws: ImageFileError.self) {
      _ = try DICOMDecoder(program: program).read(intact.path)
    }
    #expect(error == ImageFileError(file: intact.path, reason: reason, cause: cause))
  }
}
