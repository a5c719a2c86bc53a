import Foundation
import Images
import Networks
import Studies
import StudyRuns
import TestKit
import Testing
import TrialResults

extension EndToEndTests {
  /// Searches whose winners are trained again, in real processes.
  @Suite struct FinalTrialTests {
    private static let layers = ["conv 4x4x4 stride 4", "global average", "dense 2"]
    private let sandbox: StudySandbox

    init() throws {
      sandbox = try StudySandbox()
      try sandbox.writePhotos()
      try Network.sequential("layers", inputShape: [32, 32, 1], layers: Self.layers).initialParameters(seed: 3)
        .safetensors().write(to: sandbox.root.appending(path: "start.safetensors"))
    }

    private func write(arms: String, trials: Int = 3, _ fields: String = "final_trials: 3") throws {
      let text = """
        name: tuned
        model: {layers: \(yamlList(Self.layers))}
        weights: start.safetensors
        epochs: 2
        sampler: sobol
        trials_per_arm: \(trials)
        arms: [\(arms)]
        experiments: [{name: e, data: {folder: photos, patients: none}}]
        \(fields)
        """
      try sandbox.write(text, to: "small.yaml")
    }

    /// Runs the study, and checks that the final trials repeat the winners, and give the models.
    private func run() throws -> (finals: [TrialRecord], log: String) {
      let earlier = (try? StudyDirectory(sandbox.output))?.allRecords.compactMap(\.result) ?? []
      let weights = try weightsFiles()
      let tested = earlier.isEmpty ? [] : try testedModels()
      let log = try sandbox.succeed("run", "small.yaml", "--output", "output", "--workers", "2").errors
      let results = try StudyDirectory(sandbox.output)
      let searches = results.records.filter { !$0.trial.isFinal }
      let finals = results.records.filter(\.trial.isFinal)
      for record in finals where record.state == .done {
        let name = record.trial.armName
        let winner = Ranking(searches, in: results.study.experiments[0]).best { $0.armName == name }
        #expect(record.trial.sampledValues == winner?.trials[0].trial.sampledValues ?? [:])
        #expect(!searches.map(\.trial.seed).contains(record.trial.seed))
        #expect(try results.ensembleMembers(experiment: nil, arm: name).allSatisfy(\.trial.isFinal))
      }
      if results.study.experiments[0].finalTrials != nil {
        try expectOnlyFinalTrialsAreAdded(to: results, besides: earlier)
      }
      #expect(try weights.isSubset(of: weightsFiles()), "finished models stay")
      #expect(try tested.isSubset(of: testedModels()), "their results stay")
      #expect(!log.contains(/unusable|failed|refused/), "\(log)")
      return (finals, log)
    }

    private func weightsFiles() throws -> Set<Data> {
      guard sandbox.exists("models") else { return [] }
      return Set(try sandbox.outputContents().filter { $0.key.hasSuffix("/weights.safetensors") }.values)
    }

    /// Returns the seed and the test loss of each tested model in `results.csv`.
    private func testedModels() throws -> Set<[String?]> {
      guard sandbox.exists("results.csv") else { return [] }
      return Set(
        try sandbox.results().values.filter { $0["test_accuracy"] != "" }.map { [$0["seed"], $0["test_loss"]] })
    }

    /// Expects that new trials of a search are not tested, and have weights only if they have won.
    /// - Parameter earlier: the results from before the run.
    private func expectOnlyFinalTrialsAreAdded(to results: StudyDirectory, besides earlier: [TrialResult]) throws {
      let rows = try sandbox.results()
      for record in results.records {
        #expect(rows[record.trial.id]?["included"] == "\(record.trial.isFinal && record.state == .done)")
      }
      let searches = results.records.filter { !$0.trial.isFinal }
      let winners = Dictionary(grouping: searches, by: \.trial.armID).values.compactMap(results.study.winnerToRepeat)
      for record in searches where !earlier.contains(where: { $0 == record.result }) {
        let hasWeights = FileManager.default.fileExists(atPath: results.weightsFile(of: record.trial).path)
        #expect(record.result?.test == nil && hasWeights == winners.map(\.id).contains(record.trial.id))
      }
    }

