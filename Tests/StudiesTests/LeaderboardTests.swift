import Foundation
import Search
import Studies
import StudyTestKit
import Testing
import TrialResults

/// The swept settings of an experiment, and the ranking of its configurations.
struct LeaderboardTests {
  private func study(_ fields: String, arms: String = "[{name: a}]") throws -> Study {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      experiments: [{name: e, scenario: size}]
      arms: \(arms)
      \(fields)
      """
    return try StudyFile.parse(text: text, name: "s.yaml")
  }

  private func record(_ trial: Trial, accuracy: Double?, loss: Double = 1, robust: Double? = nil) -> TrialRecord {
    let result = accuracy.map { accuracy in
      let epoch = EpochResult(
        trainingLoss: 2, trainingAccuracy: 1, validationLoss: loss, validationAccuracy: accuracy, robustAccuracy: robust
      )
      return TrialResult(epochs: [epoch], test: nil)
    }
    return TrialRecord(
      trial: trial, state: result == nil ? .pending : .done, result: result, failure: nil, worker: nil, attempts: 1)
  }

  @Test func `search with final trials needs the weights of its leader and of unfinished configurations`() throws {
    let search = try study("trials_per_arm: 5\nfinal_trials: 2\nsampler: sobol\nlearning_rate: {low: 1e-4, high: 1}")
    var records = zip(search.trials(), [0.5, 0.9, 0.9, 0.7, nil]).map { record($0, accuracy: $1) }
    #expect(search.trialsWithUnneededWeights(among: records).map(\.number) == [0, 2, 3])
    #expect(TrialCounts(search.markingComparedTrials(records)).included == 0)
    // The pending trial repeats the settings of another, whose mean may therefore still rise.
    records[4].trial.sampledValues = records[3].trial.sampledValues
    #expect(search.trialsWithUnneededWeights(among: records).map(\.number) == [0, 2])
  }

  @Test func `result of a search with final trials must have weights, and no test`() throws {
    let trial = try study("epochs: 1\nfinal_trials: 2\nlearning_rate: {low: 1e-4, high: 1}").trials()[0]
    var result = try #require(record(trial, accuracy: 0.5).result)
    result.testedEpoch = 1
    #expect(result.rejectionReason(for: trial, files: [TrialResult.weightsFileName]) == nil)
    #expect(result.rejectionReason(for: trial, files: [])?.hasPrefix("files") == true)
    result.test = TestResult(accuracy: 1)
    #expect(result.rejectionReason(for: trial, files: TrialResult.fileNames)?.hasPrefix("expected no test") == true)
  }

  @Test func `lists are categories, and ranges are logarithmic unless they begin at 0`() throws {
    let fields = """
      optimizer: [sgd, adamw]
      batch_size: [16, 4]
      learning_rate: {low: 1e-4, high: 1e-2}
      label_smoothing: {low: 0, high: 0.2}
      """
    let settings = try study(fields).experiments[0].sweptSettings
    #expect(settings.map(\.name) == ["optimizer", "batch_size", "learning_rate", "label_smoothing"])
    let listed: [Distribution] = [
      .categorical([.text("sgd"), .text("adamw")]), .categorical([.number(4), .number(16)]),
    ]
    #expect(settings.map(\.distribution) == listed + [.float(low: 1e-4, high: 1e-2), .float(low: 0, high: 0.2)])
    #expect(settings.map(\.distribution.isLogarithmic) == [false, false, true, false])
  }

  @Test func `settings of a Bayesian search are unknown until it has chosen them`() throws {
    let search = try study("sampler: bayesian\nweight_decay: {low: 0.001, high: 1}")
    let setting = try #require(search.experiments[0].sweptSettings.first)
    #expect(search.experiments[0].sweptSettings.map(\.name) == ["weight_decay"])
    let planned = search.trials()[0]
    #expect(planned.value(of: setting) == nil)
    #expect(search.applying(["weight_decay": .number(0.25)], to: planned)?.value(of: setting) == .number(0.25))
    #expect(search.applying(["weight_decay": .number(2)], to: planned) == nil)
  }

  @Test(arguments: [
    ("epochs: 2", 2, false), ("epochs: [1, 2]", 2, true), ("learning_rate: {low: 1e-3, high: 2e-3}", 2, false),
    ("learning_rate: {low: 1e-3, high: 2e-3}", 1, false), ("learning_rate: {low: 1e-3, high: 1e-2}", 2, true),
    ("sampler: bayesian\nlearning_rate: {low: 1e-3, high: 2e-3}", 2, true),
    ("learning_rate: {low: 1e-3, high: 2e-3}\nema_decay: {low: 0.5, high: 0.9}", 2, true),
  ])
  func `experiment is a search unless its learning rates only vary replicates`(
    fields: String, armCount: Int, isSearch: Bool
  ) throws {
    let arms = armCount == 1 ? "[{name: a}]" : "[{name: a}, {name: b, optimizer: sgd}]"
    #expect(try study(fields, arms: arms).experiments[0].isSearch == isSearch)
  }

  @Test func `configuration is judged by the mean of its models, not by the best of them`() throws {
    var grid = try study("trials_per_arm: 4")
    let trials = grid.trials(takingLearningRatesInTurn: [0.1, 0.2])
    let records = zip(trials, [1, 0.75, 0.25, 0.75]).map { record($0, accuracy: $1) }
    let leaderboard = grid.leaderboards(of: records)[0]
    #expect(leaderboard.ranking.configurations.map(\.value) == [0.75, 0.625])
    #expect(leaderboard.ranking.configurations.first?.members.map(\.trial.id) == ["e-a-01", "e-a-03"])
    #expect(
      leaderboard.ranking.configurations.first?.members == leaderboard.ranking.best { $0.armName == "a" }?.members)
  }

  @Test func `loss breaks ties, and unfinished trials do not count`() throws {
    let search = try study("learning_rate: {low: 1e-4, high: 1e-2}")
    let trials = search.trials()
    let records = [
      record(trials[0], accuracy: 0.5, loss: 2), record(trials[1], accuracy: 0.5), record(trials[2], accuracy: nil),
    ]
    let leaderboard = search.leaderboards(of: records)[0]
    #expect(leaderboard.ranking.configurations.first?.members.map(\.trial.id) == ["e-a-01"])
    #expect(search.leaderboards(of: [])[0].ranking.configurations.first == nil)
  }

  @Test(arguments: [(true, [0.875, 0.625]), (false, [1, 0.875])])
  func `study file alone decides by which metric models are ranked`(testsRobustness: Bool, values: [Double]) throws {
    let search = try study("learning_rate: {low: 1e-4, high: 1e-2}\nevaluation: {robustness: \(testsRobustness)}")
    let trials = search.trials()
    // A worker includes the robust accuracy in the score only if the study asks for it.
    let robust: [Double?] = search.experiments[0].scoreIncludesRobustness ? [0.25, 0.875] : [nil, nil]
    var records = [
      record(trials[0], accuracy: 1, robust: robust[0]), record(trials[1], accuracy: 0.875, robust: robust[1]),
    ]
    records[0].result?.test = TestResult(accuracy: 1)
    records[0].result?.test?.setRobustAccuracy(nil, obstacle: .missedShortcut)
    let ranking = search.leaderboards(of: records)[0].ranking
    #expect(ranking.metric == (testsRobustness ? .score : .balancedAccuracy))
    #expect(ranking.configurations.map(\.value) == values)
  }

  @Test func `pruned trial does not lower the value of its finished twin`() throws {
    var grid = try study("trials_per_arm: 3")
    var records = zip(grid.trials(takingLearningRatesInTurn: [0.1, 0.2]), [1, 0.875, 0.5]).map {
      record($0, accuracy: $1)
    }
    records[2].state = .pruned
    #expect(grid.leaderboards(of: records)[0].ranking.configurations.map(\.value) == [1, 0.875])
  }

  @Test func `curves have a row per trial and epoch`() throws {
    let trials = try study("").trials()
    var finished = record(trials[1], accuracy: 0.5, robust: 0.5)
    let later = record(trials[1], accuracy: 0.75, loss: 0.5, robust: 0.75)
    finished.result?.epochs += later.result?.epochs ?? []
    #expect(
      ResultsTable.byEpoch([record(trials[0], accuracy: nil), finished]).csv.split(whereSeparator: \.isNewline) == [
        """
        trial,trial_id,experiment,arm,replicate,epoch,training_loss,training_accuracy,validation_loss,\
        validation_accuracy,validation_balanced_accuracy,validation_robust_accuracy,validation_score
        """, "1,e-a-01,e,a,1,1,2.0,1.0,1.0,0.5,0.5,0.5,0.5", "1,e-a-01,e,a,1,2,2.0,1.0,0.5,0.75,0.75,0.75,0.75",
      ])
  }
}
