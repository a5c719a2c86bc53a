import Cluster
import Coordination
import Foundation
import Randomness
import Studies
import StudyRuns
import TestKit
import Testing
import TrialResults

extension EndToEndTests {
  /// A Bayesian search with choices and a pruner, in real processes.
  @Suite struct PrunedSearchTests {
    private static let text = """
      name: search
      seed: 5
      images: {training: 96, validation: 32, test: 8}
      trials_per_arm: 12
      epochs: 6
      batch_size: 8
      sampler: bayesian
      pruner: asha
      optimizer: {choice: [adam, sgd]}
      learning_rate: {low: 1e-4, high: 1e-2}
      weight_decay: {low: 1e-3, high: 0.1}
      mitigation: {choice: [none, {type: paper, weight: {low: 0.01, high: 10}}]}
      evaluation: {methods: [hirescam], robustness: false}
      arms: [{name: a}]
      experiments: [{name: size, scenario: size}]
      \(TinyStudy.lightModel)
      """

    /// Returns the states of the trials about which something was decided, by ID.
    private func searchStates(in sandbox: StudySandbox) throws -> [String: SearchState] {
      guard StudyDirectory.containsStudy(sandbox.output) else { return [:] }
      let decided = try StoredStudy(directory: sandbox.output).trials.filter { $0.searchState != nil }
      return Dictionary(uniqueKeysWithValues: decided.map { ($0.id, SearchState(of: $0)) })
    }

    /// With one worker, the trials end in one order, so that all decisions can be repeated.
    @Test func `search with final trials that is killed at random points ends like an undisturbed one`() throws {
      let text = Self.text.replacing("trials_per_arm: 12", with: "trials_per_arm: 7\nfinal_trials: 2")
      let arguments = ["run", "small.yaml", "--output", "output", "--workers", "1"]
      let undisturbed = try StudySandbox(study: text)
      try undisturbed.succeed(arguments)
      let expected = try StudyDirectory(undisturbed.output).records
      try #require(expected.count == 9 && expected.contains { $0.state == .pruned })

      for seed in 0..<UInt64(isThorough ? 10 : 1) {
        let sandbox = try StudySandbox(study: text)
        var random = RandomGenerator(seed: seed)
        for number in expected.indices where random.uniform() < 0.6 || expected[number].trial.isFinal {
          let epochCount = random.uniform(below: 7)
          let run = try sandbox.start(arguments)
          try eventually("trial \(number) has \(epochCount) epochs; it wrote: \(run.errors)") {
            guard let trial = (try? StoredStudy(directory: sandbox.output))?.trials.dropFirst(number).first else {
              return false
            }
            return trial.state == .done || (trial.attempts > 0 && trial.epochs.count >= epochCount)
          }
          run.signal(SIGKILL)
          try run.waitForExit()
          let trials = try StoredStudy(directory: sandbox.output).trials
          #expect(trials.count == (trials[6].state == .done ? 9 : 7))
        }
        try sandbox.succeed(arguments)
        let records = try StudyDirectory(sandbox.output).records
        #expect(records.map(\.trial) == expected.map(\.trial))
        #expect(records.map(\.result?.reproduciblePart) == expected.map(\.result?.reproduciblePart))
      }
    }

    @Test func `checkpoint that a kill has left beside a result is removed`() throws {
      let sandbox = try FinishedStudy.reference.get().sandbox()
      try sandbox.write("left", to: "output/models/size-cce-00/checkpoint-000000002b.safetensors")
      try sandbox.succeed("run", "output")
      #expect(sandbox.checkpoints("size-cce-00") == [])
    }

    @Test(arguments: [("pruner: asha", "keep", "[best, last]"), ("sampler: bayesian", "patience", "[none, 1]")])
    func `trials have one objective, whether or not they compare their epochs`(
      search: String, setting: String, values: String
    ) throws {
      let sandbox = try StudySandbox(
        study: """
          name: objective
          images: {training: 8, validation: 16, test: 4}
          trials_per_arm: 6
          epochs: 2
          \(search)
          \(setting): {choice: \(values)}
          evaluation: {methods: [hirescam], robustness: false, variants: false}
          arms: [{name: a}]
          experiments: [{name: marker, scenario: tag}]
          \(TinyStudy.lightModel)
          """)
      try sandbox.succeed(SmallStudy.run)
      let rows = try sandbox.results().values
      try #require(Set(rows.map { $0[setting] }).count == 2)
      for record in try StudyDirectory(sandbox.output).records {
        let epoch = try #require(record.result?.selectedEpoch)
        #expect(record.selectionValue == epoch.score.value && epoch.robustAccuracy == nil)
      }
      let plan = try sandbox.succeed("check", SmallStudy.run[1]).output
      #expect(plan.contains("The search of marker maximizes the validation balanced accuracy."), "\(plan)")
    }

    @Test func `decisions survive killed processes, and pruned trials are no failures in any display`() throws {
      let sandbox = try StudySandbox(study: Self.text)
      let first = try sandbox.start(SmallStudy.run)
      try eventually("a trial is pruned; it wrote: \(first.errors)") {
        try searchStates(in: sandbox).values.contains { $0.ending != nil && $0.ending != .completed }
      }
      first.signal(SIGKILL)
      try first.waitForExit()
      let before = try searchStates(in: sandbox)
      let second = try sandbox.succeed(SmallStudy.run)

      let after = try searchStates(in: sandbox)
      for (id, entry) in before {
        #expect(after[id]?.values == entry.values)
        #expect(entry.ending == nil || after[id]?.ending == entry.ending)
      }
      let results = try sandbox.results()
      for (id, row) in results {
        let entry = try #require(after[id])
        #expect(row["learning_rate"].flatMap(Double.init) == entry.values?["learning_rate"]?.number)
        #expect(row["optimizer"] == entry.values?["optimizer"]?.description)
        guard case .pruned(let epoch) = entry.ending else {
          #expect(row["state"] == "done" && row["finished_epochs"] == "6")
          continue
        }
        #expect(
          row["state"] == "pruned" && row["finished_epochs"] == "\(epoch)" && row["epochs"] == "6"
            && row["validation_accuracy"] != "")
        #expect(row["test_accuracy"] == "" && !sandbox.exists("models/\(id)/weights.safetensors"))
        #expect(sandbox.checkpoints(id).isEmpty)
      }

      let count = results.values.count { $0["state"] == "pruned" }
      let log = first.errors + second.errors
      #expect(
        log.contains(/pruned in .*\): validation balanced accuracy [\d.]+ % after epoch \d, best [\d.]+ %\n/), "\(log)")
      #expect(log.contains("12/12 trials finished, \(count) pruned, in "), "\(log)")
      let status = try sandbox.succeed(["status", "output"]).output
      #expect(status.contains("complete, 12/12 trials finished") && status.contains(" pruned \(count), "), "\(status)")
      let report = sandbox.text("output/report.html")
      let outcomes = "1 included, \(11 - count) only part of a search, \(count) pruned"
      #expect(report.contains(outcomes) && !report.contains("Excluded trials"))
    }
  }
}
