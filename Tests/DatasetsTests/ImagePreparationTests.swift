import DatasetSources
import Datasets
import Files
import Foundation
import Images
import PixelProcessing
import Randomness
import StudyTestKit
import Testing

@Suite struct CropTests {
  /// 3 x 4 pixels, 1 to 12.
  private let image = (1...12).map { UInt8($0) }

  private let size = PixelSize(rows: 3, columns: 4)

  private func window(_ rows: Int, _ columns: Int, around box: (Range<Int>, Range<Int>)? = nil) -> CropWindow {
    CropWindow(size: PixelSize(rows: rows, columns: columns), rows: box?.0 ?? 0..<3, columns: box?.1 ?? 0..<4)
  }

  @Test func `crop without a box is centered`() {
    #expect(window(1, 2).crop(image, from: size) == [6, 7])
    #expect(window(3, 4).crop(image, from: size) == image)
  }

  @Test func `pixels outside the image are black`() {
    #expect(
      window(5, 6).crop(image, from: size)
        == [0, 0, 0, 0, 0, 0] + [0, 1, 2, 3, 4, 0] + [0, 5, 6, 7, 8, 0] + [0, 9, 10, 11, 12, 0] + [0, 0, 0, 0, 0, 0])
    #expect(window(2, 2, around: (0..<1, 0..<1)).crop(image, from: size) == [0, 0, 0, 1])
    #expect(window(1, 1, around: (9..<10, 0..<1)).crop(image, from: size) == [0])
    #expect(window(1, 1, around: (0..<1, 9..<10)).crop(image, from: size) == [0])
  }

  /// Also beyond the image's edge.
  @Test func `half pixels are rounded up and to the left`() {
    #expect(window(2, 3) == CropWindow(size: PixelSize(rows: 2, columns: 3), rows: 0..<2, columns: 0..<3))
    #expect((window(4, 5).row, window(4, 5).column) == (-1, -1))
    #expect((window(6, 7).row, window(6, 7).column) == (-2, -2))
  }

  @Test func `crop keeps channels together`() {
    let colors = (1...24).map { Float($0) }
    #expect(window(1, 1).crop(colors, from: PixelSize(rows: 2, columns: 4), channels: 3) == [16, 17, 18])
  }

  @Test func `bounding box covers all masks`() {
    let isInside = (0...255).map { $0 == 2 }
    let masks: [[UInt8]] = [[0, 0, 0, 2, 0, 0, 1, 0, 0, 0, 0, 0], [0, 0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 1]]
    let box = CropWindow.boundingBox(around: masks, isInside: isInside, width: 4)
    #expect(box?.rows == 0..<2)
    #expect(box?.columns == 1..<4)
    #expect(CropWindow.boundingBox(around: [[1, 0, 0, 1]], isInside: isInside, width: 2) == nil)
  }
}

@Suite struct ResizeTests {
  private struct Case: Decodable {
    var rows: Int
    var columns: Int
    var toRows: Int
    var toColumns: Int
    var values: [Float]
    var result: [Float]
    var codes: [UInt8]
    var resizedCodes: [UInt8]

    var from: PixelSize { PixelSize(rows: rows, columns: columns) }

    var to: PixelSize { PixelSize(rows: toRows, columns: toColumns) }
  }

  private struct Percentiles: Decodable {
    var values: [Float]
    var percents: [Double]
    var results: [Double]
  }

  @Test func `resizing equals Pillow`() throws {
    for golden in try Golden.json("resizing", as: [Case].self) {
      let result = BilinearResize.resize(golden.values, from: golden.from, channels: 1, to: golden.to)
      #expect(result.count == golden.result.count)
      for (value, expected) in zip(result, golden.result) {
        #expect(abs(value - expected) <= 1e-5 * max(abs(expected), 1), "\(golden.from) to \(golden.to)")
      }
      #expect(NearestResize.resize(golden.codes, from: golden.from, to: golden.to) == golden.resizedCodes)
    }
  }

  @Test func `channels are resized independently`() throws {
    for golden in try Golden.json("resizing", as: [Case].self) {
      let colors: [Float] = golden.values.flatMap { value -> [Float] in [value, 2 * value, 7] }
      let result = BilinearResize.resize(colors, from: golden.from, channels: 3, to: golden.to)
      for (index, expected) in golden.result.enumerated() {
        let tolerance: Float = 1e-4 * max(abs(expected), 1)
        let pixel = Array(result[3 * index..<3 * index + 3])
        #expect(abs(pixel[0] - expected) <= tolerance)
        #expect(abs(pixel[1] - 2 * expected) <= 2 * tolerance)
        #expect(abs(pixel[2] - 7) <= 1e-5)
      }
    }
  }

