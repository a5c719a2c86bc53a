import Datasets
import Files
import Foundation
import Images
import Randomness
import TestKit
import Testing

/// An image as Python prepares it.
private struct Expected: Decodable {
  var name: String
  var label: String
  var hasMask: Bool

  /// Digests of mask values and 8-bit intensities.
  var mask: String?

  var bytes: String?

  /// Every seventh 16-bit intensity, in base64.
  var words: String?

  func check(_ images: [String: SingleImage], tolerance: Int = 1) throws {
    let image = try #require(images[name], "\(name)")
    #expect(image.label == label, "\(name)")
    #expect((image.mask != nil) == hasMask, "\(name)")
    if let mask { #expect(sha256(image.mask ?? []) == mask, "mask of \(name)") }
    switch image.intensities {
    case .uint8(let values): #expect(sha256(values) == bytes, "\(name)")
    case .uint16(let values):
      let data = try #require(words.flatMap { Data(base64Encoded: $0) }, "\(name)")
      let own = stride(from: 0, to: values.count, by: 7).map { Int(values[$0]) }
      let golden = stride(from: 0, to: data.count, by: 2).map { Int(data[$0]) | Int(data[$0 + 1]) << 8 }
      #expect(own.count == golden.count, "\(name)")
      let largest = zip(own, golden).map { abs($0 - $1) }.max() ?? 0
      #expect(largest <= tolerance, "\(name)")
    case .data: Issue.record("expected an array of the image's intensities")
    }
  }
}

@Suite struct LayoutTests {
  @Test func `8-bit files in a table keep their intensities`() throws {
    let prepared = try settings("table: table/images.csv").prepare(seed: 1)
    let expected: [Expected] = try Golden.json("table")
    #expect(prepared.byName.count == expected.count)
    for image in expected {
      try image.check(prepared.byName)
    }
    let format = prepared.training.format
    #expect((format.height, format.width, format.channels, format.bits) == (32, 34, 1, 8))
    #expect(format.classes == ["ill", "well"])
    #expect(
      format.segments == [
        Segment(value: 2, name: "value 2", region: .inside), Segment(value: 3, name: "value 3", region: .inside),
      ])
  }

  @Test func `a table can mix file types`() throws {
    var data = try settings("table: mixed/images.csv\nsize: [32, 40]")
    // Python scales each file by its type and all of its pixels, as stored models do.
    data.rules = nil
    let prepared = try data.prepare(seed: 1)
    let expected: [Expected] = try Golden.json("mixed")
    #expect(prepared.byName.count == expected.count)
    for image in expected {
      try image.check(prepared.byName)
    }
    #expect(prepared.training.format.channels == 3)
    #expect(prepared.training.format.bits == 16)
  }

  private struct Arrays: Decodable {
    var all: [Expected]
    var split: [String]
    var patients: [String]
  }

  @Test func `archive defines splits and patients`() throws {
    let prepared = try settings("npz: arrays/all.npz").prepare(seed: 1)
    let expected: Arrays = try Golden.json("arrays")
    let images = prepared.byName
    for image in expected.all {
      try image.check(images)
    }
    for (number, split) in expected.split.enumerated() {
      #expect(images["images[\(number)]"]?.split.rawValue.hasPrefix(split) == true)
    }
    // Sorted numerically: 8 comes before 10.
    #expect(prepared.training.format.classes == ["8", "9", "10"])
    #expect(prepared.summary.splits.map(\.patientCount) == [2, 2, 2])
  }

  @Test func `array names can be configured`() throws {
    let prepared = try settings("npz: arrays/renamed.npz\narrays: {images: x, labels: y, masks: m}").prepare(seed: 1)
    let expected: Arrays = try Golden.json("arrays")
    let images = Dictionary(
      uniqueKeysWithValues: prepared.byName.map { ($0.key.replacingOccurrences(of: "x[", with: "images["), $0.value) })
    for image in expected.all {
      try image.check(images)
    }
  }

  @Test func `ACDC layout is read`() throws {
    let yaml = "acdc: acdc\nspacing: 1\ncrop: {size: [30, 28], center: mask}\nsize: [34, 32]"
    var data = try settings(yaml)
    // Python scales each volume by all of its voxels, as stored models do.
    data.rules = nil
    let prepared = try data.prepare(seed: 1)
    let expected: [Expected] = try Golden.json("acdc")
    // Python names the images without their folders.
    let images = Dictionary(
      uniqueKeysWithValues: prepared.byName.map { (String($0.dropFirst("patient001/".count)), $1) })
    for image in expected {
      try image.check(images)
    }
    #expect(prepared.training.format.classes == ["NOR", "MINF", "DCM", "HCM", "RV"])
    #expect(prepared.training.format.segments.map(\.value) == [1, 2, 3])
    // Two of three slices have something inside; a frame without a segmentation gives all three.
    #expect(images.count == 29 * 2 + 3)
    #expect(images["patient015_frame07.nii.gz slice 1"]?.mask == nil)
    let summary = prepared.summary
    #expect(summary.splits.reduce(0) { $0 + $1.withoutMaskCount } == 3)
    #expect(summary.splits.reduce(0) { $0 + $1.patientCount } == 15)
  }

