import Foundation
import Randomness
import Studies
import StudyTestKit
import TestKit
import Testing
import TrialResults

/// Searches whose ranges and choices are edited, with made-up results.
@Suite struct SearchStageTests {
  private typealias Revision = (study: Study, file: StudyFile?)

  private static let spaces = [
    [
      "learning_rate: {low: 1e-5, high: 1e-1}", "learning_rate: {low: 1e-3, high: 1e-2}",
      "learning_rate: {choice: [1e-3, 1]}",
    ],
    ["", "optimizer: {choice: [adamw, sgd]}", "optimizer: {choice: [sgd, adam, adamw]}"],
    ["", "batch_size: {low: 2, high: 8}", "batch_size: {choice: [4, 16]}"],
    [
      "", "mitigation: {choice: [none, {type: energy, weight: {low: 1, high: 9}}]}",
      "mitigation: {choice: [dice, energy]}",
    ],
    ["", "sampler: sobol", "sampler: bayesian"],
  ]

  private func revision(_ fields: String, trials: Int, after old: Revision? = nil, finished: [TrialRecord] = []) throws
    -> Revision
  {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      epochs: 1
      pruner: asha
      arms: [{name: a}]
      experiments: [{name: e, scenario: size}]
      trials_per_arm: \(trials)
      \(fields)
      """
    let file = try StudyFile(text: text, name: "s.yaml")
    let study = try StudyFile.parse(text: text, name: "s.yaml")
    return (old.map { study.continuingSearches(of: $0, in: file) { finished.map(\.trial) } } ?? study, file)
  }

  /// Returns a sweep with the results of an earlier one, which it reads as an output directory does.
  private func sweep(of study: Study, keeping finished: [TrialRecord]) throws -> SimulatedSweep {
    let sweep = try SimulatedSweep(JSONDecoder().decode(Study.self, from: JSONEncoder().encode(study)))
    for var record in finished {
      let trial = try #require(study.applying(record.trial.sampledValues, to: sweep.trials[record.trial.number]))
      #expect(trial.arm == record.trial.arm && trial.identity == record.trial.identity)
      record.trial = trial
      sweep.records[trial.number] = record
    }
    sweep.restart()
    return sweep
  }

  @Test(arguments: 0..<UInt64(isThorough ? 12 : 6))
  func `finished trials stay and can win, and all others are those of the new space`(seed: UInt64) throws {
    var random = RandomGenerator(seed: seed)
    var previous: Revision?
    var finished: [TrialRecord] = []
    for count in [4, 8, 12] {
      let fields = Self.spaces.map { $0[random.uniform(below: $0.count)] }.joined(separator: "\n")
      let current = try revision(fields, trials: count, after: previous, finished: finished)
      #expect(current.study.searchSpaceError == nil)
      let sweep = try sweep(of: current.study, keeping: finished)
      for fresh in try revision(fields, trials: count).study.trials()
      where !finished.contains(where: { $0.trial.id == fresh.id }) {
        #expect(sweep.trials[fresh.number].identity == fresh.identity)
        guard finished.isEmpty || random.uniform() < 0.7 else { continue }
        finished.append(try sweep.run(fresh.number) { trial, _ in trial.number == 0 ? 1 : 0.5 })
      }
      let leaderboard = current.study.leaderboards(of: sweep.records)[0]
      #expect(leaderboard.ranking.configurations.first?.trials.first?.trial.number == 0)
      #expect(try revision(fields, trials: count, after: current, finished: finished).study == current.study)
      previous = current
    }
  }

  @Test(arguments: [false, true])
  func `trials outside of the new range inform the sampler`(prefersHighRates: Bool) throws {
    let old = try revision("sampler: sobol\nlearning_rate: {choice: [3e-4, 8e-4, 1.2e-2, 3e-2]}", trials: 8)
    let first = try SimulatedSweep(old.study)
    let finished = try first.trials.indices.map { number in
      try first.run(number) { trial, _ in
        0.5 + (prefersHighRates ? 0.2 : -0.2) * log10(trial.arm.learningRate / 3e-3)
      }
    }
    let new = try revision(
      "sampler: bayesian\nlearning_rate: {low: 1e-3, high: 1e-2}", trials: 9, after: old, finished: finished)
    let second = try sweep(of: new.study, keeping: finished)
    let rate = try second.begin(8).arm.learningRate
    #expect((prefersHighRates ? 5e-3...1e-2 : 1e-3...2e-3).contains(rate), "\(rate)")
  }

  @Test(arguments: [
    ("{type: energy, weight: {low: 2, high: 4}}", true), ("{type: energy, weight: 3}", true),
    ("{type: energy, weight: {low: 2, high: 4}}\nlabel_smoothing: 0", true),
    ("{type: energy, weight: {low: 2, high: 4}}\nlabel_smoothing: 0.1", false),
    ("{type: dice, weight: {low: 2, high: 4}}", false), ("{type: energy, weight: {low: 1.0, high: 9}}", false),
  ])
  func `only an edit of what is sampled begins a stage`(mitigation: String, beginsStage: Bool) throws {
    let fields = "learning_rate: {low: 1e-4, high: 1}\nmitigation: "
    let old = try revision(fields + "{type: energy, weight: {low: 1, high: 9}}", trials: 1)
    let finished = try SimulatedSweep(old.study).records
    let new = try revision(fields + mitigation, trials: 2, after: old, finished: finished)
    #expect(new.study.experiments[0].arms[0].stages.count == (beginsStage ? 2 : 1))
  }

  @Test func `fixed mitigation has the name of its item in a later choice`() throws {
    let item = "{type: energy, weight: {low: 1, high: 9}}"
    let fields = "learning_rate: {low: 1e-4, high: 1}\nmitigation: "
    let old = try revision(fields + "energy", trials: 1)
    let finished = try SimulatedSweep(old.study).records
    #expect(
      try revision(fields + item, trials: 2, after: old, finished: finished).study.trials().map(\.searchStage) == [
        0, 1,
      ])
    let trials = try revision(fields + "{choice: [none, \(item)]}", trials: 2, after: old, finished: finished).study
      .trials()
    #expect(trials[0].values(inSpaceOf: trials[1])?["mitigation"]?.description == "{type: energy}")
  }

  @Test func `refined search returns after it was left out`() throws {
    let old = try revision(Self.spaces[0][0], trials: 1)
    let finished = try SimulatedSweep(old.study).records
    let refined = try revision(Self.spaces[0][1], trials: 2, after: old, finished: finished)
    var other = old
    other.study.experiments[0].name = "other"
    other.study = other.study.continuingSearches(of: refined, in: try #require(other.file)) { [] }
    #expect(try revision(Self.spaces[0][1], trials: 2, after: other).study == refined.study)
  }

  @Test func `each pretrained network of a search has its own weights`() throws {
    let names = ["timm/resnet18.a1_in1k", "timm/resnet50.a1_in1k", "facebook/dinov2-small"]
    let text = """
      name: s
      arms: [{name: a, model: {choice: [\(names.joined(separator: ", "))]}}]
      experiments: [{name: e, data: {folder: photos}}]
      """
    let arms = try StudyFile(text: text, name: "s.yaml").unresolved.experiments[0].alternatives
    #expect(arms.map(\.model.name) == ["resnet18", "resnet50", "dinov2_small"] && arms.map(\.weights?.path) == names)
  }
}
