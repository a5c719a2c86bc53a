import Datasets
import Foundation
import Studies
import StudyTestKit
import Testing
import TrialResults
import TrialTestKit

/// The configurations of a cross-validation with four folds: their trials, and their values on validation images.
@Suite struct ConfigurationTests {
  private let folder: NoiseFolder

  init() throws {
    folder = try NoiseFolder()
  }

  /// Two configurations, which get the learning rates 0.1 and 0.2.
  private static let grid = "trials_per_arm: 8\nlearning_rate: 0.1"

  private enum Outcome: ExpressibleByFloatLiteral {
    case accuracy(Double)
    case state(TrialRecord.State)

    init(floatLiteral value: Double) {
      self = .accuracy(value)
    }
  }

  private func record(_ trial: Trial, _ outcome: Outcome) -> TrialRecord {
    var record = TrialRecord(trial: trial, state: .done, result: nil, failure: nil, worker: nil, attempts: 1)
    switch outcome {
    case .state(let state): record.state = state
    case .accuracy(let accuracy):
      let epoch = EpochResult(trainingLoss: 1, trainingAccuracy: 1, validationLoss: 1, validationAccuracy: accuracy)
      record.result = TrialResult(epochs: [epoch], test: nil)
    }
    return record
  }

  private func leaderboard(_ settings: String = grid, arms: String = "{name: a}", of outcomes: [Outcome]) throws
    -> Leaderboard
  {
    var study = try folder.study(settings, arms: arms)
    let trials = settings.hasPrefix(Self.grid) ? study.trials(takingLearningRatesInTurn: [0.1, 0.2]) : study.trials()
    return study.leaderboards(of: zip(trials, outcomes).map(record))[0]
  }

  /// A rounding error could let a tied configuration lead for a while, and the winner's weights would be deleted.
  @Test(arguments: 1..<20) func `unfinished configuration does not change the value of a finished one`(step: Int) throws
  {
    let finished = (1...4).map { Outcome.accuracy(Double(step * $0 % 23) / 23) }
    let values = try [Outcome.state(.pending), 0.5].map { first in
      let outcomes = finished + [first] + repeatElement(Outcome.state(.pending), count: 3)
      return try leaderboard(of: outcomes).ranking.configurations[0].value
    }
    #expect(values[0] == values[1])
  }

  @Test(arguments: [
    "learning_rate: {choice: [0.1, 0.2]}\nsampler: sobol", "learning_rate: {low: 1e-4, high: 1e-2}",
    "learning_rate: {low: 1e-4, high: 1e-2}\nsampler: sobol", "ema_decay: {low: 0.5, high: 0.9}",
  ])
  func `each configuration is trained on all folds, and more trials keep the others`(setting: String) throws {
    let count = 12
    let study = try folder.study("trials_per_arm: 9\n\(setting)")
    let trials = study.trials()
    #expect(trials.count == count && study.foldNotes.first?.hasPrefix("\(count) trials per arm instead of 9") == true)
    let bySettings = Dictionary(grouping: trials) { [$0.settings.learningRate, $0.settings.averageDecay] }
    #expect(bySettings.count > 1)
    for members in bySettings.values {
      #expect(members.map(\.fold) == members.indices.map { $0 % 4 } && members.count.isMultiple(of: 4))
    }
    let more = try folder.study("trials_per_arm: 41\n\(setting)").trials()
    #expect(more.prefix(count).map(\.identity) == trials.map(\.identity))
  }

  @Test func `learning rates that only vary the replicates differ between the folds of one configuration`() throws {
    let settings = "learning_rate: {low: 1e-3, high: 2e-3}"
    let board = try leaderboard(settings, arms: "{name: a}, {name: b, optimizer: sgd}", of: [0.5, 0.5, 0.5, 1.0])
    let best = try #require(board.ranking.configurations.first)
    #expect(Set(best.members.map(\.trial.settings.learningRate)).count == 4 && best.value == 0.625)
    #expect(board.name(of: best) == "a" && board.values(of: best).isEmpty)
  }

  @Test func `excluded model counts with its value, and a failed one as chance`() throws {
    let settings = "\(Self.grid)\nmin_validation_accuracy: 0.7"
    let board = try leaderboard(settings, of: [1.0, 0.625, .state(.failed), .state(.diverged), 0.75, 0.75, 0.75, 0.75])
    #expect(board.ranking.configurations.map(\.value) == [0.75, 0.65625])
    #expect(board.ranking.configurations.map(\.members.count) == [4, 1])
  }

  @Test func `failure does not improve models that are worse than chance`() throws {
    let board = try leaderboard(of: [0.125, 0.125, 0.125, .state(.failed), 0.1875, 0.1875, 0.1875, 0.1875])
    #expect(board.ranking.configurations.map(\.value) == [0.1875, 0.125])
  }

  @Test(arguments: [(0.875, 0.1), (0.625, 0.2)])
  func `cancelled fold counts neither for nor against`(accuracy: Double, winner: Double) throws {
    let own = Outcome.accuracy(accuracy)
    let board = try leaderboard(of: [own, own, own, .state(.cancelled), 0.75, 0.75, 0.75, 0.125])
    #expect(board.ranking.configurations.first?.members[0].trial.settings.learningRate == winner)
  }

  @Test(arguments: [TrialRecord.State.pending, .cancelled])
  func `configuration that lacks most folds does not lead`(state: TrialRecord.State) throws {
    let board = try leaderboard(of: [0.75, 0.75, 0.75, 0.75, 1.0, .state(state), .state(state), .state(state)])
    #expect(board.ranking.configurations.first?.value == 0.75 && board.representativeValues == ["noise-a-00": 0.75])
  }

  /// The first fold prefers low rates, but the mean of all folds has its maximum at 1e-3.
  @Test func `Bayesian search gives all folds one point, and maximizes their mean`() throws {
    let study = try folder.study("trials_per_arm: 48\nsampler: bayesian\nlearning_rate: {low: 1e-5, high: 1e-2}")
    let sweep = try SimulatedSweep(study)
    let records = try sweep.trials.indices.map { number in
      try sweep.run(number) { trial, _ in
        let distance = log10(trial.settings.learningRate) + 3
        return 0.7 - 0.05 * distance * distance + (trial.fold == 0 ? -0.15 : 0.05) * distance
      }
    }
    let configurations = study.leaderboards(of: records)[0].ranking.configurations
    #expect(configurations.allSatisfy { $0.members.map(\.trial.fold) == [0, 1, 2, 3] })
    #expect(abs(log10(configurations[0].members[0].trial.settings.learningRate) + 3) < 0.05)
  }
}

@Suite struct FollowUpTests {
  /// The same patients have other images, other spellings, and the other class.
  @Test func `training patients are no external evidence, whatever their class`() throws {
    let folder = try NoiseFolder()
    let later = try NoiseFolder(seed: 2)
    let rows = (0..<40).map { "\($0).png,\(1 - NoiseFolder.classes[$0]),P0\($0 + 10)\n" }
    let table = later.directory.url.appending(path: "images.csv")
    try Data(("image,label,patient\n" + rows.joined()).utf8).write(to: table)
    let external = try ExternalImages(
      ExternalDataset(path: table.path), for: folder.study("").experiments[0], testImages: .init(),
      datasets: DatasetStore(), warn: { _ in })
    withExtendedLifetime((folder, later)) {}
    #expect(external.includedImages == Array(30..<40))
    let reason = /are taken for the same people.* They are P010,/
    #expect(external.omissions.contains { $0.text.contains(reason) })
  }
}
