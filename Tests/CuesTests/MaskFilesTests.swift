import Cues
import Datasets
import Documents
import Foundation
import Images
import Mitigations
import Studies
import StudyTestKit
import Testing

@Suite struct MaskFilesTests {
  private static func withFolder(_ body: (URL) throws -> Void) throws {
    let url = FileManager.default.temporaryDirectory.appending(path: "heatsweep-cues-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: url) }
    try body(url)
  }

  private static func study(_ data: String, in folder: URL) throws -> Study {
    let text = """
      name: photos
      seed: 1
      epochs: 1
      batch_size: 4
      learning_rate: 1e-3
      trials_per_arm: 4
      experiments:
        - name: photos
          data: \(data)
          arms: [{name: baseline, classification_loss: mse}]

      """
    try Data(text.utf8).write(to: folder.appending(path: "photos.yaml"))
    return try StudyFile.load(path: folder.appending(path: "photos.yaml").path).study
  }

  private static func writePhotos(in folder: URL) throws {
    for index in 0..<24 {
      let url = folder.appending(path: "photos/\(index.isMultiple(of: 2) ? "day" : "night")")
      try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
      let pixels = (0..<64 * 80).map { UInt8(($0 + index) % 251) }
      try PNGWriter.encode(pixels, width: 80, height: 64, as: .gray).write(to: url.appending(path: "\(index).png"))
    }
  }

  private static let cue = MaskFiles.Category(name: "cue 1", value: 255)

  private static func isMarked(_ pixel: Int) -> Bool {
    pixel / 40 < 8 && (4..<20).contains(pixel % 40)
  }

  /// Writes masks of a cue that half of the images have, and reads the derived study, whose images must have these
  /// masks.
  @Test func `study with the written masks marks the cue in each image`() throws {
    try Self.withFolder { folder in
      try Self.writePhotos(in: folder)
      let study = try Self.study("{folder: photos, size: [32, 40]}", in: folder)
      guard case .custom(let dataset) = study.experiments[0].source else { return }
      let sets = try ImageSets(ImageSets.Source(of: study.trials()[0]))

      func region(_ split: DatasetSplit, _ index: Int) -> [Bool] {
        (0..<32 * 40).map { sets[split].classIndices[index] == 0 && Self.isMarked($0) }
      }

      let files = try #require(try dataset.settings.imageFiles())
      let output = folder.appending(path: "output")
      let (data, imageCounts) = try MaskFiles(directory: output, sets: sets, files: files, categories: [Self.cue])
        .write(regions: { [region($0, $1)] })
      #expect(imageCounts == [12])
      let annotations = try JSONSerialization.jsonObject(
        with: Data(contentsOf: output.appending(path: "annotations.json")))
      let regions = try #require((annotations as? [String: Any])?["annotations"] as? [[String: Any]])
      // The files are twice as large as the images of the study.
      #expect(regions.count == 12 && regions.allSatisfy { $0["bbox"] as? [Int] == [8, 0, 32, 16] })

      let derived = try DerivedStudy(StudyFile(path: folder.appending(path: "photos.yaml").path), experiment: nil)
      let text = derived.text(
        name: "photos-cured", heading: [], arms: [(name: "mitigated", mitigation: "recommended")], data: data)
      let file = derived.path(name: "photos-cured")
      #expect(file == folder.appending(path: "photos-cured.yaml").path)
      try Data(text.utf8).write(to: URL(filePath: file))
      let cured = try StudyFile.load(path: file).study
      let arm = cured.experiments[0].arms[0]
      #expect(arm.mitigation == MitigationSettings(.backgroundExchange) && arm.classificationLoss == .meanSquaredError)
      #expect(cured.experiments[0].trialsPerArm == 4)
      let marked = try ImageSets(ImageSets.Source(of: cured.trials()[0]))
      #expect(marked.test.format.masksMarkIrrelevantRegion)
      for split in DatasetSplit.allCases {
        // The split does not change, so that results can be compared.
        #expect(marked[split].names == sets[split].names)
        for index in 0..<marked[split].count {
          #expect(marked[split].irrelevantPixels(of: index) == region(split, index), "\(split) \(index)")
        }
      }
    }
  }

  @Test func `masks of objects mark what is relevant`() throws {
    try Self.withFolder { folder in
      try Self.writePhotos(in: folder)
      let study = try Self.study("{folder: photos, size: [32, 40]}", in: folder)
      let sets = try ImageSets(ImageSets.Source(of: study.trials()[0]))
      let (data, _) = try MaskFiles(
        directory: folder.appending(path: "output"), sets: sets, files: study.experiments[0].source.imageFiles(),
        categories: [.init(name: "object", value: 255)], marksObjects: true
      ).write(regions: { _, _ in [(0..<32 * 40).map(Self.isMarked)] })
      let derived = try DerivedStudy(StudyFile(path: folder.appending(path: "photos.yaml").path), experiment: nil)
      let arms = [(name: "baseline", mitigation: YAMLValue.text("none"))]
      let file = try derived.write(
        suffix: "masked", command: "heatsweep masks photos", heading: [], arms: arms, data: data)
      #expect(file == folder.appending(path: "photos-masked.yaml").path)
      let masked = try StudyFile.load(path: file).study
      let images = try ImageSets(ImageSets.Source(of: masked.trials()[0])).test
      #expect(!images.format.masksMarkIrrelevantRegion)
      #expect(images.mask(of: .inside, image: 0) == (0..<32 * 40).map(Self.isMarked))
      // The same command replaces its file, and no other one does.
      #expect(derived.file(suffix: "masked", command: "heatsweep masks photos").name == "photos-masked")
      #expect(derived.file(suffix: "masked", command: "heatsweep masks others").name == "photos-masked-2")
    }
  }

  @Test func `images without files are written with their masks`() throws {
    try Self.withFolder { folder in
      let planted = try PlantedCue(moves: true)
      let output = folder.appending(path: "output")
      let (data, _) = try MaskFiles(directory: output, sets: planted.sets, files: nil, categories: [Self.cue]).write(
        regions: { split, index in [planted.sets[split].mask(of: .marker, image: index)] })
      guard case .table(let path, let values) = data else {
        Issue.record("expected a table")
        return
      }
      #expect(values == [1, 255] && path == output.appending(path: "images.csv").path)
      let study = try Self.study("{table: output/images.csv, irrelevant: [255]}", in: folder)
      let sets = try ImageSets(ImageSets.Source(of: study.trials()[0]))
      for split in DatasetSplit.allCases {
        #expect(sets[split].count == planted.sets[split].count)
        let markedCount = (0..<sets[split].count).count { sets[split].hasRegion(.marker, image: $0) }
        #expect(markedCount == planted.sets[split].count / 2)
      }
    }
  }

  @Test func `settings of the original study are kept`() throws {
    try Self.withFolder { folder in
      try Self.writePhotos(in: folder)
      let text = """
        name: photos
        question: Which?
        seed: 7
        epochs: 3
        batch_size: 4
        learning_rate: {sampler: random, low: 7e-4, high: 1.4e-3}
        trials_per_arm: 9
        experiments:
          - name: first
            data: {folder: photos, size: [32, 40], intensities: {range: [-5, 250]}}
            arms:
              - {name: cured, mitigation: {type: energy}}
              - {name: plain, epochs: 2}
        comparisons: [{reference: plain, arms: [cured], metrics: [test_accuracy]}]
        """
      let derived = try DerivedStudy(StudyFile(text: text, name: "photos.yaml"), experiment: nil)
      #expect(derived.plainArm == "plain" && derived.name == "photos" && derived.experiment == "first")
      #expect(derived.path(name: "photos-cured") == "photos-cured.yaml")
      let models = derived.text(
        name: "models", heading: ["Models."], arms: [(name: "plain", mitigation: "none")], data: .original, trials: 3)
      let study = try StudyFile.parse(text: models, name: "models", directory: folder)
      #expect(study.name == "models" && study.seed == 7 && study.question == nil && study.comparisons.isEmpty)
      let experiment = study.experiments[0]
      #expect(experiment.trialsPerArm == 3 && experiment.arms.map(\.name) == ["plain"])
      #expect(experiment.arms[0].epochs == 2 && experiment.arms[0].mitigation == nil)
      guard case .custom(let dataset) = experiment.source else {
        Issue.record("expected the user's images")
        return
      }
      #expect(dataset.settings.intensities == .range(low: -5, high: 250))
      #expect(throws: (any Error).self) {
        try DerivedStudy(StudyFile(text: text, name: "photos.yaml"), experiment: "frist")
      }
    }
  }
}