    @Test func `adding final trials keeps all models and results`() throws {
      let arms = "{name: a, learning_rate: {low: 1e-4, high: 0.1}}, {name: plain}"
      try write(arms: arms, "")
      _ = try run()
      try FileManager.default.createDirectory(
        at: sandbox.root.appending(path: "new/day"), withIntermediateDirectories: true)
      try PNGWriter.encode((0..<1024).map { UInt8($0 / 4) }, width: 32, height: 32, as: .gray)
        .write(to: sandbox.root.appending(path: "new/day/1.png"))
      try sandbox.succeed("test", "output", "new", "--patients", "none")
      let before = try sandbox.results()
      try #require(before["e-plain-00"]?["external_accuracy"]?.isEmpty == false)
      try write(arms: arms, "final_trials: 2")
      _ = try run()
      let after = try sandbox.results()
      for (id, row) in before {
        #expect(["test_accuracy", "external_accuracy"].allSatisfy { after[id]?[$0] == row[$0] }, "\(id)")
        #expect(after[id]?["included"] == "false")
        try sandbox.succeed("predict", "output", "--trial", id)
      }
    }

    @Test func `each arm searches in its own way, and a killed study resumes`() throws {
      let arms = """
        {name: a, pruner: asha, learning_rate: {low: 1e-4, high: 0.1}}, {name: probe, trainable_layers: head},
          {name: b, sampler: bayesian, augmentation: {noise: {low: 0, high: 0.1}}}
        """
      try write(arms: arms, "")
      _ = try run()
      #expect(try Set(sandbox.summary().comparisons.map(\.verdict)) == ["undecided"])
      try write(arms: arms)
      let first = try sandbox.start(SmallStudy.run)
      try eventually("a final trial ends; it wrote: \(first.errors)") { first.errors.contains(".final00 done") }
      first.signal(SIGKILL)
      try first.waitForExit()
      let (finals, log) = try run()
      #expect(
        finals.map(\.trial.armName).sorted() == ["a", "a", "a", "b", "b", "b", "probe"]
          && finals.allSatisfy(\.isIncluded))
      #expect(log.contains("winner of b: {augmentation.noise: ") && log.contains(/3\s+models\s+per\s+arm/), "\(log)")
    }

    /// A search whose first trials learn nothing, and whose trial number 4 wins.
    private static let slowStart = """
      {name: a, learning_rate: {low: 1e-8, high: 0.1}, start_from: [{learning_rate: 1e-4}, {learning_rate: 2e-4},
        {learning_rate: 5e-4}, {learning_rate: 1e-8}, {learning_rate: 0.05}]}
      """

    /// Returns the fields that limit `slowStart` to some of its trials.
    private func limit(trials: Int, finals: Int) -> String {
      "final_trials: \(finals)\nsubset: {trials_per_arm: \(trials)}"
    }

    @Test func `final models are trained again only if another configuration wins`() throws {
      try write(arms: Self.slowStart, trials: 5, limit(trials: 3, finals: 3))
      let first = try run().finals
      try write(arms: Self.slowStart, trials: 5, limit(trials: 4, finals: 4))
      let grown = try run().finals
      #expect(grown.count == 4 && grown.prefix(3).map(\.result) == first.map(\.result))
      try write(arms: Self.slowStart, trials: 5, "final_trials: 4")
      let last = try run().finals
      #expect(last.allSatisfy { $0.trial.winnerRound == 4 } && last[0].result?.epochs != first[0].result?.epochs)
      #expect(try run().finals == last)
      #expect(try sandbox.results().values.count { $0["included"] == "true" } == 4)
      #expect(try sandbox.results().values.count { $0["exclusion_reason"] == "replaced by other trials" } == 4)
    }

