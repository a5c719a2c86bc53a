import DatasetSources
import Datasets
import Foundation
import Images
import TestKit
import Testing

/// The scaling of measurements keeps what tells the classes apart, and lets no mark change other pixels.
@Suite struct ScalingTests {
  private static let side = 40

  /// Returns an array of a texture with a standard deviation of about 1, after `edit` has changed each pixel.
  private static func scan(_ seed: Int, _ edit: (_ value: Float, _ row: Int, _ column: Int) -> Float) -> Data {
    let values = waves(seed: UInt64(seed), count: 18, maxFrequency: 2, side: side).enumerated().map { pixel, value in
      edit(Float(value / 3), pixel / side, pixel % side)
    }
    return NumPyWriter.npy(shape: [side, side], floats: values)
  }

  /// Returns the levels of a file, from -1 to 1.
  private func levels(_ file: Data, _ model: ModelOfFiles) throws -> [Float] {
    let new = try model.read(file, "npy")
    try #require(new.images.count == 1, "\(new.unusableFiles.lines)")
    return new.images.pixels(of: 0, channels: 1)
  }

  @Test(arguments: [(1500, [1]), (-700, [1]), (60_000, [1]), (1500, [1, 4, 16])] as [(Float, [Float])])
  func `speck stands out from all other pixels`(speck: Float, gains: [Float]) throws {
    let files = (0..<12).map { number in
      Self.scan(number) {
        gains[number % gains.count] * (1000 + 60 * $0 + (number % 2 == 1 && $1 == 20 && $2 == 20 ? speck : 0))
      }
    }
    try withModel(trainedOn: files, "npy", count: 12) { model in
      let sorted = try levels(files[1], model).map { speck > 0 ? $0 : -$0 }.sorted(by: >)
      #expect(sorted[0] - sorted[1] > 0.2 && sorted[1] - sorted[sorted.count - 1] > 0.6, "\(sorted.prefix(2))")
    }
  }

  @Test(arguments: [(1, 300), (5, 0)] as [(Float, Float)], ["", "irrelevant_boxes: [0, 0, 4, 4]"])
  func `class stays brighter than another`(change: (factor: Float, offset: Float), yaml: String) throws {
    let files = (0..<12).map { number in
      Self.scan(number) { value, _, _ in
        number % 2 == 0 ? 1000 + 60 * value : change.factor * (1000 + 60 * value) + change.offset
      }
    }
    try withModel(trainedOn: files, "npy", yaml, count: 12) { model in
      let means = try files.prefix(2).map { try levels($0, model).reduce(0, +) / 1600 }
      #expect(means[1] - means[0] > 0.3, "\(means)")
    }
  }

  @Test(arguments: [6000, -800] as [Float], [false, true])
  func `neither the gain nor a mark changes the tissue`(mark: Float, hasBackground: Bool) throws {
    func scan(_ seed: Int, gain: Float, isMarked: Bool) -> Data {
      Self.scan(seed) { value, row, column in
        let tissue = hasBackground && column < 22 ? 10 * abs(value) : 900 + 100 * value
        return gain * (tissue + (isMarked && (6..<9).contains(row) && (24..<32).contains(column) ? mark : 0))
      }
    }

    let files = (0..<12).map { scan($0, gain: [1, 4, 16][$0 % 3], isMarked: $0 % 2 == 1) }
    try withModel(trainedOn: files, "npy", "irrelevant_boxes: [24, 6, 32, 9]", count: 12) { model in
      let plain = try levels(scan(0, gain: 1, isMarked: false), model).suffix(30 * Self.side)
      let marked = try levels(scan(0, gain: 50, isMarked: true), model).suffix(30 * Self.side)
      let contrast = try #require(plain.max()) - #require(plain.min())
      #expect(contrast > 0.1 && zip(plain, marked).allSatisfy { abs($0 - $1) < contrast / 25 })
      #expect(model.preprocessing.intensityDescription.contains("m is the median"))
    }
  }

  @Test func `rare class that is brighter is not clipped`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      let files = [1000, 2500].map { (level: Float) in Self.scan(0) { value, _, _ in level + 60 * value } }
      for number in 0..<204 {
        try folder.write(files[number / 200], to: "\(["a", "b"][number / 200])/\(number).npy")
      }
      let sorted = try levels(files[1], ModelOfFiles("folder: .", in: folder)).sorted()
      #expect(sorted[160] > 0 && sorted[1440] - sorted[160] > 0.1)
    }
  }

  @Test func `files with different offsets keep their contrast`() throws {
    let files = (0..<12).map { number in
      Self.scan(number) { value, _, _ in 60 * value + (number % 3 == 0 ? 32_768 : 0) }
    }
    try withModel(trainedOn: files, "npy", count: 12) { model in
      for file in files.prefix(2) {
        let sorted = try levels(file, model).sorted()
        #expect(sorted[1440] - sorted[160] > 0.4)
      }
    }
  }

  @Test(arguments: [-9999, 65_535] as [Float]) func `saturated area leaves the contrast of the rest`(code: Float) throws
  {
    let file = Self.scan(0) { value, row, _ in row == 10 ? code : 1000 + 60 * value }
    try withModel(trainedOn: [file], "npy") { model in
      let sorted = try levels(file, model).sorted()
      #expect(sorted[1440] - sorted[160] > 0.15)
    }
  }
}
