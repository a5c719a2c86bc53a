import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

/// Images of two classes in a table, whose files the tests write.
private struct Table {
  static let (rows, columns) = (32, 40)
  let url: URL
  let count: Int

  /// - Parameter hasMasks: whether image `I.npy` has the mask `I-mask.npy`.
  init(_ url: URL, count: Int, hasMasks: Bool = false) throws {
    self.url = url
    self.count = count
    let rows = (0..<count).map { image in
      "\(image).npy,\(image.isMultiple(of: 2) ? "a" : "b")" + (hasMasks ? ",\(image)-mask.npy" : "")
    }
    let table = ["image,label" + (hasMasks ? ",mask" : "")] + rows
    try Data((table.joined(separator: "\n") + "\n").utf8).write(to: url.appending(path: "images.csv"))
  }

  private func pixels(_ image: Int, channels: Int = 1) -> [UInt8] {
    speckles(Self.rows * Self.columns * channels).map { $0 &+ UInt8(truncatingIfNeeded: 5 * image) }
  }

  func write(_ npy: Data, _ name: String) throws {
    try npy.write(to: url.appending(path: "\(name).npy"))
  }

  func writeGray(_ image: Int) throws {
    try write(NumPyWriter.npy(shape: [Self.rows, Self.columns], uint8: pixels(image)), "\(image)")
  }

  func writeColor(_ image: Int) throws {
    try write(NumPyWriter.npy(shape: [Self.rows, Self.columns, 3], uint8: pixels(image, channels: 3)), "\(image)")
  }

  /// Writes an image whose file does not define black and white.
  func writeFloats(_ image: Int) throws {
    let values = pixels(image).map { Float($0) * 3.7 - 50 }
    try write(NumPyWriter.npy(shape: [Self.rows, Self.columns], floats: values), "\(image)")
  }

  func writeMask(_ image: Int, _ value: (_ pixel: Int) -> UInt8) throws {
    let values = (0..<Self.rows * Self.columns).map(value)
    try write(NumPyWriter.npy(shape: [Self.rows, Self.columns], uint8: values), "\(image)-mask")
  }

  func prepare(_ yaml: String = "", progress: (String) throws -> Void = { _ in }) throws -> PreparedDataset {
    try settings("table: images.csv\n\(yaml)", in: url).prepare(seed: 1, progress: progress)
  }
}

@Suite struct DatasetReaderTests {
  /// Pixels are stored before it is known that a later image has colors.
  @Test func `gray images are stored in color if a later image has colors`() throws {
    try inTemporaryDirectory { url in
      let table = try Table(url, count: 12)
      for image in 0..<12 {
        try image == 9 ? table.writeColor(image) : table.writeGray(image)
      }
      let prepared = try table.prepare()
      #expect(prepared.training.format.channels == 3)
      #expect(prepared.digest == (try table.prepare("color: rgb").digest))
      #expect(try table.prepare("color: gray").training.format.channels == 1)
    }
  }

  @Test func `images have 16 bits if a later image needs them`() throws {
    try inTemporaryDirectory { url in
      let table = try Table(url, count: 12)
      for image in 0..<12 {
        try table.writeGray(image)
      }
      let bytes = try table.prepare("size: [30, 30]")
      #expect(bytes.training.format.bits == 8)
      try table.writeFloats(11)
      let words = try table.prepare("size: [30, 30]")
      #expect(words.training.format.bits == 16)
      // With the precision of resizing, not that of 8 bits.
      let image = try #require(words.byName["0.npy"]?.intensities)
      var values: [Float] = []
      values += image.normalized(in: 0..<image.count).map { ($0 + 1) * 127.5 }
      #expect(values.contains { abs($0 - $0.rounded()) > 0.1 })
      #expect(bytes.byName["0.npy"]?.intensities.bytes(in: 0..<900) == image.bytes(in: 0..<900))
    }
  }

  @Test func `first error in the order of the table is reported`() throws {
    try inTemporaryDirectory { url in
      let table = try Table(url, count: 60)
      for image in 0..<60 {
        try table.writeGray(image)
      }
      for image in [40, 41, 42, 43, 59] {
        try table.write(Data("damaged".utf8), "\(image)")
      }
      for _ in 0..<5 {
        let error = message { _ = try table.prepare() }
        #expect(error?.contains("images.csv line 42") == true, "\(error ?? "")")
      }
    }
  }

  @Test func `error of the progress handler stops the reading`() throws {
    struct Cancelled: Error {}
    try inTemporaryDirectory { url in
      let table = try Table(url, count: 12)
      for image in 0..<12 {
        try table.writeGray(image)
      }
      #expect(throws: Cancelled.self) {
        try table.prepare {
          if !$0.hasSuffix(" 0 of 12") { throw Cancelled() }
        }
      }
    }
  }

  @Test func `equal masks are stored once`() throws {
    try inTemporaryDirectory { url in
      let table = try Table(url, count: 12, hasMasks: true)
      for image in 0..<12 {
        try table.writeGray(image)
        try table.writeMask(image) { $0 < 300 ? 1 : 0 }
      }
      let training = try table.prepare().training
      #expect(Set((0..<training.count).map { training.pixelRange(of: $0) }).count == 1)
      #expect(Set((0..<training.count).map { training.valueRange(of: $0) }).count == training.count)
      #expect(training.mask(of: 1) == (0..<1280).map { $0 < 300 ? 1 : 0 })
    }
  }

  /// The masks of the first files show it, so that the others are read once.
  @Test func `masks with compression noise are noticed early`() throws {
    try inTemporaryDirectory { url in
      let table = try Table(url, count: 150, hasMasks: true)
      for image in 0..<150 {
        try table.writeGray(image)
        try table.writeMask(image) { pixel in
          let noise = pixel % 9 == 0 ? UInt8(pixel % 5) : 0
          return pixel < 400 ? 255 - noise : noise
        }
      }
      var lines: [String] = []
      let training = try table.prepare { lines.append($0) }.training
      #expect(training.mask(of: 3) == (0..<1280).map { $0 < 400 ? 255 : 0 })
      #expect(lines.count { $0 == "Reading images: 0 of 150" } == 2)
      #expect(lines.count { $0 == "Reading images: 150 of 150" } == 1)
    }
  }
}
