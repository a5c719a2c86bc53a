import DatasetSources
import Datasets
import Foundation
import Images
import TestKit
import Testing

/// For any folder with a table, heatsweep reads the truth, stops, or warns about the very thing that it got wrong.
@Suite struct RandomTableTests {
  private enum Outcome {
    /// The only reading is the truth.
    case right

    /// The truth is among the readings from which the user chooses.
    case offered

    case warned, stopped
  }

  @Test func `random tables are never misread in silence, and for most the truth is read or offered`() throws {
    let seeds = UInt64(0)..<(isThorough ? 500 : 50)
    let outcomes = try seeds.map(outcome)
    let counts = Dictionary(grouping: outcomes, by: \.self).mapValues(\.count)
    print("Outcomes of \(outcomes.count) random tables:", counts.map { "\($1) \($0)" }.sorted())
    // Stopping for every folder would never be wrong.
    #expect(3 * counts[.right, default: 0] > outcomes.count)
    #expect(5 * (counts[.stopped, default: 0] + counts[.warned, default: 0]) < outcomes.count)
  }

  private func outcome(seed: UInt64) throws -> Outcome {
    let table = RandomTable(seed: seed)
    var outcome = Outcome.stopped
    try ImageFolder.withNoise(table.images.map(\.path)) { folder in
      try folder.write(table.text, to: "table.csv")
      let context = "seed \(seed): \(table.images[0].path)\n\(table.text.prefix(250))"
      guard let survey = try unlessRefused({ try DatasetSurvey(folder: folder.url.path) }) else { return }
      for proposal in survey.proposals where outcome != .offered {
        guard let dataset = try unlessRefused({ try proposal.settings.prepare(seed: 1) }) else { continue }
        let mistakes = try mistakes(of: dataset, proposal.settings, against: table)
        guard !survey.needsChoice else {
          if mistakes.isEmpty { outcome = .offered }
          continue
        }
        for topic in mistakes {
          #expect(dataset.seriousWarnings.contains(topic), "no warning about \(topic), for \(context)")
        }
        outcome = mistakes.isEmpty ? .right : .warned
      }
    }
    return outcome
  }

  /// Returns `nil` if heatsweep stops with an error about the dataset. Any other error fails the test.
  private func unlessRefused<Value>(_ body: () throws -> Value) throws -> Value? {
    do {
      return try body()
    } catch is DatasetError {
      return nil
    }
  }

  /// Returns a phrase for each kind of mistake, which a warning about it has to contain.
  private func mistakes(of dataset: PreparedDataset, _ settings: DatasetSettings, against table: RandomTable) throws
    -> [String]
  {
    let splits = dataset.byName.mapValues(\.split)
    let labels = try labels(in: dataset, settings)
    let labeled = table.images.filter { $0.labels != nil }
    let used = labeled.filter { splits[$0.path] != nil }
    let patients = Dictionary(grouping: used, by: \.patient).values
    let checks = [
      "left out": used.count == labeled.count,
      "label": splits.count == used.count && used.allSatisfy { labels[$0.path, default: []] == $0.labels },
      "patients are in several splits": patients.allSatisfy { Set($0.map { splits[$0.path] }).count == 1 },
      "split at random": used.allSatisfy { $0.split == nil || splits[$0.path] == $0.split },
    ]
    return checks.filter { !$0.value }.map(\.key)
  }

  /// Returns the class of each image, or the findings for which it counts as positive.
  private func labels(in dataset: PreparedDataset, _ settings: DatasetSettings) throws -> [String: Set<String>] {
    guard settings.labelPolicy != nil else { return dataset.labels.mapValues { [$0] } }
    let findings = dataset.labelSummaries.filter(\.isFinding).map(\.name)
    let pairs = try settings.manifest().entries.map { ($0.name, Set($0.labels.present).intersection(findings)) }
    return Dictionary(uniqueKeysWithValues: pairs)
  }
}
