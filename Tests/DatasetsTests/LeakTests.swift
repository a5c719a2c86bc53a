import DatasetSources
import Datasets
import Foundation
import Images
import Randomness
import StudyTestKit
import TestKit
import Testing

/// Images that models have seen are in no test, and all others are.
@Suite struct LeakTests {
  private func write(_ pixels: [Double], side: Int, to path: String, in folder: ImageFolder) throws {
    let bytes = pixels.map { UInt8(min(max($0.rounded(), 0), 255)) }
    try folder.write(PNGWriter.encode(bytes, width: side, height: side, as: .gray), to: path)
  }

  private func label(_ number: Int) -> String { ["a", "b"][number % 2] }

  /// Writes 20 training and 12 test images. The first 6 test images are training images with the noise of compression.
  private func withCopies(side: Int, maxFrequency: Double, _ check: (ImageFolder) throws -> Void) throws {
    try ImageFolder.withNoise([]) { folder in
      var random = RandomGenerator(seed: 1)
      for number in 0..<32 {
        let original = (20..<26).contains(number) ? number - 20 : number
        let pixels = waves(seed: UInt64(original), count: 12, maxFrequency: maxFrequency, side: side)
          .map { 128 + 12 * $0 + random.normal() }
        try write(
          pixels, side: side, to: "\(number < 20 ? "train" : "test")/\(label(number))/\(number).png", in: folder)
      }
      try check(folder)
    }
  }

  @Test(arguments: [(32, 0.9), (64, 0.9), (64, 0.08), (200, 0.3)])
  func `test images that copy training images are counted and left out, however small or blurred`(
    side: Int, maxFrequency: Double
  ) throws {
    try withCopies(side: side, maxFrequency: maxFrequency) { folder in
      let prepared = try folder.prepare("folder: .")
      #expect(prepared.names[.test] == (26..<32).map { "test/\(label($0))/\($0).png" }.sorted())
      #expect(prepared.training.count + prepared.validation.count == 20)
      let leak = try #require(prepared.summary.warnings.first { $0.text.contains("duplicate in another split") })
      #expect(leak.text.hasPrefix("6 images have") && leak.text.hasSuffix("left out."))
      let all = prepared.sets.all
      #expect(prepared.omitted.copies(of: all).compactMap(\.self).count == 6)
      #expect(prepared.test.copies(of: prepared.training).allSatisfy { $0 == nil })
    }
  }

  @Test func `frames of one video in a class hide no copies in another`() throws {
    try withCopies(side: 64, maxFrequency: 0.9) { folder in
      var random = RandomGenerator(seed: 2)
      for number in 0..<24 {
        let pixels = waves(seed: 100, count: 12, maxFrequency: 0.9, side: 64).map { 128 + 12 * $0 + random.normal() }
        try write(pixels, side: 64, to: "train/a/frame\(number).png", in: folder)
      }
      let names = try folder.prepare("folder: .").test.names
      #expect(names.filter { $0.hasPrefix("test/b") }.sorted() == [27, 29, 31].map { "test/b/\($0).png" })
    }
  }

  @Test(arguments: ["none", "'{patient}.nii'"])
  func `volume that shares slices with a training volume is not tested`(patients: String) throws {
    try ImageFolder.withNoise([]) { folder in
      for number in 0..<16 {
        let seeds = (0..<6).map { number == 10 && $0 < 3 ? $0 : 6 * number + $0 }
        let values = seeds.flatMap { waves(seed: UInt64($0), count: 12, maxFrequency: 0.9, side: 32) }
        let volume = SmallVolume(extents: [32, 32, 6], values: values.map { Int16(128 + 12 * $0) })
        try folder.write(volume.file, to: "\(number < 10 ? "train" : "test")/\(label(number))/\(number).nii")
      }
      #expect(try folder.prepare("folder: .\npatients: \(patients)").test.count == 5 * 6)
    }
  }

