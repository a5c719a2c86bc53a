import Images
import Randomness
import Testing

/// The field `counterexamples`: further images, in which a shortcut is absent or misleads.
@Suite struct CounterexampleFolderTests {
  private func paths(_ folder: String, _ count: Int, _ classes: [String] = ["cat", "dog"]) -> [String] {
    (0..<count).map { "\(folder)/\(classes[$0 % 2])/\($0).png" }
  }

  /// Runs `body` with a folder of images that have nothing in common.
  private func withImages(_ paths: [String], _ body: (ImageFolder) throws -> Void) throws {
    try inTemporaryDirectory { url in
      let folder = try ImageFolder(url, [])
      for (number, path) in paths.enumerated() {
        var random = RandomGenerator(seed: UInt64(number))
        let blocks = (0..<64).map { _ in UInt8(255 * random.uniform()) }
        let pixels: [UInt8] = (0..<1024).map { pixel in blocks[pixel / 128 * 8 + pixel % 32 / 4] }
        try folder.write(pixels, to: path)
      }
      try body(folder)
    }
  }

  private func counterexamples(_ images: ImageDataset) -> [String] {
    images.names.filter { $0.hasPrefix("counterexamples/") }.sorted()
  }

  @Test func `each fold tests some, and models are trained on the other images`() throws {
    try withImages(paths("photos", 40) + paths("reversed", 16)) { folder in
      let prepared = try folder.prepare(
        "folder: photos\ncounterexamples: reversed\npatients: none\nsplit: {folds: 4}")
      #expect(prepared.training.format.groups == ["counterexamples", "original"])
      #expect(prepared.byName.count == 56)
      for number in 0..<4 {
        let fold = prepared.sets.fold(number, of: 4)
        #expect(counterexamples(fold.test).count == 4)
        let (retraining, original) = try #require(fold.separatingCounterexamples)
        #expect(original.training.count + original.validation.count == 30 && original.test.count == 14)
        #expect(counterexamples(original.training) == [] && counterexamples(original.validation) == [])
        #expect(retraining.training.count == 24)
        #expect(
          counterexamples(retraining.training)
            == (counterexamples(fold.training) + counterexamples(fold.validation)).sorted())
      }
    }
  }

  @Test func `half of them are added to the dataset's test images`() throws {
    try withImages(paths("photos/train", 40) + paths("photos/test", 20) + paths("reversed", 16)) { folder in
      let prepared = try folder.prepare("folder: photos\ncounterexamples: reversed\npatients: none")
      #expect(prepared.splits.map { counterexamples($0.images).count } == [8, 0, 8])
      #expect(counterexamples(prepared.test).count { $0.contains("/cat/") } == 4)
      #expect(prepared.test.count == 28)
    }
  }

  @Test(arguments: ["", "split: {folds: 3}"]) func `patients are in one split`(split: String) throws {
    func paths(_ folder: String, _ patients: Range<Int>) -> [String] {
      patients.flatMap { patient in
        ["a", "b"].map { "\(folder)/\(["cat", "dog"][patient % 2])/p\(patient)_\($0).png" }
      }
    }

    // Half of the patients of the counterexamples have other images.
    try withImages(paths("photos", 0..<24) + paths("reversed", 16..<32)) { folder in
      let prepared = try folder.prepare(
        "folder: photos\ncounterexamples: reversed\npatients: \"{patient}_*\"\n\(split)")
      let sets = split.isEmpty ? prepared.sets : prepared.sets.fold(0, of: 3)
      let patients = DatasetSplit.allCases.map { Set(sets[$0].names.compactMap { $0.firstMatch(of: /p\d+_/)?.0 }) }
      #expect(patients.map(\.count).reduce(0, +) == 32)
    }
  }

  @Test func `patients that are spelled differently among the counterexamples are in one split`() throws {
    func paths(_ folder: String, prefix: String) -> [String] {
      (1...24).map { "\(folder)/\(["cat", "dog"][$0 % 2])/\(prefix)\($0)_a.png" }
    }

    try withImages(paths("photos", prefix: "P0") + paths("reversed", prefix: "p")) { folder in
      let prepared = try folder.prepare("folder: photos\ncounterexamples: reversed\npatients: \"{patient}_*\"")
      let patients = DatasetSplit.allCases.map { split in
        Set(prepared.sets[split].names.compactMap { $0.firstMatch(of: /([1-9]\d*)_a/)?.1 })
      }
      #expect(patients.map(\.count).reduce(0, +) == 24)
    }
  }

  @Test func `invalid counterexamples are rejected`() throws {
    try withImages(paths("photos", 12) + paths("reversed", 12, ["cat", "cow"]) + paths("few", 4)) { folder in
      let expected = "expected at least 3 images of each class: `cat` and `dog`, found"
      #expect(
        folder.message("folder: photos\ncounterexamples: reversed") == "reversed: \(expected) 6 of `cat` and 6 of `cow`"
      )
      #expect(folder.message("folder: photos\ncounterexamples: few") == "few: \(expected) 2 of `cat` and 2 of `dog`")
      #expect(folder.message("folder: photos\ncounterexamples: none")?.contains("file not found") == true)
      let rows = paths("photos", 12).enumerated().map { "\($1),\(["cat", "dog"][$0 % 2]),\(["x", "y"][$0 / 6])" }
      try folder.write((["image,label,group"] + rows).joined(separator: "\n"), to: "images.csv")
      #expect(
        folder.message("table: images.csv\ncounterexamples: reversed")?.contains("has groups of its own") == true)
    }
  }
}
