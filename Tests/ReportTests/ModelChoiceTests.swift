import Conclusions
import Evaluation
import Foundation
import Mitigations
import Report
import Statistics
import Studies
import StudyTestKit
import TestKit
import Testing
import TrialResults

/// The model that is used follows the verdicts, unless another one has a significantly higher score.
@Suite struct ModelChoiceTests {
  @Test(arguments: BrokenArmStudy.Defect.allCases)
  func `broken arm is used only as a default that the design cannot test`(defect: BrokenArmStudy.Defect) throws {
    var replacedCount = 0
    // With seed 21, the better arm is significantly less accurate on the original images.
    let seeds: [UInt64] = isThorough ? Array(1...150) : Array(1...11) + [21]
    for seed in seeds {
      let study = BrokenArmStudy(seed: seed, defect: defect)
      let report = study.report(isTestedExternally: false)
      let choice = try #require(report.choice)
      if study.brokenArms.contains(choice.arm) {
        let sound = report.experiment.challenges.filter { !study.brokenArms.contains($0.arm.name) }
        // Demos are compared over their models alone, of which they need six.
        let isUntestable = sound.allSatisfy {
          $0.gain > 0 && $0.verdict.reason == .fewModels && $0.test?.patientVariance == nil
        }
        #expect(choice.reason == .default && isUntestable, "seed \(seed): \(sound.map(\.verdict))")
      }
      report.checkFirstScreen()
      guard choice.reason == .better else { continue }
      replacedCount += 1
      #expect(study.report(isTestedExternally: true).choice == choice, "seed \(seed)")
    }
    #expect(replacedCount > 0)
  }

  /// Returns the report of a study that plans to compare the accuracy on the original images, in which `arm0` is
  /// the best.
  private func report(skills: [Double], robustness: [Double?]) -> StudyReport {
    var study = PatientStudy(.init(skills: skills))
    study.study.comparisons = [PlannedComparison(metric: .testAccuracy, reference: "arm0", arm: "arm1")]
    for index in study.records.indices {
      let accuracy = robustness[index / 5]
      study.records[index].result?.test?.setRobustAccuracy(accuracy, obstacle: accuracy == nil ? .missedShortcut : nil)
      if let accuracy { study.records[index].result?.addRobustOutcomes(accuracy: accuracy) }
    }
    return study.report()
  }

  @Test func `score counts the balanced accuracy twice, and the worst case once`() throws {
    let report = report(skills: [20, 2], robustness: [0.1, 0.7])
    let won = try #require(report.experiment.challenges.first)
    let accuracy = try #require(won.arm.mean(of: Metric(.balancedAccuracy)))
    let score: Double = (2 * accuracy + 0.7) / 3
    #expect(abs(try #require(won.referenceMean) - 0.7) < 1e-9)
    #expect(abs(try #require(won.armMean) - score) < 1e-9)
    #expect(report.choice?.arm == "arm1" && report.verdicts == [.worse] && report.advisedArms.isEmpty)
  }

  @Test(arguments: [[0.8, 0.83], [0.1, nil]] as [[Double?]])
  func `arm that is hardly better, or was not tested where the default fails, is not chosen`(
    robustness: [Double?]
  ) {
    #expect(report(skills: [4, 4], robustness: robustness).choice?.reason == .default)
  }

  /// Returns a study whose second arm has the recommended mitigation.
  private func mitigated(_ shape: PatientStudy.Shape) -> PatientStudy {
    var study = PatientStudy(shape)
    study.study.experiments[0].arms[1].mitigations = [MitigationSettings(.recommendedForFrozenNetworks)]
    return study
  }

  @Test(arguments: [false, true]) func `mitigation is the default only if regions are marked`(hasMasks: Bool) {
    let report = mitigated(.init(skills: [2, 2], hasMasks: hasMasks)).report()
    #expect(report.verdicts[0] != .better && report.choice?.arm == (hasMasks ? "arm1" : "arm0"))
  }

  /// The lead in the swap test makes up for a part of the loss, so that the scores do not differ significantly.
  @Test(arguments: [false, true]) func `arm whose verdict is worse is not used`(hasMasks: Bool) {
    let report = mitigated(.init(skills: [4, 2.6], hasMasks: hasMasks, swaps: [[0.875, 0.875], [1, 1]])).report()
    #expect(report.verdicts == [.worse] && report.choice?.arm == "arm0")
    report.checkFirstScreen()
  }

