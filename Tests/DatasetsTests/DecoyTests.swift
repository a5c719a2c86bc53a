import Datasets
import Demos
import Files
import Foundation
import Images
import Testing

/// Decoy benchmarks on a small dataset in MNIST's format.
@Suite struct DecoyTests {
  /// Writes IDX files of 28 x 28 pixels: image i has gray level 2 i, and by default class i mod 10.
  private static func write(
    _ count: Int, _ images: String, _ labels: String, to folder: URL, label: (Int) -> Int = { $0 % 10 }
  ) throws {
    func header(_ sizes: [Int]) -> Data {
      Data([0, 0, 8, UInt8(sizes.count)] + sizes.flatMap { [0, 0, UInt8($0 >> 8), UInt8($0 & 255)] })
    }

    let pixels = (0..<count).flatMap { image in (0..<784).map { UInt8($0 < 392 ? 0 : 2 * image) } }
    try (header([count, 28, 28]) + Data(pixels)).write(to: folder.appending(path: images))
    let classes = (0..<count).map { UInt8(label($0)) }
    try (header([count]) + Data(classes)).write(to: folder.appending(path: labels))
  }

  private func withDataset(_ body: (URL) throws -> Void) throws {
    try inTemporaryDirectory { folder in
      try Self.write(100, "train-images-idx3-ubyte", "train-labels-idx1-ubyte", to: folder)
      try Self.write(40, "t10k-images-idx3-ubyte", "t10k-labels-idx1-ubyte", to: folder)
      try body(folder)
    }
  }

  private func decoys(_ folder: URL, hasDecoys: Bool = true, strength: Double = 1) throws -> DecoyImages {
    try DecoyImages(
      dataset: folder.path, hasDecoys: hasDecoys, shortcutStrength: strength, folder: folder, images: (60, 20, 40))
  }

  /// The gray levels and the corner of an image's decoy.
  private func decoy(_ images: ImageDataset, _ image: Int) -> (grayLevels: Set<UInt8>, corner: [Int]) {
    let bytes = images.bytes(of: image)
    let marked = images.mask(of: .marker, image: image)
    let pixels = marked.indices.filter { marked[$0] }
    #expect(pixels.count == 16)
    return (Set(pixels.map { bytes[$0] }), [pixels[0] / 28, pixels[0] % 28])
  }

  @Test func `validation images have all classes, although these differ in size`() throws {
    try withDataset { folder in
      try Self.write(120, "train-images-idx3-ubyte", "train-labels-idx1-ubyte", to: folder) { $0 < 100 ? $0 % 10 : 1 }
      let sets = try decoys(folder).generate(training: 60, validation: 20, test: 40, seed: 3)
      #expect(sets.validation.classIndices.sorted() == (0..<20).map { $0 / 2 })
    }
  }

  @Test func `decoys encode the class in the training set and are random in the test set`() throws {
    try withDataset { folder in
      let sets = try decoys(folder).generate(training: 60, validation: 20, test: 40, seed: 3)
      var corners: Set<[Int]> = []
      for (images, encodesClass) in [(sets.training, true), (sets.validation, true), (sets.test, false)] {
        var mismatches = 0
        for image in 0..<images.count {
          let (grayLevels, corner) = decoy(images, image)
          corners.insert(corner)
          #expect(grayLevels.count == 1)
          if grayLevels.first != UInt8(255 - 25 * images.classIndices[image]) { mismatches += 1 }
        }
        #expect(encodesClass ? mismatches == 0 : mismatches > images.count / 2)
      }
      #expect(corners == [[0, 0], [0, 24], [24, 0], [24, 24]])
      // Training and validation images are disjoint.
      let grayLevels = [sets.training, sets.validation].map { set in
        Set((0..<set.count).map { set.bytes(of: $0)[14 * 28 + 14] })
      }
      #expect(grayLevels[0].isDisjoint(with: grayLevels[1]))
      #expect(try decoys(folder).generate(training: 60, validation: 20, test: 40, seed: 3).digest == sets.digest)
      #expect(try decoys(folder).generate(training: 60, validation: 20, test: 40, seed: 4).digest != sets.digest)
    }
  }

