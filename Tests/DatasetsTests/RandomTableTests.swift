import DatasetSources
import Datasets
import Foundation
import Images
import TestKit
import Testing

@Suite struct RandomTableTests {
  @Test(arguments: UInt64(0)..<(isThorough ? 500 : 50))
  func `random table is read as it is described`(seed: UInt64) throws {
    let table = RandomTable(seed: seed)
    try ImageFolder.withNoise(table.images.map(\.path)) { folder in
      try folder.write(table.text, to: "table.csv")
      let context: Comment = "\(table.description)\n\(table.text.prefix(250))"
      let settings = try settings(table.description, in: folder.url)
      let dataset = try settings.prepare(seed: 1)
      let labels = try labels(in: dataset, settings)
      let splits = dataset.byName.mapValues(\.split)
      let labeled = table.images.filter { $0.labels != nil }
      #expect(Set(splits.keys) == Set(labeled.map(\.path)), context)
      #expect(labeled.allSatisfy { labels[$0.path] == $0.labels }, context)
      #expect(labeled.allSatisfy { $0.split == nil || splits[$0.path] == $0.split }, context)
      #expect(dataset.dividedCount { path in labeled.first { $0.path == path }?.patient } == 0, context)
    }
  }

  /// Returns the class of each image, or the findings for which it counts as positive.
  private func labels(in dataset: PreparedDataset, _ settings: DatasetSettings) throws -> [String: Set<String>] {
    guard settings.labelPolicy != nil else { return dataset.labels.mapValues { [$0] } }
    let findings = dataset.findings
    let pairs = try DatasetLister(settings).manifest().entries.map {
      ($0.name, Set($0.labels.present).intersection(findings))
    }
    return Dictionary(uniqueKeysWithValues: pairs)
  }
}