  @Test func `arm that resists a shortcut is used, although its score is no better`() {
    let report = PatientStudy(.init(skills: [6, 2], hasMasks: false, swaps: [[1, 0.5], [0.8125, 0.8125]])).report()
    #expect(report.experiment.challenges.map(\.verdict.word) == ["undecided"])
    #expect(report.verdicts == [.better] && report.choice?.arm == "arm1" && report.advisedArms == ["arm1"])
  }

  @Test func `check of the masks that fails for one model leaves all without a robust accuracy`() {
    var study = mitigated(.init(skills: [6, 2]))
    for index in study.records.indices {
      study.records[index].result?.test?.setRobustAccuracy(index < 5 ? 0.5 : 0.98)
      if index == 1 { study.records[index].result?.test?.setRobustAccuracy(nil, obstacle: .missedShortcut) }
    }
    let report = study.report()
    #expect(!report.experiment.hasValues(.robustAccuracy))
    #expect(!ResultsTable(report.analysis.records).header.contains("robust_accuracy"))
    #expect(report.verdicts == [.undecided(.unreliableMasks)] && report.choice?.arm == "arm1")
    report.checkFirstScreen()
  }

  @Test func `arm that guesses is not chosen, although no shortcut misleads it`() {
    #expect(report(skills: [1.5, -0.1], robustness: [0, 0.5]).choice?.arm == "arm0")
    #expect(report(skills: [-0.1, 4], robustness: [0.5, 0]).choice?.arm == "arm1")
  }

  @Test func `order of two equal arms changes neither the choice nor the finding`() {
    var study = PatientStudy(.init(skills: [0.8, 3, 3]))
    for index in 10..<15 {
      study.records[index].result = study.records[index - 5].result
    }
    let before = study.report()
    study.study.experiments[0].arms.swapAt(1, 2)
    let after = study.report()
    #expect(before.choice?.reason == .better && before.choice == after.choice && before.finding == after.finding)
  }

  @Test func `one model per arm decides the choice, but not the verdict`() {
    let report = PatientStudy(.init(skills: [0.8, 3], trials: 1)).report()
    #expect(report.choice?.reason == .better && report.verdicts == [.undecided(.fewModels)])
    #expect(report.nextStep == .trainMoreModels(field: "trials_per_arm", count: 10))
  }

  @Test func `arm that has lost the hard folds is compared on the others`() {
    var study = PatientStudy(.init(skills: [4, 4], foldCount: 5, failed: [5, 6]))
    study.study.comparisons = [PlannedComparison(metric: .testAccuracy, reference: "arm0", arm: "arm1")]
    for index in study.records.indices {
      study.records[index].result?.test?.setRobustAccuracy(index % 5 < 2 ? 0 : 1)
    }
    let report = study.report()
    #expect(report.choice?.reason == .default)
    #expect(report.experiment.challenges[0].test != nil && abs(report.experiment.challenges[0].gain) < 0.03)
  }

  @Test(arguments: [
    (SelectionMetric.score, "arm1"), (.balancedAccuracy, "arm2"), (.worstGroupAccuracy, "arm3"), (.auroc, "arm4"),
    (.loss, "arm5"),
  ])
  func `metric of the study file chooses the model`(metric: SelectionMetric, chosen: String) {
    // The errors in 20 pairs of patients of the small group and in 80 of the large one.
    let errors = [(16, 36), (4, 2), (5, 0), (3, 12), (16, 36), (6, 2)]
    var study = PatientStudy(
      .init(skills: errors.map { _ in 1 }, trials: 1, patientCount: 200, hasMasks: false, isLinearProbe: true))
    study.study.experiments[0].evaluation.metric = metric
    study.addColumn("Marks", isGroup: true) { $0 < 40 ? 1 : 0 }
    let classes = (0..<200).map { $0 % 2 }
    for (arm, (few, many)) in errors.enumerated() {
      let predictions = classes.enumerated().map { (20 - few..<20 + many).contains($0 / 2) ? 1 - $1 : $1 }
      // Only “arm4” ranks all patients correctly, and only “arm5” is confident.
      let margin: Float = arm == 5 ? 2.5 : 0.2
      let logits = (arm == 4 ? classes : predictions).flatMap { index -> [Float] in [0, index == 1 ? margin : -margin] }
      study.records[arm].result?.test?.predictedClasses = predictions
      study.records[arm].result?.test?.logits = ClassLogits(logits, classCount: 2)
    }
    let report = study.report()
    #expect(report.choice?.arm == chosen && report.choice?.reason == .better && report.advisedArms == [chosen])
    report.checkFirstScreen()
  }
}