  @Test func `percentiles equal NumPy`() throws {
    for golden in try Golden.json("percentiles", as: [Percentiles].self) {
      let half = golden.values.count / 2
      let histogram = PercentileHistogram([Array(golden.values[..<half]), Array(golden.values[half...])])
      for (percent, expected) in zip(golden.percents, golden.results) {
        #expect(abs(histogram.percentile(percent) - expected) <= 1e-9 * max(abs(expected), 1))
      }
    }
  }
}

@Suite struct PatientSplitTests {
  private let fractions = [0.7, 0.15, 0.15]

  /// The split of each patient and the images of each class in each split; `nil` if there is no such split.
  private func split(_ counts: [[Int]], seed: UInt64) -> (splits: [Int], images: [[Int]])? {
    let countsByClass = counts.map { patient in
      Dictionary(uniqueKeysWithValues: patient.enumerated().filter { $0.element > 0 }.map { ($0.offset, $0.element) })
    }
    guard let splits = StratifiedPatientSplit.splits(counts: countsByClass, fractions: fractions, seed: seed) else {
      return nil
    }
    var images = [[Int]](repeating: [Int](repeating: 0, count: counts[0].count), count: 3)
    for (patient, splitIndex) in splits.enumerated() {
      for (classIndex, count) in counts[patient].enumerated() {
        images[splitIndex][classIndex] += count
      }
    }
    return (splits, images)
  }

  /// Classes of 100, 40 and 12 patients with 1 to 4 images each.
  private func patients(seed: UInt64) -> [[Int]] {
    var random = RandomGenerator(seed: seed)
    return [100, 40, 12].enumerated().flatMap { classIndex, count in
      (0..<count).map { _ in (0..<3).map { $0 == classIndex ? 1 + random.uniform(below: 4) : 0 } }
    }
  }

  @Test func `each split gets its fraction of each class`() throws {
    for seed in 0..<200 as Range<UInt64> {
      let counts = patients(seed: seed)
      let (splits, images) = try #require(split(counts, seed: seed))
      #expect(splits.count == counts.count)
      for classIndex in 0..<3 {
        let total = counts.reduce(0) { $0 + $1[classIndex] }
        for splitIndex in 0..<3 {
          #expect(images[splitIndex][classIndex] > 0)
          // The deviation is at most the largest patient.
          #expect(abs(Double(images[splitIndex][classIndex]) - fractions[splitIndex] * Double(total)) <= 4)
        }
      }
    }
  }

  @Test func `patients of several classes are split`() throws {
    for seed in 0..<200 as Range<UInt64> {
      var random = RandomGenerator(seed: seed)
      let counts = (0..<60).map { _ in (0..<4).map { $0 == 3 ? random.uniform(below: 2) : random.uniform(below: 3) } }
      let (_, images) = try #require(split(counts, seed: seed))
      for classIndex in 0..<4 {
        let total = counts.reduce(0) { $0 + $1[classIndex] }
        for splitIndex in 0..<3 {
          #expect(images[splitIndex][classIndex] > 0)
          #expect(
            abs(Double(images[splitIndex][classIndex]) - fractions[splitIndex] * Double(total)) <= 0.15 * Double(total)
              + 2)
        }
      }
    }
  }

  @Test func `split depends on the seed`() {
    let counts = patients(seed: 1)
    #expect(split(counts, seed: 7)?.splits == split(counts, seed: 7)?.splits)
    #expect(split(counts, seed: 7)?.splits != split(counts, seed: 8)?.splits)
  }

  @Test func `any patient can be in any split`() {
    let counts = (0..<6).map { [$0 < 3 ? 1 : 0, $0 < 3 ? 0 : 1] }
    var seen = [Set<Int>](repeating: [], count: 6)
    for seed in 0..<100 as Range<UInt64> {
      for (patient, splitIndex) in (split(counts, seed: seed)?.splits ?? []).enumerated() {
        seen[patient].insert(splitIndex)
      }
    }
    #expect(seen.allSatisfy { $0 == [0, 1, 2] })
  }

  @Test func `fewer than three patients of a class cannot be split`() {
    #expect(split([[1, 0], [1, 0], [0, 1], [0, 1], [0, 1]], seed: 1) == nil)
    #expect(split([[1, 0], [1, 0], [1, 0], [0, 1], [0, 1], [0, 1]], seed: 1) != nil)
  }

  @Test func `interleaving alternates between classes`() {
    #expect(ImageOrder.interleaved([[1, 2, 3], [4], [], [5, 6]]) == [1, 4, 5, 2, 6, 3])
  }

  @Test func `images are shuffled within their class`() {
    let classes = [Array(0..<50), Array(50..<60)]
    let order = ImageOrder.shuffled(classes, split: .training, seed: 1)
    #expect(order.map { $0.sorted() } == classes)
    #expect(order[0] != classes[0])
    #expect(order == ImageOrder.shuffled(classes, split: .training, seed: 1))
    #expect(order != ImageOrder.shuffled(classes, split: .test, seed: 1))
    #expect(order != ImageOrder.shuffled(classes, split: .training, seed: 2))
  }

  @Test func `balancing equalizes class sizes`() {
    let classes = [[1, 2, 3, 4, 5], [6, 7], [8]]
    #expect(ClassBalance.none.apply(to: classes) == classes)
    #expect(ClassBalance.undersample.apply(to: classes) == [[1], [6], [8]])
    #expect(ClassBalance.oversample.apply(to: classes) == [[1, 2, 3, 4, 5], [6, 7, 6, 7, 6], [8, 8, 8, 8, 8]])
  }
}

