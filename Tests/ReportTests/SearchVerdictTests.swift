import Conclusions
import Evaluation
import Foundation
import Report
import Studies
import StudyTestKit
import Testing
import TrialResults

/// The finding about a search agrees with the model that `export` and `predict` use.
struct SearchVerdictTests {
  /// Returns the report of a search on four classes.
  /// - Parameter accuracies: for each trial, on the validation and on the test images, or NaN if it is pruned.
  private func report(_ fields: String, _ accuracies: [(validation: Double, test: Double)]) throws -> StudyReport {
    let text = """
      name: s
      images: {training: 32, validation: 8, test: 8}
      experiments: [{name: e, scenario: size}]
      arms: [{name: a}]
      trials_per_arm: 4
      \(fields)
      """
    let study = try StudyFile.parse(text: text, name: "s.yaml")
    let records = study.trials().map { trial in
      let (validation, accuracy) = accuracies[trial.number]
      let epoch = EpochResult(
        trainingLoss: 1, trainingAccuracy: 1, validationLoss: 2e-6 * Double(trial.number + 1),
        validationAccuracy: validation)
      let test = TestResult(accuracy: accuracy)
      var result = TrialResult(epochs: [epoch], test: accuracy.isNaN ? nil : test)
      result.isPruned = accuracy.isNaN
      return TrialRecord(trial: trial, state: result.state, result: result, failure: nil, worker: "w", attempts: 1)
    }
    return StudyReport(
      study: study, studyText: text, records: records, versions: SyntheticStudy.versions)
  }

  private static let range = "lr_schedule: constant\nlearning_rate: {low: 1e-5, high: 1e-1}"

  @Test func `search with one arm gives the test result of its winner, not the mean or the maximum`() throws {
    let report = try report(Self.range, [(0.5, 0.5), (0.875, 0.75), (0.75, 0.875), (0.25, 0.25)])
    #expect(report.task.estimate(of: "a", by: .testAccuracy)?.value == 0.75 && report.findingKinds == [.result])
  }

  @Test func `search is guessing only if its winner is too`() throws {
    let others = [(validation: 0.25, test: 0.125), (0.25, 0.125), (0.25, 0.125)]
    #expect(try report(Self.range, others + [(0.5, 0.625)]).findingKinds == [.result])
    #expect(try report(Self.range, others + [(0.5, 0.25)]).findingKinds == [.chance, .result])
  }

  @Test(arguments: [(0.75, "a-sgd"), (0.25, "a-adamw")])
  func `undecided list names the value that has won on validation images`(validation: Double, chosen: String) throws {
    let adamw = [0.75, 0.875, 0.625, 0.875].map { (validation: 0.5, test: $0) }
    let sgd = [0.875, 0.625, 0.75, 0.75].map { (validation: validation, test: $0) }
    let report = try report("optimizer: [adamw, sgd]", adamw + sgd)
    #expect(report.choice?.arm == chosen && report.choice?.reason == .default && report.advisedArms.isEmpty)
  }

  @Test func `only the winner of a search is included, also in the table`() throws {
    let report = try report(Self.range, [(0.5, 0.5), (0.875, 0.75), (0.75, 0.875), (0.25, 0.25)])
    let table = ResultsTable(report.analysis.records)
    let column = try #require(table.header.firstIndex(of: "included"))
    #expect(table.rows.map { $0[column] } == ["false", "true", "false", "false"])
    #expect(report.analysis.counts.included == 1 && report.analysis.counts.lost == 0)
  }

  /// Returns a baseline and a list of three values, of which the first is the best on the validation images.
  private func list(skills: [Double], foldCount: Int? = nil) throws -> PatientStudy {
    var study = PatientStudy(.init(skills: skills, foldCount: foldCount, hasMasks: false))
    try study.replaceArms(by: "arms: [{name: a}, {name: b, batch_size: [2, 4, 8]}]")
    for index in study.records.indices {
      let isBest = study.records[index].trial.armName == "b-batch_size_2"
      study.records[index].result?.epochs[0].setValidationAccuracy(isBest ? 0.6 : 0.55)
    }
    return study
  }

