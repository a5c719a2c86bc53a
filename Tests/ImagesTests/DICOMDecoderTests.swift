import Dispatch
import Foundation
import Images
import Synchronization
import Testing

@Suite struct DICOMDecoderTests {
  /// A file for which GDCM writes beyond its buffers.
  private let damaged: URL

  private let intact: URL
  private let values: [Float]

  init() throws {
    damaged = try Golden.url("formats/damaged.dcm")
    intact = try Golden.url("formats/ct.dcm")
    values = try ImageDecoder.read(intact).values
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
    ("/nowhere/heatsweep-dicom", "DICOM files need `heatsweep-dicom` beside the program"),
    ("/bin/false", "the DICOM file is damaged: the decoder crashed"),
  ])
  func `missing or crashing program is one clear error`(program: String, reason: String) {
    let error = #expect(throws: ImageFileError.self) {
      _ = try DICOMDecoder(program: program).read(intact.path)
    }
    #expect(error == ImageFileError(file: intact.path, reason: reason))
  }
}
