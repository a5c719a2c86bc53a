import DatasetSources
import Datasets
import Documents
import Foundation
import Images
import Masking
import Mitigations
import Randomness
import Studies
import StudyTestKit
import Testing

@Suite struct MaskFilesTests {
  private static func withFolder(_ body: (URL) throws -> Void) throws {
    let url = FileManager.default.temporaryDirectory.appending(path: "heatsweep-masks-\(UUID().uuidString)")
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
      var random = RandomGenerator(seed: UInt64(index))
      let pixels = (0..<64 * 80).map { _ in UInt8(random.uniform(below: 251)) }
      try PNGWriter.encode(pixels, width: 80, height: 64, as: .gray).write(to: url.appending(path: "\(index).png"))
    }
  }

  /// Noisy images without files. Those of class `b` have a white square at a random position, which their masks mark.
  private static func images(_ count: Int, seed: UInt64) -> ImageDataset {
    let side = 32
    var pixels: [UInt8] = []
    var masks: [UInt8] = []
    for index in 0..<count {
      var random = RandomGenerator(seed: RandomGenerator.derive(seed, "\(index)"))
      let noise = (0..<side * side).map { _ in UInt8(100 + random.uniform(below: 50)) }
      let top = random.uniform(below: side - 6)
      let left = random.uniform(below: side - 6)
      let rows = top..<top + 6
      let columns = left..<left + 6
      for (pixel, value) in noise.enumerated() {
        let isInSquare = !index.isMultiple(of: 2) && rows.contains(pixel / side) && columns.contains(pixel % side)
        pixels.append(isInSquare ? 255 : value)
        masks.append(isInSquare ? 1 : 0)
      }
    }
    let format = ImageFormat(
      height: side, width: side, classes: ["a", "b"],
      segments: [
        Segment(value: 0, name: "photograph", region: .inside), Segment(value: 1, name: "square", region: .marker),
      ])
    return ImageDataset(
      format: format, intensities: .uint8(pixels), masks: masks, classIndices: (0..<count).map { $0 % 2 })
  }

  private static func isMarked(_ pixel: Int) -> Bool {
    pixel / 40 < 8 && (4..<20).contains(pixel % 40)
  }

  /// Records some masks as `heatsweep masks photos` does, and returns the study that `heatsweep run photos` writes.
  private static func study(with files: PseudoMaskManifest.Location, values: [UInt8], in folder: URL) throws -> Study {
    let photos = folder.appending(path: "photos")
    let record = PseudoMaskManifest(files: files, irrelevantValues: values, source: photos, studyText: "", time: 1)
    try record.write(to: folder.appending(path: output))
    #expect(try PseudoMaskManifest.latest(for: folder, in: folder) == nil)

    func draftText(masks: PseudoMaskManifest?) throws -> String {
      try StudyDraft(
        folder: photos, dataset: DatasetSettings(source: .files(.folder(photos.path))), directory: folder,
        options: .init(model: "compact"), pseudoMasks: masks
      )
      .fileText(after: .nothingFound)
    }

    #expect(try !record.isUsed(by: StudyFile(text: draftText(masks: nil), name: "photos.yaml", directory: folder)))
    let withMasks = try draftText(masks: PseudoMaskManifest.latest(for: photos, in: folder))
    #expect(try record.isUsed(by: StudyFile(text: withMasks, name: "photos.yaml", directory: folder)))
    let text = withMasks.replacing("size: [64, 80]", with: "size: [32, 40]")
    return try StudyFile.parse(text: text, name: "photos.yaml", directory: folder)
  }

  private static let output = "heatsweep-masks-photos"

  /// Writes masks of an artifact that half of the images have, and reads the folder's study, whose images must have
  /// these masks.
  @Test func `study with the written masks marks the artifact in each image`() throws {
    try Self.withFolder { folder in
      try Self.writePhotos(in: folder)
      let study = try Self.study("{folder: photos, size: [32, 40]}", in: folder)
      guard case .custom(let dataset) = study.experiments[0].source else { return }
      let sets = try ImageSets(ImageSets.Source(of: study.trials()[0]))

      func region(at position: Int) -> [Bool] {
        (0..<32 * 40).map { sets.image(at: position).classIndices[0] == 0 && Self.isMarked($0) }
      }

      let files = try #require(try MaskableFiles(of: dataset.settings)?.byName)
      let output = folder.appending(path: Self.output)
      let maskFiles = MaskFiles(of: .irrelevant, directory: output, sets: sets, files: files)
      let (written, markedCount) = try maskFiles.write(regions: { $0.map(region) })
      #expect(markedCount == 12)
      let annotations = try JSONSerialization.jsonObject(
        with: Data(contentsOf: output.appending(path: "annotations.json")))
      let regions = try #require((annotations as? [String: Any])?["annotations"] as? [[String: Any]])
      // The files are twice as large as the images of the study.
      #expect(regions.count == 12 && regions.allSatisfy { $0["bbox"] as? [Int] == [8, 0, 32, 16] })

      let mitigated = try Self.study(with: written, values: maskFiles.irrelevantValues, in: folder)
      #expect(
        mitigated.experiments[0].arms.map(\.settings.mitigation) == [nil, MitigationSettings(.backgroundExchange)])
      let marked = try ImageSets(ImageSets.Source(of: mitigated.trials()[0]))
      #expect(marked.test.format.masksMarkIrrelevantRegion)
      for split in DatasetSplit.allCases {
        // The split does not change, so that results can be compared.
        #expect(marked[split].names == sets[split].names)
        for index in 0..<marked[split].count {
          let (found, written) = (marked[split].irrelevantPixels(of: index), region(at: sets.position(split, index)))
          // Resizing spreads an artifact by a pixel, which the mask then includes.
          #expect(zip(found, written).allSatisfy { $0 || !$1 }, "\(split) \(index)")
          #expect(found.count { $0 } == (written.contains(true) ? 9 * 18 : 0), "\(split) \(index)")
        }
      }
    }
  }

  @Test func `masks of objects mark what is relevant`() throws {
    try Self.withFolder { folder in
      try Self.writePhotos(in: folder)
      let study = try Self.study("{folder: photos, size: [32, 40]}", in: folder)
      let sets = try ImageSets(ImageSets.Source(of: study.trials()[0]))
      let (written, _) = try MaskFiles(
        of: .object, directory: folder.appending(path: Self.output), sets: sets,
        files: study.experiments[0].source.customDataset.flatMap { try MaskableFiles(of: $0.settings) }?.byName
      ).write(regions: { $0.map { _ in (0..<32 * 40).map(Self.isMarked) } })
      let masked = try Self.study(with: written, values: [], in: folder)
      let images = try ImageSets(ImageSets.Source(of: masked.trials()[0])).test
      #expect(!images.format.masksMarkIrrelevantRegion)
      #expect(images.mask(of: .inside, image: 0) == (0..<32 * 40).map(Self.isMarked))
    }
  }

  @Test func `copies of cropped images keep their patients`() throws {
    try Self.withFolder { folder in
      try Self.writePhotos(in: folder)
      let data = #"{folder: photos, patients: "{patient}.png", crop: {size: [32, 32], center: image}}"#
      let sets = try ImageSets(ImageSets.Source(of: Self.study(data, in: folder).trials()[0]))
      _ = try MaskFiles(of: .object, directory: folder.appending(path: "output"), sets: sets, files: nil)
        .write(regions: { $0.map { _ in (0..<32 * 32).map { $0 < 500 } } })
      let copies = try ImageSets(ImageSets.Source(of: Self.study("{table: output/images.csv}", in: folder).trials()[0]))
      #expect(Set(copies.all.patientNames) == Set((0..<24).map(String.init)))
    }
  }

  @Test func `masks of an interrupted command are written again`() throws {
    try Self.withFolder { folder in
      let sets = ImageSets(
        training: Self.images(70, seed: 1), validation: Self.images(2, seed: 2), test: Self.images(2, seed: 3))
      let files = MaskFiles(of: .object, directory: folder, sets: sets, files: nil)
      let regions = { (positions: [Int]) in positions.map { _ in (0..<32 * 32).map { $0 < 500 } } }
      #expect(throws: CancellationError.self) {
        try files.write(regions: { if $0.count < 64 { throw CancellationError() } else { regions($0) } })
      }
      let (_, count) = try files.write(regions: regions)
      #expect(count == 74)
    }
  }

  @Test func `copies keep patients that have no names`() throws {
    try Self.withFolder { folder in
      try Self.writePhotos(in: folder)
      // Equal files are of one patient, as those with one identifier in their DICOM headers are.
      let photos = folder.appending(path: "photos")
      for name in try FileManager.default.subpathsOfDirectory(atPath: photos.path) where name.hasSuffix(".png") {
        try FileManager.default.copyItem(at: photos.appending(path: name), to: photos.appending(path: name + ".png"))
      }
      let sets = try ImageSets(ImageSets.Source(of: Self.study("{folder: photos}", in: folder).trials()[0]))
      _ = try MaskFiles(of: .object, directory: folder.appending(path: "output"), sets: sets, files: nil)
        .write(regions: { $0.map { _ in (0..<64 * 80).map { $0 < 500 } } })
      let copies = try ImageSets(ImageSets.Source(of: Self.study("{table: output/images.csv}", in: folder).trials()[0]))
      #expect(Set(copies.all.patientNames).count == 24)
    }
  }

  @Test func `images without files are written with their masks`() throws {
    try Self.withFolder { folder in
      let planted = ImageSets(
        training: Self.images(8, seed: 1), validation: Self.images(200, seed: 2), test: Self.images(100, seed: 3))
      let output = folder.appending(path: "output")
      let maskFiles = MaskFiles(of: .irrelevant, directory: output, sets: planted, files: nil)
      let (written, _) = try maskFiles.write(regions: { $0.map { planted.image(at: $0).mask(of: .marker, image: 0) } })
      #expect(maskFiles.irrelevantValues == [1, 255] && written == .table(output.appending(path: "images.csv").path))
      let study = try Self.study("{table: output/images.csv, irrelevant: [255]}", in: folder)
      let sets = try ImageSets(ImageSets.Source(of: study.trials()[0]))
      for split in DatasetSplit.allCases {
        #expect(sets[split].count == planted[split].count)
        let markedCount = (0..<sets[split].count).count { sets[split].hasRegion(.marker, image: $0) }
        #expect(markedCount == planted[split].count / 2)
      }
    }
  }
}
