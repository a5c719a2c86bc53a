import DatasetSources
import Datasets
import Foundation
import Images
import Randomness
import Testing

/// Classes that come from different sources are noticed, and classes that differ only in what they show are not.
@Suite struct PropertyTests {
  /// The summary of 40 noisy images per class.
  /// - Parameter draw: changes the pixels of an image, given its class, its rows and columns.
  private func summary(
    side: @escaping (_ classIndex: Int) -> Int = { _ in 64 }, preparedSide: Int = 64,
    _ draw: (_ classIndex: Int, _ pixels: inout [Double], _ side: Int) -> Void
  ) throws -> DatasetSummary {
    var summary: DatasetSummary?
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<80 {
        let side = side(number % 2)
        var random = RandomGenerator(seed: UInt64(number))
        let level = 100 + 40 * random.uniform()
        var pixels = (0..<side * side).map { _ in level + 12 * random.normal() }
        draw(number % 2, &pixels, side)
        let bytes = pixels.map { UInt8(min(max($0, 0), 255)) }
        try folder.write(
          PNGWriter.encode(bytes, width: side, height: side, as: .gray), to: "\(["a", "b"][number % 2])/\(number).png")
      }
      summary = try folder.prepare("folder: .\nsize: [\(preparedSide), \(preparedSide)]").summary
    }
    return try #require(summary)
  }

  private func revealed(_ summary: DatasetSummary) -> [String] {
    summary.warnings.filter(\.canOverturnConclusion).compactMap(\.testSetBias)
  }

  @Test func `an object that differs between the classes is no warning`() throws {
    let summary = try summary { classIndex, pixels, side in
      for pixel in pixels.indices {
        let y = Double(pixel / side) - 30
        let x = Double(pixel % side) - 34
        if y * y + x * x < (classIndex == 0 ? 100 : 170) { pixels[pixel] += 60 }
      }
    }
    #expect(revealed(summary).isEmpty && summary.warnings.isEmpty, "\(summary.warnings.map(\.text))")
    #expect(!summary.properties.isEmpty && summary.properties.allSatisfy { ($0.interval?.lower ?? 1) < 0.6 })
  }

  @Test func `images of a patient do not make their own brightness typical of their class`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      var random = RandomGenerator(seed: 1)
      var lines = ["image,label,patient"]
      // Class b is the brighter one, but one of its patients has the 30 darkest images.
      for (number, level) in ((0..<80).map { 100 + $0 % 2 * 80 } + Array(repeating: 30, count: 30)).enumerated() {
        let pixels = (0..<4096).map { _ in UInt8(level + number % 7 + random.uniform(below: 40)) }
        try folder.write(PNGWriter.encode(pixels, width: 64, height: 64, as: .gray), to: "\(number).png")
        lines.append("\(number).png,\(level == 100 ? "a" : "b"),p\(min(number, 80))")
      }
      try folder.write(Data(lines.joined(separator: "\n").utf8), to: "labels.csv")
      let columns = try folder.prepare("table: labels.csv\nsplit: {folds: 3}").summary.screening.columns
      #expect(columns.first { $0.name == "brightness" }?.imageCounts == [[40, 30], [0, 40]], "\(columns)")
    }
  }

  @Test func `sharpness, brightness and size of the images reveal their source`() throws {
    let blurred = try summary { classIndex, pixels, side in
      guard classIndex == 1 else { return }
      let sharp = pixels
      for pixel in pixels.indices.dropFirst(side + 1).dropLast(side + 1) {
        pixels[pixel] = (sharp[pixel] + sharp[pixel + 1] + sharp[pixel + side] + sharp[pixel + side + 1]) / 4
      }
    }
    #expect(revealed(blurred) == ["sharpness alone predicts the class"])
    #expect(blurred.properties.first { $0.property == "sharpness" }?.accuracy == 1)
    let bright = try summary { classIndex, pixels, _ in
      if classIndex == 1 { pixels = pixels.map { $0 + 60 } }
    }
    #expect(revealed(bright) == ["brightness alone predicts the class"])
    let large = try summary(side: { $0 == 0 ? 64 : 96 }, { _, _, _ in })
    #expect(large.warnings.contains { $0.text.hasPrefix("Image size alone predicts the class in 100 %") })
  }

  @Test(arguments: [[32, 48], [48, 32], [32, 32], [40, 40]])
  func `shortcut of the training images is found, and said to be absent from test images that lack it`(
    testSides: [Int]
  ) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      var random = RandomGenerator(seed: 1)
      for (split, sides) in [("train", [32, 48]), ("test", testSides)] {
        for number in 0..<60 {
          let side = sides[number % 2]
          let pixels = (0..<side * side).map { _ in UInt8(random.uniform(below: 256)) }
          let file = try PNGWriter.encode(pixels, width: side, height: side, as: .gray)
          try folder.write(file, to: "\(split)/\(["a", "b"][number % 2])/\(number).png")
        }
      }
      let summary = try folder.prepare("folder: .\nsize: [32, 32]").summary
      #expect(revealed(summary) == (testSides == [32, 48] ? ["image size alone predicts the class"] : []))
      #expect(summary.warnings.contains { $0.canOverturnConclusion && $0.text.hasPrefix("Image size alone") })
    }
  }

  /// Networks see a slight loss of detail, such as that of another scanner, also if images are enlarged for them.
  @Test func `slight differences in sharpness are found in enlarged images`() throws {
    let blurred = try summary(preparedSide: 128) { classIndex, pixels, side in
      guard classIndex == 1 else { return }
      for pixel in pixels.indices.dropLast() {
        pixels[pixel] = 0.9 * pixels[pixel] + 0.1 * pixels[pixel + 1]
      }
    }
    #expect(revealed(blurred) == ["sharpness alone predicts the class"], "\(blurred.properties)")
  }

  /// The summary of images that are brighter in the first class.
  /// - Parameter patientCounts: the number of patients of each class. All classes have the same first patients.
  private func summary(patientCounts: [Int]) throws -> DatasetSummary {
    var summary: DatasetSummary?
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for (label, count) in patientCounts.enumerated() {
        for patient in 0..<count {
          var random = RandomGenerator(seed: UInt64(100 * label + patient))
          let pixels = (0..<32 * 32).map { _ in UInt8((label == 0 ? 180 : 40) + 30 * random.uniform()) }
          try folder.write(pixels, to: "\(label)/\(patient).png")
        }
      }
      summary = try folder.prepare("images: '{label}/{patient}.png'").summary
    }
    return try #require(summary)
  }

  @Test func `small classes are left out of the test, and the summary says so`() throws {
    let partial = try summary(patientCounts: [30, 30, 9])
    #expect(revealed(partial) == ["brightness alone predicts the class"])
    #expect(partial.warnings.contains { $0.text.contains("chance: 50 %") })
    #expect(partial.text.contains("This table covers 2 of the 3 classes"))
    #expect(try summary(patientCounts: [30, 9]).text.contains("Not checked whether properties"))
  }

  @Test func `some of many classes are tested`() throws {
    let many = try summary(patientCounts: Array(repeating: 10, count: 201))
    #expect(!many.properties.isEmpty && many.text.contains("This table covers 200 of the 201 classes"))
  }

  /// The summary of noisy color images with a disc, of which the first class may be on black.
  private func summary(classCount: Int, isFirstOnBlack: Bool) throws -> DatasetSummary {
    var summary: DatasetSummary?
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for number in 0..<20 * classCount {
        var random = RandomGenerator(seed: UInt64(number))
        let color = (0..<3).map { _ in 90 + 80 * random.uniform() }
        let bytes = (0..<32 * 32 * 3).map { index -> UInt8 in
          let (y, x) = (Double(index / 96) - 15.5, Double(index / 3 % 32) - 15.5)
          // Only the corners are black, so that neither plain rows nor the median brightness show it.
          let isBlack = isFirstOnBlack && number % classCount == 0 && y * y + x * x > 340
          return UInt8(isBlack ? 0 : color[index % 3] + 40 * random.uniform())
        }
        let file = try PNGWriter.encode(bytes, width: 32, height: 32, as: .rgb)
        try folder.write(file, to: "kind\(number % classCount)/\(number).png")
      }
      summary = try folder.prepare("folder: .").summary
    }
    return try #require(summary)
  }

  @Test func `one of many classes that is on black is named`() throws {
    let summary = try summary(classCount: 6, isFirstOnBlack: true)
    #expect(revealed(summary) == ["border color alone tells “kind0” from the other classes"])
    let separation = try #require(summary.warnings.compactMap(\.property).first).separation
    #expect(separation.auroc > 0.99)
    #expect(try revealed(self.summary(classCount: 6, isFirstOnBlack: false)) == [])
  }

  @Test(arguments: [
    ("glaucoma", "normal"), ("DR", "No_DR"), ("benign", "normal"), ("1", "0"), ("1", "-1"),
    ("unhealthy", "healthy"), ("pos", "neg"), ("TRUE", "FALSE"), ("malignant", "benign"), ("Cancer", "CancerFree"),
    ("Yes", "No"),
  ])
  func `yes is positive beside a plain no, in either order`(yes: String, no: String) {
    #expect(ClassName.positiveClass(among: [yes, no]) == 0)
    #expect(ClassName.positiveClass(among: [no, yes]) == 1)
  }

  @Test(arguments: [
    ["adenoma", "hyperplastic"], ["cat", "dog"], ["1", "2"], ["negative", "normal"], ["benign", "atypical"],
    ["glaucoma", "other"], ["carcinoma", "sarcoma"], ["below 5", "from 5"],
  ])
  func `other names say nothing`(names: [String]) {
    #expect(ClassName.positiveClass(among: names) == nil && ClassName.positiveClass(among: names.reversed()) == nil)
  }

  @Test func `the positive class does not change the order`() throws {
    func classes(_ names: [String], _ yaml: String = "") throws -> [String] {
      var classes: [String] = []
      try inTemporaryDirectory { url in
        let folder = try ImageFolder(url, names.flatMap { name in (0..<3).map { "\(name)/\($0).jpg" } })
        let format = try folder.prepare("folder: .\n\(yaml)").test.format
        classes = format.classes.enumerated().map { $0 == format.positiveClass ? "+\($1)" : $1 }
      }
      return classes
    }

    #expect(try classes(["abnormal", "normal"]) == ["+abnormal", "normal"])
    #expect(try classes(["covid-19", "covid-19_negative"]) == ["+covid-19", "covid-19_negative"])
    #expect(try classes(["defect", "defect-free"]) == ["+defect", "defect-free"])
    #expect(try classes(["cancer_triple_negative", "normal"]) == ["+cancer_triple_negative", "normal"])
    #expect(try classes(["non_small_cell_carcinoma", "normal"]) == ["+non_small_cell_carcinoma", "normal"])
    #expect(try classes(["brain_tumor", "no_brain_tumor"]) == ["+brain_tumor", "no_brain_tumor"])
    #expect([["ok", "not_ok"], ["benign", "non_benign"]].allSatisfy { ClassName.positiveClass(among: $0) == nil })
    #expect(try classes(["Cancer", "CancerFree"]) == ["+Cancer", "CancerFree"])
    #expect(try classes(["AbNormal", "Normal"]) == ["+AbNormal", "Normal"])
    #expect(try classes(["healthy", "ill"]) == ["healthy", "+ill"])
    #expect(try classes(["cat", "dog"]) == ["cat", "+dog"])
    #expect(try classes(["cat", "dog"], "positive: cat") == ["+cat", "dog"])
    #expect(try classes(["abnormal", "normal"], "classes: [normal, abnormal]") == ["normal", "+abnormal"])
    #expect(
      message { _ = try classes(["cat", "dog"], "positive: bird") }?.contains("`positive`: expected one of") == true)
  }

  @Test func `format of half of one class has an AUROC of three quarters`() throws {
    try ImageFolder.withNoise((0..<45).map { "\($0 < 30 ? "ill" : "normal")/\($0).png" }) { folder in
      var random = RandomGenerator(seed: 2)
      for number in 45..<60 {
        let pixels = (0..<3072).map { _ in UInt8(random.uniform(below: 256)) }
        try folder.write(PNGWriter.encode(pixels, width: 32, height: 32, as: .rgb), to: "normal/\(number).png")
      }
      let format = try #require(folder.prepare("folder: .").summary.properties.first { $0.kind == .format })
      #expect(abs(format.separation.auroc - 0.75) < 1e-6)
    }
  }

  @Test func `nearly equal values are not ranked in reverse`() throws {
    var number = 0
    let summary = try summary { classIndex, pixels, _ in
      number += 1
      let mean = pixels.reduce(0, +) / Double(pixels.count)
      pixels = pixels.map { $0 - mean + (classIndex == 1 && number > 40 ? 180 : 100) }
    }
    let brightness = try #require(summary.properties.first { $0.kind == .brightness })
    #expect(abs(brightness.separation.auroc - 0.75) < 1e-6)
  }

  @Test func `links have the properties of their files`() throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      var random = RandomGenerator(seed: 1)
      for number in 10..<30 {
        let name = "\(["a", "b"][number % 2])/\(number).png"
        let pixels = (0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }
        // Bytes after the end of the image make the files of one class larger.
        let file = try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray) + Data(count: number % 2 * 4000)
        try folder.write(file, to: "files/\(name)")
        try folder.link("links/\(name)", to: url.appending(path: "files/\(name)"))
      }
      let properties = try folder.prepare("folder: links").summary.properties
      #expect(properties.contains { $0.property == "compression" })
      #expect(try properties == folder.prepare("folder: files").summary.properties)
    }
  }
}
