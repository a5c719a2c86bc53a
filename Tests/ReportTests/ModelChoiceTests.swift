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
    study.study.experiments[0].arms[1].settings.mitigations = [MitigationSettings(.recommendedForFrozenNetworks)]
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
    #expect(report.verdicts == [.undecided(.unreliableMasks)] && report.choice?.arm == "arm0")
    #expect(report.firstScreen.table.caption.contains("on unedited images, “arm1” is worse, with"))
    report.checkFirstScreen()
  }

  /// The truth is known from the skills: 1 gives an accuracy of 69 %, and 5 one of 99 %.
  @Test(arguments: 1...(isThorough ? 400 : 40))
  func `far worse arm is used only if it resists a shortcut or was named, and then with its cost`(seed: Int) {
    var random = SyntheticStudy.Noise(state: UInt64(seed) &* 0x9E37_79B9_7F4A_7C15)
    let (hasMasks, hasFolds, hasOneModel) = (random.uniform() < 0.7, random.uniform() < 0.5, random.uniform() < 0.3)
    let (resists, hasWrongMasks, isNamed) = (random.uniform() < 0.5, random.uniform() < 0.5, random.uniform() < 0.25)
    var study = mitigated(
      .init(
        skills: [5, 1], foldCount: hasFolds ? 5 : nil, trials: hasOneModel && !hasFolds ? 1 : 5, hasMasks: hasMasks,
        swaps: [[1, resists ? 0 : 0.6875], [0.6875, 0.6875]], seed: UInt64(seed)))
    if hasWrongMasks { study.records[0].result?.test?.setRobustAccuracy(nil, obstacle: .missedShortcut) }
    if isNamed { study.study.experiments[0].arms[1].settings.mitigations[0].ignored = Ignored(["framing"]) }
    let report = study.report()
    let isUsed = report.choice?.arm == "arm1"
    if isNamed || !resists || hasWrongMasks { #expect(isUsed == isNamed) }
    #expect(report.finding.contains("On unedited images, “arm1” is worse, with") == isUsed, "\(report.finding)")
    report.checkFirstScreen()
  }

  @Test(arguments: [true, false])
  func `edit that an arm was trained on gives no verdict, but the arm must not fail it`(passes: Bool) {
    var study = PatientStudy(.init(skills: [2, 2], hasMasks: false))
    study.study.experiments[0].arms[1].settings.mitigations = [MitigationSettings(.logitPairing)]
    study.study.experiments[0].arms[1].settings.mitigations[0].ignored = Ignored(["framing"])
    for (index, record) in study.records.enumerated() {
      let isRobust = (record.trial.armName == "arm1") == passes
      let areCorrect = (0..<60).map { isRobust || $0 % 4 < 2 }
      study.records[index].result?.test?.set(.framingAccuracy, areCorrect: areCorrect, of: Array(0..<60))
    }
    let report = study.report()
    #expect(report.choice?.arm == (passes ? "arm1" : "arm0"))
    #expect(report.differences[0].metric.quantity == .auroc && !report.verdicts.contains(.better))
  }

  @Test func `retired arm is not used, and the finding speaks of the one that is`() {
    var study = PatientStudy(.init(skills: [2, 2, 5], hasMasks: false))
    for arm in 1...2 { study.study.experiments[0].arms[arm].settings.mitigations[0].ignored = Ignored(["\(arm)"]) }
    for (retired, used) in [([], "arm2"), (["arm2"], "arm1"), (["arm1", "arm2"], "arm0")] {
      study.study.experiments[0].retiredArms = retired
      let report = study.report()
      #expect(report.choice?.arm == used && report.finding.contains("“\(used)”"), "\(report.finding)")
      #expect(retired.allSatisfy { !report.finding.contains($0) }, "\(report.finding)")
    }
  }

  @Test(arguments: [1, 5]) func `arm that loses on any external test set needs the user's word`(trials: Int) throws {
    var study = mitigated(.init(skills: [2, 2], externalSkills: [[2, 2]], trials: trials))
    #expect(study.report().objections.isEmpty)
    study.addExternalTest("clinic", [4, 0.5])
    study.addExternalTest("ward", [2, 2])
    let report = study.report()
    let objection = try #require(report.objections.first)
    #expect(report.choice?.arm == "arm1" && objection.arms == ["arm0", "arm1"])
    #expect(objection.text.contains(/on “clinic”, with [56]\d\.\d\s% against (99|100)\.\d\s%/), "\(objection.text)")
    #expect(report.firstScreen.table.caption.contains(objection.text))
    // The latest test set does not speak for the other arm.
    #expect(trials == 1 || report.nextStep == .predict(arm: "arm1"))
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
