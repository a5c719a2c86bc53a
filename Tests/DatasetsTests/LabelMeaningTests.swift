import DatasetSources
import Datasets
import Foundation
import Images
import StudyTestKit
import Testing

/// Labels are read as the study file says, and what is left out is counted.
@Suite struct LabelMeaningTests {
  private static let numbers = Array(0..<120)
  private static let paths = numbers.map { "images/\($0).png" }

  private func withTable(_ header: String, _ row: (Int) -> String, check: (ImageFolder) throws -> Void) throws {
    try ImageFolder.withNoise(Self.paths) { folder in
      try folder.write("image,\(header)", Self.numbers.map { "\(Self.paths[$0]),\(row($0))" }, to: "t.csv")
      try check(folder)
    }
  }

  private func dataset(of label: String, _ yaml: String, in folder: ImageFolder) throws -> PreparedDataset {
    var settings = try settings(yaml, in: folder.url)
    settings.label = label
    return try settings.prepare(seed: 1)
  }

  private func square(side: Int) -> [UInt8] { (0..<1024).map { $0 / 32 < side && $0 % 32 < side ? 255 : 0 } }

  /// Returns the number of images whose mask has each area.
  private func maskAreas(in dataset: PreparedDataset) -> [Int: Int] {
    let areas = dataset.byName.values.compactMap { $0.mask?.count { $0 > 0 } }.filter { $0 > 0 }
    return Dictionary(grouping: areas, by: \.self).mapValues(\.count)
  }

  @Test func `spaces separate labels only if the study file says so, and otherwise get a warning`() throws {
    try withTable("label") {
      ["healthy", "scab", "spot", "scab spot"][$0 % 4]
    } check: { folder in
      let unstated = try dataset(of: "scab", "table: t.csv\nlabels: [scab, spot]", in: folder)
      #expect(unstated.sets.all.classIndices.reduce(0, +) == 30)
      #expect(unstated.seriousWarnings.contains(#"set `label_separator: " "`"#))
      let stated = try dataset(of: "scab", "table: t.csv\nlabels: [scab, spot]\nlabel_separator: ' '", in: folder)
      #expect(stated.sets.all.classIndices.reduce(0, +) == 60 && stated.seriousWarnings == "")
      let proposed = try DatasetSurvey(folder: folder.url.path).proposals.compactMap(\.settings.labelPolicy)
      #expect(proposed.map(\.separators) == [" "])
    }
  }

  @Test func `value without a meaning is refused until it gets one`() throws {
    try withTable("Edema,Mass") {
      "\($0 % 3),\($0 % 2)"
    } check: { folder in
      #expect(folder.message("table: t.csv\nlabels: [Edema]")?.contains("line 4: column `Edema`: `2` is not") == true)
      let stated = try dataset(of: "Edema", "table: t.csv\nlabels: [Edema]\nlabel_values: {2: positive}", in: folder)
      #expect(stated.sets.all.classIndices.reduce(0, +) == 80)
    }
  }

  @Test(arguments: ["ignore", "negative", "positive"], ["", "split: {folds: 3}"])
  func `uncertain labels are replaced only for training`(replacement: String, split: String) throws {
    try withTable("Edema,Mass") {
      "\($0 % 3 - 1),\($0 % 2)"
    } check: { folder in
      let yaml = "table: t.csv\nlabels: [Edema]\nuncertain_labels: \(replacement)\n\(split)"
      let all = try dataset(of: "Edema", yaml, in: folder).sets
      let uncertain = Set(Self.numbers.filter { $0 % 3 == 0 }.map { Self.paths[$0] })
      for sets in (0..<(split.isEmpty ? 1 : 3)).map({ all.fold($0, of: 3) }) {
        #expect(uncertain.isDisjoint(with: sets.test.names + sets.validation.names))
        let classes = zip(sets.training.names, sets.training.classIndices).filter { uncertain.contains($0.0) }.map(\.1)
        #expect(Set(classes) == ["negative": [0], "positive": [1]][replacement, default: []])
      }
    }
  }

