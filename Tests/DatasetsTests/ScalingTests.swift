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

  @Test func `objects of any size on a noisy ground keep their contrast`() throws {
    let files = (0..<12).map { number in
      Self.scan(number) { value, row, column in
        let isInside = hypot(Float(row - 20), Float(column - 20)) < Float(4 + number / 2)
        return [1, 3, 9][number % 3] * (isInside ? 600 + 60 * value : 10 * abs(value))
      }
    }
    try withModel(trainedOn: files, "npy", count: 12) { model in
      for file in [files[0], files[11]] {
        let sorted = try levels(file, model).sorted(by: >)
        #expect(sorted[20] > 0 && sorted[0] - sorted[40] > 0.03)
      }
    }
  }

  @Test func `mark that is larger than the object does not change it`() throws {
    func scan(_ seed: Int, isMarked: Bool) -> Data {
      Self.scan(seed) { value, row, column in
        let mark: Float = isMarked && (6..<10).contains(row) && (8..<28).contains(column) ? 3000 : 0
        return [1, 3, 9][seed % 3] * ((20..<27).contains(row) && (20..<27).contains(column) ? 600 + 60 * value : mark)
      }
    }

    try withModel(trainedOn: (0..<12).map { scan($0, isMarked: $0 % 2 == 1) }, "npy", count: 12) { model in
      let objects = try [false, true].map { try levels(scan(0, isMarked: $0), model).suffix(25 * Self.side) }
      #expect(zip(objects[0], objects[1]).allSatisfy { abs($0 - $1) < 0.005 })
    }
  }

  /// Returns scans with a lesion of 2 x 2 pixels, whose brightness depends on the class.
  private func lesions(_ heights: [Float]) -> [Data] {
    (0..<12).map { number in
      Self.scan(number) { 1000 + 60 * $0 + ($1 / 2 == 10 && $2 / 2 == 10 ? heights[number % 2] : 0) }
    }
  }

  @Test func `lesions keep their difference in brightness, and clipped ones are named`() throws {
    let files = lesions([1500, 4500])
    try withModel(trainedOn: files, "npy", count: 12) { model in
      let sorted = try files.prefix(2).map { try levels($0, model).sorted(by: >) }
      #expect(sorted[1][0] - sorted[0][0] > 0.15 && sorted[0][8] - sorted[0][1592] > 0.2)
      #expect(model.prepared.hasWarning("6 files have spots above"))
    }
    try withModel(trainedOn: lesions([0, 1500]), "npy", count: 12) { #expect(!$0.prepared.hasWarning("spots above")) }
  }

  @Test func `metal leaves the contrast of the tissue`() throws {
    let files = lesions([30_000, 8000])
    try withModel(trainedOn: files, "npy", count: 12) { model in
      let sorted = try levels(files[0], model).sorted()
      #expect(sorted[1592] - sorted[8] > 0.5)
    }
  }

  @Test func `class with a far lower gain is not black, and the gain is named`() throws {
    let files = (0..<12).map { number in Self.scan(number) { value, _, _ in [40, 1][number % 2] * (1000 + 60 * value) }
    }
    try withModel(trainedOn: files, "npy", count: 12) { model in
      let sorted = try levels(files[1], model).sorted()
      #expect(sorted[1440] - sorted[160] > 0.4 && model.prepared.hasWarning("times as bright as those of b"))
    }
  }

  @Test func `class of empty images takes no difference in brightness from the others`() throws {
    let files = (0..<12).map { number in
      Self.scan(number) { value, row, column in
        let isObject = number % 2 == 1 && abs(row - 20) < 8 && abs(column - 20) < 8
        return value * value * value + (isObject ? (number % 4 == 1 ? 300 : 600) : 0)
      }
    }
    try withModel(trainedOn: files, "npy", count: 12) { model in
      let centers = try [1, 3].map { try levels(files[$0], model)[20 * Self.side + 20] }
      #expect(centers[1] - centers[0] > 0.3, "\(centers)")
    }
  }

  @Test(arguments: [0.2, 1, 1.8] as [Float]) func `test images with another gain are named`(gain: Float) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<16 {
        let file = Self.scan(number) { value, _, column in
          column < 12 ? 10 * abs(value) : (number < 12 ? 1 : gain) * (1000 + 150 * value)
        }
        try folder.write(file, to: "\(number < 12 ? "train" : "test")/\(["a", "b"][number % 2])/\(number).npy")
      }
      #expect(try folder.prepare("folder: .").hasWarning("4 files are dark or partly white") == (gain != 1))
    }
  }

  @Test func `export in 8 bits is refused by a model with one range`() throws {
    try withModel(trainedOn: lesions([0, 0]), "npy", count: 12) { model in
      let export = try PNGWriter.encode(speckles(1600).map { UInt8($0) }, width: 40, height: 40, as: .gray)
      #expect(try !model.read(export, "png").refusal.isEmpty)
      #expect(try model.read(export, "png", allowsMismatch: true).images.count == 1)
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