  @Test func `slices and frames can be selected`() throws {
    func count(_ yaml: String) throws -> Int {
      let prepared = try settings("acdc: acdc\nsize: [32, 32]\n\(yaml)").prepare(seed: 1)
      let all = prepared.sets.all
      return (0..<all.count).count { all.isUsed($0, for: .training) }
    }

    #expect(try count("slices: all") == 90)
    #expect(try count("slices: middle") == 30)
    #expect(try count("frames: [ED]") == 30)
    #expect(try count("classes: [RV, NOR]\nslices: all") == 36)
  }

  @Test func `ACDC's testing folder is the test set`() throws {
    try withCopy(of: "acdc") { copy in
      let files = FileManager.default
      for name in ["training", "testing"] {
        try files.createDirectory(at: copy.appendingPathComponent(name), withIntermediateDirectories: true)
      }
      for number in 1...15 {
        let name = String(format: "patient%03d", number)
        let folder = number % 3 == 0 ? "testing" : "training"
        try files.moveItem(at: copy.appendingPathComponent(name), to: copy.appendingPathComponent("\(folder)/\(name)"))
      }
      let yaml = "acdc: \(copy.path)\nsize: [32, 32]"
      let prepared = try settings(yaml).prepare(seed: 1)
      #expect(prepared.summary.splits.map(\.patientCount) == [5, 5, 5])
      for name in prepared.test.names {
        #expect(Int(name.dropFirst("testing/patient".count).prefix(3)).map { $0 % 3 == 0 } == true, "\(name)")
      }
      #expect(try settings(yaml + "\nsplit: {training: 0.5, validation: 0.5}").prepare(seed: 1).test.count > 0)
      let fractions = "\nsplit: {training: 0.5, validation: 0.3, test: 0.2}"
      #expect(
        message { _ = try settings(yaml + fractions).prepare(seed: 1) }
          == "\(copy.path): remove `split.test` from the study file: the dataset defines the test set")
    }
  }

  @Test func `equal seeds give equal datasets`() throws {
    let table = try settings("table: table/images.csv")
    let digests = try [1, 1, 2].map { try table.prepare(seed: $0).training.digest }
    #expect(digests[0] == digests[1])
    #expect(digests[0] != digests[2])
  }

  @Test func `progress is reported`() throws {
    var lines: [String] = []
    _ = try settings("table: table/images.csv").prepare(seed: 1) { lines.append($0) }
    #expect(lines.first == "Reading images: 0 of 12")
    #expect(lines.suffix(2) == ["Reading images: 12 of 12", "Looking for related images among 12"])
  }
}

/// Damaged files give images or one-line errors, and never crash.
@Suite struct DamageTests {
  private static let layouts = [
    ("table", "table: table/images.csv"), ("mixed", "table: mixed/images.csv\nsize: [32, 32]"),
    ("arrays", "npz: arrays/all.npz"),
    ("acdc", "acdc: acdc\nspacing: 1.5\ncrop: {size: [40, 40], center: mask}"),
  ]

  @Test(arguments: layouts.indices)
  func `damaged files give one-line errors`(layout: Int) throws {
    let (name, yaml) = Self.layouts[layout]
    var random = RandomGenerator(seed: UInt64(layout))
    try withCopy(of: name) { copy in
      let files = try #require(
        FileManager.default.enumerator(at: copy, includingPropertiesForKeys: [.isRegularFileKey])
      )
      .compactMap { $0 as? URL }.filter { !$0.hasDirectoryPath }.sorted { $0.path < $1.path }
      var rejections = 0
      let count = isThorough ? 120 : 36
      for _ in 0..<count {
        let file = files[random.uniform(below: files.count)]
        let good = try Data(contentsOf: file)
        var bad = good
        if random.uniform(below: 4) == 0 {
          bad = bad.prefix(random.uniform(below: good.count))
        } else {
          for _ in 0...random.uniform(below: 4) {
            // Half of the changes affect the header.
            let limit = random.uniform(below: 2) == 0 ? min(good.count, 400) : good.count
            bad[random.uniform(below: limit)] = UInt8(random.uniform(below: 256))
          }
        }
        try bad.write(to: file)
        let failure = message {
          _ = try settings(yaml, in: copy.deletingLastPathComponent()).prepare(seed: 1)
        }
        if let failure {
          rejections += 1
          #expect(failure.contains(": "), "\(failure)")
          #expect(!failure.contains("\n") && failure.count < 1000, "\(failure)")
        }
        try good.write(to: file)
      }
      #expect(rejections > count / 12)
      #expect(message { _ = try settings(yaml, in: copy.deletingLastPathComponent()).prepare(seed: 1) } == nil)
    }
  }
}