    @Test func `final models follow their winner as the study grows`() throws {
      let search = "learning_rate: {low: 1e-4, high: 1e-3}"
      try write(arms: "{name: a, batch_size: 4, \(search)}", trials: 2, "final_trials: 2")
      let first = try run().finals.map(\.result)
      // The list changes the name of the arm, and the new trials are inserted before the final ones.
      try write(arms: "{name: a, batch_size: [2, 4], \(search)}", trials: 2, "final_trials: 2")
      #expect(try run().finals.filter { $0.trial.armName == "a-batch_size_4" }.map(\.result) == first)
    }

    @Test func `final trials without a result are dropped if their search continues`() throws {
      try write(arms: Self.slowStart, trials: 5, limit(trials: 2, finals: 1))
      _ = try run()
      try write(arms: Self.slowStart, trials: 5, limit(trials: 2, finals: 2))
      let (finals, log) = try run()
      #expect(log.contains("4 trials, 1 new"), "\(log)")
      let number = try #require(finals.last).trial.number
      try sandbox.rewriteStore(
        "DELETE FROM result WHERE trial = \(number); UPDATE trial SET state = 'pending' WHERE number = \(number)")
      try sandbox.succeed("cancel", "output", "\(number)")
      try sandbox.succeed("report", "output")
      try write(arms: Self.slowStart, trials: 5, "final_trials: 2")
      let last = try run().finals
      #expect(last.map(\.state) == [.done, .done])
      let named = last.flatMap { ["--trial", $0.trial.id] }
      #expect(try sandbox.succeed(["predict", "output"] + named).errors.contains("the ensemble of 2 models"))
      let loser = try sandbox.run("export", "output", "--trial", "3")
      #expect(try loser.waitForExit() == 1 && loser.errors.contains("keeps only the weights of its best"))
    }

    @Test func `printed winner is the first configuration of a search that starts from it`() throws {
      let space = """
        learning_rate: {low: 1e-4, high: 0.1}, batch_size: {low: 2, high: 6},
          ema_decay: {choice: [0.123456789, 0.987654321]}, lr_schedule: {choice: [constant, {decay: cosine}]},
          augmentation: {noise: {low: 0, high: 0.1}}
        """
      try write(arms: "{name: a, \(space)}", "")
      let printed = try #require(try run().log.firstMatch(of: /winner of a: (.*)\n/)).1
      let results = try StudyDirectory(sandbox.output)
      let winner = try #require(Ranking(results.records, in: results.study.experiments[0]).configurations.first).trials[
        0
      ].trial.settings
      try write(arms: "{name: a, \(space), start_from: [\(printed)]}", "seed: 2")
      let next = try StudyFile.load(path: sandbox.root.appending(path: "small.yaml").path).study.trials()[0]
      #expect(next.sampledValues.count == 5 && abs(next.settings.learningRate / winner.learningRate - 1) < 1e-3)
      #expect(
        next.settings.averageDecay == winner.averageDecay
          && next.settings.learningRateSchedule == winner.learningRateSchedule)
    }

    @Test func `cancelled arm trains no final trials`() throws {
      try write(arms: "{name: a, learning_rate: {low: 1e-4, high: 1e-3}}", trials: 60)
      let first = try sandbox.start(SmallStudy.run)
      try eventually("a trial ends; it wrote: \(first.errors)") { first.errors.contains(" done in ") }
      first.signal(SIGKILL)
      try first.waitForExit()
      #expect(try StudyDirectory.status(of: sandbox.output).trials.planned == 63)
      try sandbox.succeed("cancel", "output", "--arm", "a")
      #expect(try StudyDirectory.status(of: sandbox.output).trials.pending == 0)
      // The retried trial continues the search, whose winner then gets new final trials.
      try sandbox.run("run", "output", "--retry", "59").waitForExit()
      let finals = try StudyDirectory(sandbox.output).allRecords.filter(\.trial.isFinal)
      #expect(finals.map(\.state) == [.done, .done, .done])
    }

    @Test func `winner without randomness is trained once`() throws {
      try write(arms: "{name: a, trainable_layers: head, learning_rate: 1e-8, optimizer: {choice: [adamw, lbfgs]}}")
      #expect(try run().finals.map(\.state) == [.done])
      #expect(try sandbox.succeed("status", "output").output.contains("complete, 4/4 trials finished"))
    }
  }
}