  @Test(arguments: [32, 64]) func `images of one shape with a noise of their own are no copies`(side: Int) throws {
    try ImageFolder.withNoise([]) { folder in
      var random = RandomGenerator(seed: 1)
      for number in 0..<32 {
        let pixels = (0..<side * side).map { pixel in
          let distance = hypot(Double(pixel / side * 32 / side - 8 - number % 8), Double(pixel % side * 32 / side - 12))
          return (distance < 8 ? 150 : 40) + 5 * random.normal()
        }
        try write(
          pixels, side: side, to: "\(number < 20 ? "train" : "test")/\(label(number))/\(number).png", in: folder)
      }
      #expect(try folder.prepare("folder: .").summary.duplicates.isEmpty)
    }
  }

  @Test func `study of an earlier version keeps its test images`() throws {
    try ImageFolder.withNoise((0..<32).map { "\($0 < 20 ? "train" : "test")/\(label($0))/\($0).png" }) { folder in
      try folder.write(Data(contentsOf: folder.url.appending(path: "train/a/0.png")), to: "test/a/copy.png")
      var stored = try settings("folder: .", in: folder.url)
      #expect(try stored.prepare(seed: 1).test.count == 12)
      stored.rules = nil
      let prepared = try stored.prepare(seed: 1)
      let leak = try #require(prepared.summary.warnings.first { $0.text.contains("the splits are not independent") })
      #expect(prepared.test.count == 13 && leak.topic == .leak && leak.canOverturnConclusion)
    }
  }

  /// The round edge and the shading are all that such images have, as in photographs of eyes with a cataract.
  @Test func `different blurred images behind the same aperture are no copies`() throws {
    try ImageFolder.withNoise([]) { folder in
      for number in 0..<80 {
        let isBlurred = number % 4 == 0
        let shading = waves(seed: UInt64(number), count: 6, maxFrequency: isBlurred ? 0.03 : 0.9, side: 96)
        let pixels = shading.enumerated().map { pixel, value -> Double in
          let radius = hypot(Double(pixel / 96) - 47.5, Double(pixel % 96) - 47.5)
          return (130 + 8 * value - radius * radius / 60) * min(max(44 - radius, 0), 1)
        }
        try write(pixels, side: 96, to: "\(number < 40 ? "train" : "test")/\(label(number))/\(number).png", in: folder)
      }
      let prepared = try folder.prepare("folder: .")
      #expect(prepared.summary.duplicates.isEmpty && prepared.test.count == 40)
      #expect(prepared.test.copies(of: prepared.training).allSatisfy { $0 == nil })
      var stored = try settings("folder: .", in: folder.url)
      stored.rules = nil
      #expect(try !stored.prepare(seed: 1).summary.duplicates.isEmpty, "the images must be hard to tell apart")
    }
  }

  @Test func `copy in another given fold is left out, so that its original is tested`() throws {
    try ImageFolder.withNoise((0..<24).map { "\($0).png" }) { folder in
      try folder.write(Data(contentsOf: folder.url.appending(path: "0.png")), to: "24.png")
      try folder.write(
        "image,label,fold", (0..<25).map { "\($0).png,\(label($0)),\($0 / 2 % 3 + $0 / 24)" }, to: "t.csv")
      let sets = try folder.prepare("table: t.csv\nsplit: {folds: fold}").sets
      #expect((0..<3).flatMap { sets.fold($0, of: 3).test.names }.sorted() == (0..<24).map { "\($0).png" }.sorted())
    }
  }

  @Test func `test set that has only copies of a class is refused`() throws {
    try ImageFolder.withNoise((0..<20).map { "train/\(label($0))/\($0).png" } + ["test/b/new.png"]) { folder in
      try folder.write(Data(contentsOf: folder.url.appending(path: "train/a/0.png")), to: "test/a/copy.png")
      let problem = try #require(try folder.prepare("folder: .").summary.leakObstacle)
      #expect(problem.contains("all test images of the class `a`, such as `test/a/copy.png`, have a duplicate"))
    }
  }

  @Test(arguments: [2, 3]) func `patients are stated only if nine in ten images have one`(missing: Int) throws {
    try ImageFolder.withNoise((0..<20).map { "\($0).png" }) { folder in
      let rows = (0..<20).map { "\($0).png,\(label($0)),\($0 < missing ? "" : "p\($0)")" }
      try folder.write("image,label,patient", rows, to: "t.csv")
      #expect(try folder.prepare("table: t.csv").summary.arePatientsStated == (missing == 2))
    }
  }

