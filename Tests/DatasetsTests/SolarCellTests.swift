import Datasets
import Demos
import Files
import Foundation
import Images
import Testing

/// Photographs of solar cells with a timestamp, on a small dataset of the same layout.
@Suite struct SolarCellTests {
  /// Writes 40 gray photographs of 150 x 150 pixels, the even ones defective, and one of uncertain class.
  private func withDataset(_ body: (URL) throws -> Void) throws {
    try inTemporaryDirectory { folder in
      try FileManager.default.createDirectory(at: folder.appending(path: "images"), withIntermediateDirectories: true)
      var table = ""
      for cell in 0...40 {
        let name = "images/cell\(cell).png"
        let pixels = (0..<22_500).map { UInt8(50 + cell + $0 % 150 / 3) }
        try PNGWriter.encode(pixels, width: 150, height: 150, as: .gray).write(to: folder.appending(path: name))
        table += "\(name)  \(cell == 40 ? "0.3333" : cell.isMultiple(of: 2) ? "1.0" : "0.0")  mono\n"
      }
      try Data(table.utf8).write(to: folder.appending(path: "labels.csv"))
      try body(folder)
    }
  }

  private func cells(_ folder: URL, _ stamp: SolarCellImages.TimestampPosition?, strength: Double = 1) throws
    -> SolarCellImages
  {
    try SolarCellImages(
      dataset: folder.path, timestampPosition: stamp, shortcutStrength: strength, folder: folder, images: (20, 8, 12))
  }

  @Test(arguments: SolarCellImages.TimestampPosition.allCases)
  func `timestamps encode the class, are masked and support interventions`(
    stamp: SolarCellImages.TimestampPosition
  ) throws {
    try withDataset { folder in
      let source = try cells(folder, stamp)
      let sets = try source.generate(training: 20, validation: 8, test: 12, seed: 3)
      let clean = try cells(folder, nil).generate(training: 20, validation: 8, test: 12, seed: 3)
      var positions: Set<Int> = []
      for (images, plain) in [
        (sets.training, clean.training), (sets.validation, clean.validation), (sets.test, clean.test),
      ] {
        #expect(
          images.classIndices == plain.classIndices && images.classIndices.count(where: { $0 == 1 }) == images.count / 2
        )
        for image in 0..<images.count {
          let bytes = images.bytes(of: image)
          let others = plain.bytes(of: image)
          let marked = images.mask(of: .marker, image: image)
          #expect(marked.contains(true) == (images.classIndices[image] == 1))
          // Other pixels are unchanged, and the digits are white on black.
          #expect(bytes.indices.allSatisfy { marked[$0] ? [0, 255].contains(bytes[$0]) : bytes[$0] == others[$0] })
          if let first = marked.firstIndex(of: true) { positions.insert(first) }
        }
      }
      #expect(stamp == .fixed ? positions.count == 1 : positions.count > 10)
      let test = sets.test
      #expect(test.applying(.removed)?.intensities == clean.test.intensities)
      let swapped = try #require(test.applying(.swapped))
      let added = try #require(test.applying(.added))
      for image in 0..<test.count {
        let isDefective = test.classIndices[image] == 1
        #expect((swapped.bytes(of: image) == clean.test.bytes(of: image)) == isDefective)
        #expect((added.bytes(of: image) == test.bytes(of: image)) == isDefective)
      }
      // Decoded images support interventions, too.
      let again = try #require(source.images(encoded: test.encoded, count: 12, split: .test, seed: 3))
      #expect(again.digest == test.digest && again.applying(.swapped)?.intensities == swapped.intensities)
    }
  }

  @Test func `missing and other files give one-line errors`() throws {
    try withDataset { folder in
      let few = message {
        _ = try SolarCellImages(dataset: folder.path, timestampPosition: nil, folder: folder, images: (30, 10, 10))
      }
      #expect(few == "\(folder.path): the dataset has 40 images; the study needs 50")
      let wrong = message { try SolarCells.install(from: folder) }
      #expect(wrong?.contains("not the published files: expected SHA-256 ") == true, "\(wrong ?? "nothing")")
    }
    try withDataset { folder in
      try FileManager.default.removeItem(at: folder.appending(path: "images/cell3.png"))
      let missing = message { _ = try cells(folder, nil) }
      #expect(missing == "\(folder.path)/labels.csv:4: file not found: images/cell3.png")
    }
  }
}