  @Test func `decoded images equal the encoded ones and support removing decoys`() throws {
    try withDataset { folder in
      let source = try decoys(folder)
      let test = try source.generate(training: 60, validation: 20, test: 40, seed: 3).test
      let again = try #require(source.images(encoded: test.encoded, count: 40, split: .test, seed: 3))
      #expect(again.digest == test.digest)
      let clean = try decoys(folder, hasDecoys: false).generate(training: 60, validation: 20, test: 40, seed: 3).test
      #expect(again.applying(.removed)?.intensities == clean.intensities)
      #expect(clean.variants == nil && !clean.hasRegion(.marker, image: 0))
    }
  }

  /// The error of a dataset with this number of training images, or an empty string.
  private func errorMessage(of folder: URL, training: Int) -> String {
    do {
      _ = try DecoyImages(dataset: folder.path, hasDecoys: true, folder: folder, images: (training, 20, 40))
      return ""
    } catch {
      return "\(error)"
    }
  }

  @Test func `invalid files give one-line errors`() throws {
    try withDataset { folder in
      let tooMany = errorMessage(of: folder, training: 90)
      #expect(
        tooMany
          == """
          \(folder.path): the dataset has 100 images for training and validation and 40 for testing; the study needs \
          110 and 40
          """
      )
    }
    try withDataset { folder in
      try Data([0, 0, 8, 3, 0, 0]).write(to: folder.appending(path: "t10k-images-idx3-ubyte"))
      let cut = errorMessage(of: folder, training: 60)
      #expect(cut.contains("t10k-images-idx3-ubyte: the file ends too early"), "\(cut)")
    }
  }

  @Test func `other files than the published ones are rejected`() throws {
    try withDataset { folder in
      let dataset = try #require(BuiltInDataset(named: "mnist"))
      let found = message { try dataset.install(from: folder) }
      #expect(
        found?.contains("not the published train-images-idx3-ubyte of mnist: expected SHA-256 ba89") == true,
        "\(found ?? "")")
      #expect(BuiltInDataset(named: "cifar") == nil)
    }
  }
}

/// Masks of the irrelevant region, and subgroups.
@Suite struct OutsideAndGroupTests {
  @Test func `masks can mark the irrelevant region`() throws {
    let plain = try settings("table: table/images.csv").prepare(seed: 1).training
    let inverted = try settings("table: table/images.csv\nirrelevant: [2]").prepare(seed: 1).training
    #expect(inverted.format.segments.contains(Segment(value: 0, name: "background", region: .inside)))
    for image in 0..<inverted.count where inverted.hasMask[image] {
      let values = inverted.mask(of: image)
      #expect(inverted.mask(of: .inside, image: image) == values.map { $0 != 2 })
      #expect(inverted.mask(of: .marker, image: image) == values.map { $0 == 2 })
    }
    #expect(plain.format.segments.allSatisfy { $0.value != 0 })
    #expect(
      message { _ = try settings("table: table/images.csv\nirrelevant: [1]\nrelevant: [2]") }?
        .hasSuffix(
          "relevant: not allowed: `irrelevant` already defines the irrelevant region, and everything else is relevant")
        == true)
  }

  @Test func `column defines the groups`() throws {
    try withCopy(of: "table") { folder in
      let table = folder.appending(path: "images.csv")
      let lines = try String(contentsOf: table, encoding: .utf8).split(whereSeparator: \.isNewline)
      let text = lines.enumerated().map {
        $0 == 0 ? "group,\($1)" : "\(["land", "water"][$0 % 2]),\($1)"
      }
      try text.joined(separator: "\n").write(to: table, atomically: true, encoding: .utf8)
      let prepared = try settings("table: images.csv", in: folder).prepare(seed: 1)
      let images = prepared.training
      #expect(images.format.groups == ["land", "water"])
      #expect(Set(images.groupNames) == ["land", "water"])
      // The digest of a dataset's file leaves out its positive class.
      var format = images.format
      format.positiveClass = ImageFormat.defaultPositiveClass
      let again = try #require(ImageDataset(encoded: images.encoded, format, hasVariants: false, count: images.count))
      #expect(again.groupIndices == images.groupIndices && again.digest == images.digest)
    }
  }
}
