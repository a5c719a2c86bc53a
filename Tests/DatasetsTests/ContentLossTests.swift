import Datasets
import Foundation
import Images
import Testing

/// The preparation says what it removes from the images.
@Suite struct ContentLossTests {
  /// Returns the warnings about 20 arrays of 32 x 32 pixels in two classes.
  /// - Parameter value: returns the intensity for a class, the index of a pixel, and noise from 0 to 1.
  private func warnings(_ yaml: String = "", _ value: (Int, Int, Float) -> Float) throws -> [DatasetWarning] {
    var warnings: [DatasetWarning] = []
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<20 {
        let values = (0..<1024).map { (pixel: Int) in value(number % 2, pixel, Float(pixel * (number + 3) % 101) / 100)
        }
        try folder.write(
          NumPyWriter.npy(shape: [32, 32], floats: values), to: "\(["a", "b"][number % 2])/\(number).npy")
      }
      warnings = try folder.prepare("folder: .\n\(yaml)").summary.warnings.filter { !$0.text.hasPrefix("Few images") }
    }
    return warnings
  }

  private func hasCaveat(_ text: String, _ warnings: [DatasetWarning]) -> Bool {
    warnings.contains { $0.canOverturnConclusion && $0.text.contains(text) }
  }

  @Test func `intensities that become one shade are a caveat`() throws {
    #expect(try warnings { $2 } == [])
    #expect(try hasCaveat("nearly one shade", warnings("intensities: {range: [0, 255]}") { $2 }))
    #expect(try hasCaveat("nearly one shade", warnings { (480..<640).contains($1) ? -9999 : $2 }))
    #expect(try warnings("intensities: {range: [0, 1]}") { (480..<544).contains($1) ? -9999 : $2 } == [])
  }

  @Test func `step that leaves a blank image is named`() throws {
    #expect(try hasCaveat("is blank after `crop`,", warnings("crop: {size: [28, 28]}") { $1 < 64 ? $2 : 0 }))
  }

  @Test(arguments: [8, 24]) func `resolution is a caveat if it is below half of the size`(side: Int) throws {
    let all = try warnings("size: [32, 32]\nmax_resolution: \(side)") { $2 }
    let found = all.filter { $0.text.hasPrefix("20 images are reduced to \(side) pixels") }
    #expect(found.map(\.canOverturnConclusion) == [side == 8])
  }
}