  @Test(arguments: [nil, 5]) func `only the value that validation selects is compared`(foldCount: Int?) throws {
    let report = try list(skills: [0, 2, 4, 3], foldCount: foldCount).report()
    #expect(report.experiment.challenges.map { [$0.arm.name, $0.reference.name] } == [["a", "b-batch_size_2"]])
    #expect(report.choice?.arm == "b-batch_size_2" && report.advisedArms == ["b-batch_size_2"])
    #expect(report.verdicts == [.better, .undecided(.notSelected), .undecided(.notSelected)])
  }

  @Test func `list is no better than chance if its selected value is not`() throws {
    let report = try list(skills: [0, 0, 4, 3]).report()
    #expect(report.findingKinds[0] == .chance && report.choice?.arm == "a")
  }

  @Test func `value that a comparison names gets a verdict, but is not chosen`() throws {
    var study = try list(skills: [0, 2, 4, 3])
    study.study.comparisons = [PlannedComparison(metric: Metric(.auroc), reference: "a", arm: "b-batch_size_4")]
    let report = study.report()
    #expect(report.verdicts == [.better, .better, .undecided(.notSelected)] && report.choice?.arm == "b-batch_size_2")
  }

  @Test func `models that are clearly below chance are called worse than guessing`() {
    #expect(PatientStudy(.init(skills: [-1.5])).report().findingKinds[0] == .belowChance)
    #expect(PatientStudy(.init(skills: [0])).report().findingKinds[0] == .chance)
    let improved = PatientStudy(.init(skills: [-3, -1])).report()
    #expect(improved.findingKinds[0] == .belowChance && improved.verdicts == [.better] && improved.advisedArms.isEmpty)
  }

  @Test func `default arm that has lost models says so, and one without any is replaced`() {
    let partial = PatientStudy(.init(foldCount: 5, failed: [0, 1, 2])).report()
    #expect(partial.choice?.arm == "arm0" && partial.warningKinds == [.incomplete, .incomplete, .untested])
    let choice = PatientStudy(.init(foldCount: 5, failed: Set(0..<5))).report().choice
    #expect(choice?.arm == "arm1" && choice?.reason == .default)
  }

  /// Returns searches of three configurations. The first one wins, and has the given skill.
  private func searches(winners: [Double], others: [Double], foldCount: Int? = nil) -> PatientStudy {
    let both = [winners, others].map { skills in
      PatientStudy(
        .init(
          skills: skills, externalSkills: [winners], foldCount: foldCount, trials: 3 * (foldCount ?? 1),
          isLinearProbe: true))
    }
    var study = both[0]
    for (index, trial) in study.study.trials(takingLearningRatesInTurn: [0.1, 0.2, 0.3]).enumerated() {
      study.records[index] = both[min(trial.round, 1)].records[index]
      study.records[index].trial = trial
    }
    return study
  }

  @Test func `searches are compared by their winners`() {
    var study = searches(winners: [4, 2], others: [0, 1.9])
    study.external = []
    let report = study.report()
    #expect(report.choice?.trials == ["scans-arm0-00"] && report.verdicts == [.worse])
  }

  @Test func `winners with one model each lead to final trials`() throws {
    let accuracies = [0.5, 0.5, 0.75, 0.875].map { (validation: $0, test: $0) }
    let report = try report("\(Self.range)\noptimizer: [adamw, sgd]", accuracies + accuracies)
    #expect(report.verdicts == [.undecided(.fewModels)])
    #expect(report.nextStep == .trainMoreModels(field: "final_trials", count: 10))
  }

  @Test func `winner of a cross-validation has an interval only on external images`() {
    let sets = searches(winners: [2], others: [0], foldCount: 3).report().experiment.testSets
    let estimates = sets.compactMap { $0.arms[0].estimate(of: $0.overall) }
    #expect(estimates.map { $0.interval != nil } == [false, true])
  }

  @Test func `reliance of a search is that of its winner`() {
    var study = searches(winners: [6], others: [5])
    study.external = []
    for index in study.records.indices {
      study.records[index].result?.test?.setRobustAccuracy(index == 0 ? 0.99 : 0)
    }
    let report = study.report()
    #expect(report.shortcuts.isEmpty && RegionTest(of: report.experiment.chosenArm)?.drop.after == 0.99)
  }