  @Test func `uncertain item in a list is no label, and makes the unlisted ones uncertain`() throws {
    try withTable("label") {
      ["A|B", "", "uncertain", "A|?"][$0 % 4]
    } check: { folder in
      let manifest = try settings("table: t.csv\nlabels: all\nlabel_values: {'?': missing}", in: folder.url).manifest()
      #expect(manifest.labels == ["A", "B"])
      #expect(manifest.entries.prefix(4).map { $0.labels["B"] } == [.positive, .negative, .uncertain, .missing])
    }
  }

  @Test func `class that has lost all its images is a warning`() throws {
    try withTable("label") {
      $0 == 0 ? "rare" : "\($0 % 2)"
    } check: { folder in
      try FileManager.default.removeItem(at: folder.url.appending(path: Self.paths[0]))
      #expect(try folder.prepare("table: t.csv").seriousWarnings.hasPrefix("100 % of the images of `rare`"))
    }
  }

  @Test func `each label has mask files of its own`() throws {
    try withTable("Exudate,Hemorrhage") {
      "\($0 % 2),\($0 / 2 % 2)"
    } check: { folder in
      for number in Self.numbers {
        if number % 2 == 1 { try folder.write(square(side: 8), to: "masks/Exudate/\(number).png") }
        if number / 2 % 2 == 1 { try folder.write(square(side: 12), to: "masks/Hemorrhage/\(number).png") }
      }
      let yaml = "images: 'images/{id}.png'\nmasks: 'masks/{label}/{id}.png'\ntable: t.csv\nlabels: all"
      let both = try ["Exudate", "Hemorrhage"].map { try dataset(of: $0, yaml, in: folder) }
      #expect(both.map(maskAreas) == [[64: 60], [144: 60]] && both[0].sets.all.count == 120)
      let merged = try dataset(of: "Exudate", yaml.replacing("{label}", with: "{kind}"), in: folder)
      #expect(merged.seriousWarnings.contains("`{label}` in `masks`"))
    }
  }

  @Test(arguments: [0, 50, 97]) func `column that is not among the labels changes no mask`(percent: Int) throws {
    try withTable("mask,tumor,cyst,gradable") {
      ["masks/a.png,1,0", "masks/b.png,0,1", ",0,0"][$0 % 3] + ",\($0 * 100 < percent * 120 ? 1 : 0)"
    } check: { folder in
      try folder.write(square(side: 8), to: "masks/a.png")
      try folder.write(square(side: 12), to: "masks/b.png")
      let both = try ["tumor", "cyst"].map { try dataset(of: $0, "table: t.csv\nlabels: [tumor, cyst]", in: folder) }
      #expect(both.map(maskAreas) == [[64: 40], [144: 40]])
    }
  }

  @Test func `array has a column per label`() throws {
    try ImageFolder.withNoise([]) { folder in
      let images = NumPyWriter.npy(shape: [120, 32, 32], uint8: (0..<122_880).map { UInt8($0 * $0 / 7 % 251) })
      let labels = NumPyWriter.npy(shape: [120, 2], uint8: Self.numbers.flatMap { [UInt8($0 % 2), $0 < 40 ? 1 : 0] })
      try folder.write(NumPyWriter.npz([("images", images), ("labels", labels)]), to: "chest.npz")
      #expect(folder.message("npz: chest.npz")?.contains("set `labels: all`") == true)
      let yaml = "npz: chest.npz\nlabels: all\nlabel_aliases: {1: Mass}"
      let counts = try ["0", "Mass"].map { try dataset(of: $0, yaml, in: folder).sets.all.classIndices.reduce(0, +) }
      #expect(counts == [60, 40])
    }
  }

  /// One image is under 2 % of all, and of the common class.
  @Test(arguments: [(0, true), (119, false)])
  func `loss of more than 2 % of a class is a warning, and any loss is counted`(absent: Int, isWarning: Bool) throws {
    try withTable("label") {
      $0 < 20 ? "rare" : "common"
    } check: { folder in
      try FileManager.default.removeItem(at: folder.url.appending(path: Self.paths[absent]))
      let dataset = try folder.prepare("table: t.csv")
      #expect(dataset.seriousWarnings.hasPrefix("5 % of the images of `rare` are left out") == isWarning)
      #expect(dataset.account.omissions.map { $0.hasPrefix("Left out 1 of 120 rows") } == [true])
    }
  }
}
