import Randomness
import Studies
import StudyTestKit
import TestKit
import Testing
import TrialTestKit

/// The decisions of `pruner: asha`, on made-up learning curves.
@Suite struct PruningTests {
  private static let search = "trials_per_arm: 6\nepochs: 9\npruner: asha\nlearning_rate: {low: 1e-4, high: 1e-2}"

  /// Returns the numbers of epochs of trials that run one after the other, and each have one accuracy throughout.
  private func epochCounts(_ sweep: SimulatedSweep, accuracies: [Double]) throws -> [Int?] {
    return try accuracies.indices.map { number in
      try sweep.run(number) { _, _ in accuracies[number] }.result?.epochs.count
    }
  }

  @Test func `trial stops at the first rung at which it is not in the best third`() throws {
    let sweep = try SimulatedSweep(Self.search)
    #expect(try epochCounts(sweep, accuracies: [0.5, 0.4, 0.9, 0.9, 0.1, 0.6]) == [9, 1, 9, 9, 1, 1])
    let other = try SimulatedSweep(Self.search)
    #expect(try epochCounts(other, accuracies: [0.9, 0.4, 0.3, 0.2, 0.1, 0.6]) == [9, 1, 1, 1, 1, 3])
  }

  @Test(arguments: [
    ("lr_schedule: {warmup_ratio: 0.3, decay: none}", 3), ("mitigation: {type: energy, delay_epochs: 3}", 4),
    ("mitigation: {type: energy, delay_epochs: 4}", 9),
  ])
  func `no trial is pruned before its warm-up has ended and its mitigation has begun`(field: String, epochs: Int) throws
  {
    let sweep = try SimulatedSweep("\(Self.search)\n\(field)")
    #expect(try epochCounts(sweep, accuracies: [0.9, 0.1]) == [9, epochs])
    #expect(sweep.study.settingWarnings.contains { $0.contains("`pruner` has no effect") } == (epochs == 9))
  }

  @Test(arguments: [(2, [2, 6]), (3, [3, 9]), (4, [4]), (10, [])] as [(Int, [Int])])
  func `rungs begin at the end of the grace period`(period: Int, rungs: [Int]) throws {
    let sweep = try SimulatedSweep(Self.search.replacing("epochs: 9", with: "epochs: 18\ngrace_period: \(period)"))
    #expect(sweep.trials[0].settings.rungs == rungs)
    #expect(try epochCounts(sweep, accuracies: [0.9, 0.1]) == [18, rungs.first ?? 18])
    #expect(sweep.study.settingWarnings.contains { $0.contains("`pruner` has no effect") } == rungs.isEmpty)
  }

  @Test func `trial is not compared with one whose mitigation has not begun`() throws {
    let mitigation = "mitigation: {type: energy, delay_epochs: {choice: [0, 3]}}"
    let sweep = try SimulatedSweep("\(Self.search)\nsampler: sobol\n\(mitigation)")
    let late = try #require(sweep.trials.first { $0.settings.mitigations[0].delayEpochs == 3 })
    let early = try #require(sweep.trials.first { $0.settings.mitigations[0].delayEpochs == 0 })
    try sweep.run(late.number) { _, _ in 0.9 }
    #expect(try sweep.run(early.number) { _, _ in 0.1 }.state == .done)
  }

  @Test(arguments: [
    "epochs: {choice: [2, 9]}", "epochs: 9\nlr_schedule: {warmup_ratio: {choice: [0, 0.3]}, decay: none}",
  ])
  func `trial is compared only with trials that are as far in their training`(fields: String) throws {
    let sweep = try SimulatedSweep("\(Self.search.replacing("epochs: 9", with: fields))\nsampler: sobol")
    let trials = sweep.trials.sorted {
      ($0.settings.epochs, $0.settings.warmupEpochs) < ($1.settings.epochs, $1.settings.warmupEpochs)
    }
    let slow = Array(trials.suffix(2))
    try sweep.run(trials[0].number) { _, _ in 0.9 }
    #expect(try sweep.run(slow[0].number) { _, _ in 0.5 }.state == .done)
    #expect(try sweep.run(slow[1].number) { _, _ in 0.4 }.state == .pruned)
  }

  @Test func `trials of different searches are not compared`() throws {
    let sweep = try SimulatedSweep(Self.search, experiments: "{name: e, scenario: size}, {name: f, scenario: size}")
    try sweep.run(0) { _, _ in 0.9 }
    #expect(try [6, 1].map { try sweep.run($0) { _, _ in 0.1 }.state } == [.done, .pruned])
  }

  @Test func `result must agree with the decision`() throws {
    let sweep = try SimulatedSweep(Self.search)
    try sweep.run(0) { _, _ in 0.9 }
    var result = try #require(try sweep.run(1) { _, _ in 0.1 }.result)
    #expect(sweep.service.rejectionReason(of: result, ofTrial: 1) == nil)
    #expect(result.rejectionReason(for: sweep.trials[1], files: []) == nil)
    #expect(sweep.service.rejectionReason(of: result, ofTrial: 2) == "the trial was not pruned")
    result.epochs += result.epochs
    #expect(sweep.service.rejectionReason(of: result, ofTrial: 1) == "the trial was pruned after epoch 1")
  }

  /// Three workers train folds in a random order. They are killed and repeat epochs, and the coordinator is restarted.
  @Test(arguments: 0..<UInt64(isThorough ? 12 : 6))
  func `all folds of a configuration are pruned or none, and no answer ever changes`(seed: UInt64) throws {
    let folder = try NoiseFolder()
    let fields = Self.search.replacing("trials_per_arm: 6", with: "trials_per_arm: 32\npatience: {choice: [none, 1]}")
    let sweep = try SimulatedSweep(folder.study(fields + "\nsampler: \(seed % 2 == 0 ? "random" : "bayesian")"))
    var random = RandomGenerator(seed: seed)
    let curves = sweep.trials.map { _ in (0..<9).map { _ in random.uniform() } }
    var waiting = Array(sweep.trials.indices)
    var running: [(trial: Trial, epochs: Int)] = []
    var answers: [[Int]: Bool] = [:]
    while !waiting.isEmpty || !running.isEmpty {
      if running.count < 3, !waiting.isEmpty { running.append((try sweep.begin(waiting.removeFirst()), 0)) }
      if random.uniform() < 0.05 { sweep.restart() }
      let (trial, completed) = running.remove(at: random.uniform(below: running.count))
      let accuracies = Array(curves[trial.number].prefix(completed + 1))
      let isPruned = try sweep.shouldPrune(trial, after: accuracies)
      #expect(answers.updateValue(isPruned, forKey: [trial.number, accuracies.count]) ?? isPruned == isPruned)
      if random.uniform() < 0.1 {
        running.append((trial, random.uniform(below: accuracies.count)))
      } else if isPruned || trial.settings.isComplete(after: SimulatedSweep.epochs(accuracies)) {
        sweep.finish(trial, accuracies: accuracies, isPruned: isPruned)
      } else {
        running.append((trial, accuracies.count))
      }
    }
    let states = Dictionary(grouping: sweep.records, by: \.trial.round).values.map {
      Set($0.map(\.state))
    }
    #expect(Set(states) == [[.done], [.pruned]])
  }
}