  @Test func `winner of a cross-validation is optimistic, and gets a verdict only on external images`() {
    var study = searches(winners: [4, 1], others: [0, 0], foldCount: 3)
    let external = study.report()
    #expect(external.verdicts == [.worse] && !external.warningKinds.contains(.optimistic))
    study.external = []
    let report = study.report()
    #expect(report.verdicts == [.undecided(.optimistic)])
    #expect(report.warningKinds.contains(.optimistic) && report.comparisons.allSatisfy { $0.verdict.reason != nil })
  }

  @Test func `replication compares all models of its searches`() throws {
    let groups = "reference: {arm: a-adamw, models: 9, mean: 0.2}, treatment: {arm: a-sgd, models: 9, mean: 0.8}"
    let fields = ["", "published: [{experiment: e, metric: test_accuracy, p: 0.01, \(groups)}]"]
    let accuracies = [0.25, 0.5, 0.5, 0.75].map { (validation: $0, test: $0) }
    let means = try fields.map {
      try report("\(Self.range)\noptimizer: [adamw, sgd]\n\($0)", accuracies + accuracies).differences[0].referenceMean
    }
    #expect(means == [0.75, 0.5])
  }

  /// The higher rate has won, although a fold has failed, and only its models follow the marks.
  @Test func `columns and folds of a search are those of its best configuration`() throws {
    var study = PatientStudy(.init(skills: [2], foldCount: 5, trials: 10, markEffects: [4], failed: [9]))
    for (index, trial) in study.study.trials(takingLearningRatesInTurn: [0.1, 0.2]).enumerated() {
      study.records[index].trial = trial
      guard index < 5, let count = study.records[index].result?.test?.predictedClasses.count else { continue }
      study.records[index].result?.test?.predictedClasses = Array(repeating: 0, count: count)
      study.records[index].result?.epochs[0].setValidationAccuracy(0.5)
    }
    let report = study.report()
    #expect(try #require(report.experiment.reliances["arm0"]?.first?.real?.accuracy).size > 0.7)
    #expect(report.choice?.trials.count == 4 && report.warningKinds.contains(.incomplete))
  }

  @Test func `pruned trials are counted, but neither chosen nor excluded`() throws {
    let report = try report(Self.range + "\npruner: asha", [(0.5, 0.5), (0.875, .nan), (0.25, .nan), (0.75, 0.625)])
    #expect(report.choice?.trials == ["e-a-03"] && report.warningKinds == [.untested], "\(report.warnings)")
    let html = try report.html()
    #expect(
      html.contains("1 included, 1 only part of a search, 2 pruned") && html.contains("successive halving")
        && html.contains("Jamieson"))
    #expect(!html.contains("Excluded trials"))
  }

  @Test func `table of the best has every searched setting, within the width of a terminal`() throws {
    let fields = """
      \(Self.range)
      weight_decay: {low: 1e-4, high: 1}
      label_smoothing: {low: 0, high: 0.2}
      optimizer: {choice: [adamw, sgd]}
      augmentation: {rotation: {low: 0, high: 20}}
      mitigation: {choice: [none, {type: energy, weight: {low: 1, high: 9}}]}
      """
    let report = try report(fields, [(0.5, 0.5), (0.875, 0.75), (0.75, 0.875), (0.25, 0.25)])
    let lines = report.summary
    for name in [
      "learning_rate", "weight_decay", "label_smoothing", "optimizer", "augmentation.rotation", "mitigation",
    ] {
      #expect(lines.contains { $0.split(separator: " ").contains(name[...]) && $0.count <= 100 }, "\(name): \(lines)")
    }
    let html = try report.html()
    #expect(html.contains("adamw or sgd (random)") && html.contains("none or energy loss"))
  }

  @Test func `ranking shows the tiny losses that break its ties`() throws {
    let html = try report(Self.range, Array(repeating: (1, 1), count: 4)).html()
    #expect(html.contains(">2e-06<") && html.contains(">4e-06<"))
  }
}