/// The description in exported models. Its correctness is tested end to end.
@Suite struct PreprocessingTests {
  private func preprocessing(_ yaml: String, bits: Int = 16) throws -> Preprocessing {
    let format = ImageFormat(height: 32, width: 40, bits: bits, classes: ["a", "b"], segments: [])
    var data = try settings(yaml)
    data.rules?.region = .objects
    return Preprocessing(data, format: format)
  }

  @Test func `files prepared for a model with groups have no groups`() throws {
    let format = ImageFormat(height: 32, width: 40, classes: ["a", "b"], segments: [], groups: ["land", "water"])
    try inTemporaryDirectory { folder in
      let file = folder.appending(path: "a.npy")
      try NumPyWriter.npy(shape: [32, 40], uint8: speckles(32 * 40)).write(to: file)
      let images = try Preprocessing(nil, format: format).images(files: [file], masks: [])
      #expect(images.count == 1 && images.groupNames == [])
    }
  }

  @Test func `a lower resolution removes fine stripes, also from new images`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, ["a", "b"].flatMap { name in (0..<4).map { "\(name)/\($0).png" } })
      try folder.write((0..<32 * 32).map { $0 % 2 == 0 ? 0 : 200 }, to: "a/stripes.png")
      var data = try settings("folder: .\nsize: [32, 32]\nmax_resolution: 16", in: url)
      data.rules?.region = .nowhere
      let prepared = try data.prepare(seed: 1)
      let stripes = try #require(prepared.byName["a/stripes.png"]?.intensities.bytes(in: 0..<32 * 32))
      // The filter has no pixels beyond the edge.
      #expect((0..<32).allSatisfy { row in stripes[32 * row + 3..<32 * row + 29].allSatisfy { 99...101 ~= $0 } })
      let preprocessing = Preprocessing(data, format: prepared.training.format)
      let new = try preprocessing.images(files: [url.appending(path: "a/stripes.png")], masks: [])
      #expect(zip(new.bytes(of: 0), stripes).allSatisfy { abs(Int($0) - Int($1)) <= 1 })
      #expect(preprocessing.sizeDescription.hasPrefix("reduced to a longer side of at most 16 pixels, then resized"))
    }
  }

  @Test func `preprocessing is described in words`() throws {
    let table = "table: table/images.csv\n"
    let descriptions = [
      "": "from 0.0 to 255.0", "intensities: {range: [-200, 300.5]}": "from -200.0 to 300.5",
      "intensities: {percentiles: [1, 99]}":
        "from percentile 1.0 to 99.0 of the box [0.125, 0.125, 0.875, 0.875] of each file",
    ]
    for (field, description) in descriptions {
      #expect(try preprocessing(table + field, bits: 8).intensityDescription == description)
    }
    #expect(
      try preprocessing("acdc: acdc\nspacing: 1.5\ncrop: {size: [64, 60], center: mask}").sizeDescription
        == "volumes resampled to 1.5 mm per pixel, cropped to 64 x 60 pixels around the center of the mask, "
        + "resized to 32 x 40 pixels as by Pillow's Image.resize with BILINEAR in mode F, "
        + "RGB to gray by 0.299 red + 0.587 green + 0.114 blue")
  }
}
