import DatasetSources
import Datasets
import Foundation
import Images
import Randomness
import Studies
import Testing

@Suite struct StoredSplitTests {
  @Test func `study that has divided patients who share a duplicate keeps its splits`() throws {
    let folder = FileManager.default.temporaryDirectory.appending(path: "splits-\(UUID().uuidString)")
    try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
    defer { try? FileManager.default.removeItem(at: folder) }
    for patient in 0..<40 {
      var random = RandomGenerator(seed: UInt64(patient % 20))
      let pixels = (0..<32 * 32).map { _ in UInt8(random.uniform(below: 256)) }
      let file = folder.appending(path: "\(["a", "b"][patient % 2])_\(patient).png")
      try PNGWriter.encode(pixels, width: 32, height: 32, as: .gray).write(to: file)
    }
    let layout = DatasetLayout(root: folder.path, images: [try WildcardPattern("{label}_{patient}.png")])
    let settings = DatasetSettings(source: .files(layout))
    var earlier = settings
    earlier.followsVersion1 = true
    let begun = try DatasetStore().dataset(earlier, seed: 1) { _ in }
    let counts = ImageCounts(training: begun.training.count, validation: begun.validation.count, test: begun.test.count)
    let stored = CustomDataset(
      settings: settings, seed: 1, format: begun.test.format, counts: counts, digest: begun.digest)
    let resumed = try stored.load(from: DatasetStore())
    #expect(resumed.summary.duplicateCount > 0 && resumed.test.names == begun.test.names)
  }
}