  @Test func `rare class needs its patients too, and the type of the others`() throws {
    try ImageFolder.withNoise((0..<92).map { "\($0).png" }) { folder in
      for number in 92..<100 {
        let values = waves(seed: UInt64(number), count: 12, maxFrequency: 0.9, side: 32).map { Float(1000 * $0) }
        try folder.write(NumPyWriter.npy(shape: [32, 32], floats: values), to: "\(number).npy")
      }
      let rows = (0..<100).map { $0 < 92 ? "\($0).png,a,p\($0)" : "\($0).npy,b," }
      try folder.write("image,label,patient", rows, to: "t.csv")
      let summary = try folder.prepare("table: t.csv").summary
      #expect(!summary.arePatientsStated)
      #expect(summary.warnings.contains { $0.topic == .misreading && $0.text.contains("8 bits") })
    }
  }

  @Test func `folds of sites do not train on a folder for the test`() throws {
    let paths = (0..<48).map { "\($0 < 36 ? "train" : "test")/s\($0 / 2 % 3)/\(label($0))/\($0).png" }
    try ImageFolder.withNoise(paths) { folder in
      for field in ["{split}", "*"] {
        let summary = try folder.prepare("images: '\(field)/{site}/{label}/*'\nsplit: {folds: site}").summary
        #expect(summary.warnings.contains { $0.topic == .misreading } == (field != "*"))
      }
    }
  }

  @Test(arguments: ["", "\nsplit: {folds: 3}"]) func `images from which pseudo-masks were learned are not tested`(
    split: String
  ) throws {
    let names = (0..<30).map { "\(label($0))/\($0).png" }
    try ImageFolder.withNoise(names.map { "scans/\($0)" }) { folder in
      for name in names {
        try folder.write((0..<1024).map { $0 % 32 < 9 ? 255 : 0 }, to: "made/\(name)")
      }

      func tested() throws -> Set<String> {
        let prepared = try folder.prepare("folder: scans\nmasks: made\(split)")
        let count = prepared.foldCount ?? 1
        return Set((0..<count).flatMap { prepared.sets.fold($0, of: count).test.names })
      }

      let before = try tested()
      let example = try #require(before.min())
      try folder.write(JSONEncoder().encode([example]), to: "made/\(MaskExamples.fileName)")
      #expect(try tested() == before.subtracting([example]))
    }
  }

  @Test func `no other image is tested of a patient from whom pseudo-masks were learned`() throws {
    let names = (0..<40).map { "\(label($0 / 2))/p\($0 / 2)_\($0 % 2).png" }
    try ImageFolder.withNoise(names.map { "scans/\($0)" }) { folder in
      for name in names {
        try folder.write((0..<1024).map { $0 % 32 < 9 ? 255 : 0 }, to: "made/\(name)")
      }
      try folder.write(JSONEncoder().encode([names[0]]), to: "made/\(MaskExamples.fileName)")
      let prepared = try folder.prepare("folder: scans\nmasks: made\npatients: '{patient}_*'\nsplit: {folds: 3}")
      #expect((0..<3).flatMap { prepared.sets.fold($0, of: 3).test.names }.sorted() == names.dropFirst(2).sorted())
    }
  }

  @Test(arguments: [[20], [20, 22]])
  func `a copy takes its patient out of the test, unless more patients have it`(copies: [Int]) throws {
    try ImageFolder.withNoise([]) { folder in
      for number in 0..<32 {
        let pixels = waves(seed: UInt64(copies.contains(number) ? 0 : number), count: 12, maxFrequency: 0.9, side: 32)
        let path = "\(number < 20 ? "train" : "test")/\(label(number / 2))/p\(number / 2)_\(number).png"
        try write(pixels.map { 128 + 12 * $0 }, side: 32, to: path, in: folder)
      }
      let names = try folder.prepare("folder: .\npatients: '{patient}_*'").test.names
      #expect(names.count == 10)
      #expect(names.contains { $0.hasSuffix("_21.png") } == (copies.count > 1))
    }
  }
}
