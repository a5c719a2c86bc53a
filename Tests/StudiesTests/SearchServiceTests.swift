import Foundation
import Randomness
import Search
import Studies
import StudyTestKit
import Testing
import TrialResults
import TrialTestKit

/// The values that an adaptive sampler gives to running trials.
@Suite struct SearchServiceTests {
  private static let search = """
    trials_per_arm: 20
    epochs: 1
    sampler: bayesian
    learning_rate: {low: 1e-4, high: 1e-2}
    """

  @Test func `answers do not change after a restart`() throws {
    let sweep = try SimulatedSweep(
      Self.search + "\nmitigation: {choice: [none, {type: paper, weight: {low: 1, high: 9}}]}")
    let trials = try (0..<12).map { try sweep.run($0) { trial, _ in 50 * trial.settings.learningRate }.trial }
    #expect(trials.allSatisfy { !$0.hasUnsampledValues && $0.rejectionReason == nil })
    #expect(trials.allSatisfy { $0.settings.mitigationWeight == $0.sampledValues["mitigation.weight"]?.number })
    let running = try sweep.begin(12)
    try sweep.run(13) { _, _ in 1 }
    sweep.restart()
    #expect(try (0...12).map { try sweep.begin($0) } == trials + [running])
    #expect(sweep.service.records[12].trial == running)
  }

  /// The accuracy has its maximum at 1e-3, with SGD.
  @Test(arguments: ["none", "asha"]) func `search converges to the best settings`(pruner: String) throws {
    let fields = "optimizer: {choice: [adam, sgd]}\nepochs: 9\npruner: \(pruner)"
    let sweep = try SimulatedSweep(Self.search.replacing("epochs: 1", with: fields))

    func distance(_ trial: Trial) -> Double {
      abs(log10(trial.settings.learningRate) + 3) + (trial.settings.optimizer == .sgd ? 0 : 0.5)
    }

    let records = try (0..<20).map { try sweep.run($0) { 0.9 + 0.01 * Double($1) - distance($0) / 2 } }
    let distances = records.map { distance($0.trial) }
    let early: Double = distances.prefix(8).reduce(0, +)
    let late: Double = distances.suffix(8).reduce(0, +)
    #expect(late < early / 2, "\(distances)")
    #expect(distances.contains { $0 < 0.05 })
    #expect(records.contains { $0.state == .pruned } == (pruner == "asha"))
  }

  @Test func `pruned trial informs the sampler with its last value`() throws {
    func suggestion(afterPrunedTrialsWith accuracy: Double) throws -> SettingValues {
      let sweep = try SimulatedSweep(Self.search.replacing("epochs: 1", with: "epochs: 9\npruner: asha"))
      for number in 0..<4 {
        let accuracies = [number == 0 ? 0.9 : number == 1 ? accuracy : 0.5]
        sweep.finish(try sweep.begin(number), accuracies: accuracies, isPruned: number > 0)
      }
      return try sweep.begin(4).sampledValues
    }

    #expect(try suggestion(afterPrunedTrialsWith: 0.3) != suggestion(afterPrunedTrialsWith: 0.85))
  }

  @Test(arguments: [
    "", "trial", "trial e-a-01", "trial e-a-00 x", "should-prune e-a-00 1 0.5", "should-prune e-a-01 1 0.5 false",
    "should-prune e-a-00 0 0.5 false", "should-prune e-a-00 1 1.5 false", "should-prune e-a-00 1 nan false",
  ])
  func `malformed query, or that of another trial, has no answer`(query: String) throws {
    let sweep = try SimulatedSweep(Self.search + "\npruner: asha")
    var service = sweep.service
    let answers = try [query, "should-prune e-a-00 1 0.5 false"].map { try service.answer(to: $0, ofTrial: 0)?.json }
    #expect(answers[0] == nil && answers[1] != nil)
  }

  @Test(arguments: 0..<UInt64(8))
  func `final trials are added once, when the last trial of their search ends`(seed: UInt64) throws {
    let sweep = try SimulatedSweep(Self.search.replacing("20", with: "6\nfinal_trials: 2"))
    var random = RandomGenerator(seed: seed)
    let accuracies = sweep.trials.map { _ in random.uniform() }
    for number in random.permutation(of: 6) {
      if random.uniform() < 0.3 { sweep.restart() }
      #expect(sweep.records.count == 6 && sweep.service.upcomingTrialCount == 2)
      try sweep.run(number) { _, _ in accuracies[number] }
    }
    let winner = try #require(zip(accuracies, sweep.records).max { $0.0 < $1.0 }).1.trial
    let finals = sweep.records.dropFirst(6).map(\.trial)
    #expect(finals.map(\.id) == ["\(winner.id).final00", "\(winner.id).final01"])
    #expect(finals.allSatisfy { $0.settings == winner.settings && $0.rejectionReason == nil })
    sweep.restart()
    var service = sweep.service
    let added = service.addFinalTrials(of: winner.armID)
    #expect(added.isEmpty && service.upcomingTrialCount == 0)
  }

  @Test func `no name of an arm gives the ID of another arm's final trial`() throws {
    let names = ["a", "a-final", "a-00", "a-final00"]
    for searches in 1..<16 {
      let arms = names.enumerated().map { index, name in
        let rate = searches >> index & 1 == 1 ? "{low: 1e-5, high: 1}" : "0.1"
        return "{name: \(name), epochs: \(index + 1), learning_rate: \(rate)}"
      }
      let text = """
        {name: s, trials_per_arm: 1, final_trials: 1, experiments: [{name: e, scenario: size}],
         images: {training: 32, validation: 8, test: 8}, arms: [\(arms.joined(separator: ", "))]}
        """
      let study = try StudyFile.parse(text: text, name: "s.yaml")
      let trials = study.trials() + study.trials().flatMap(study.finalTrials)
      #expect(Set(trials.map(\.id)).count == study.fullTrialCount)
    }
  }
}
