import Conclusions
import Foundation
import Report
import Studies
import TestKit
import Testing
import TrialResults

/// The default arm is used unless another one has a significantly higher score.
@Suite struct ModelChoiceTests {
  @Test(arguments: BrokenArmStudy.Defect.allCases)
  func `broken model is never chosen, whatever the plan and the external tests`(defect: BrokenArmStudy.Defect) throws {
    var replacedCount = 0
    // With seed 21, the better arm is significantly less accurate on the original images.
    let seeds: [UInt64] = isThorough ? Array(1...150) : Array(1...11) + [21]
    for seed in seeds {
      let study = BrokenArmStudy(seed: seed, defect: defect)
      let report = study.report(isTestedExternally: false)
      let choice = try #require(report.conclusions[0].choice)
      #expect(!study.brokenArms.contains(choice.arm), "seed \(seed): \(report.title)")
      let reason = choice.reason == .better ? "It beats “" : "It is the reference, and no arm"
      #expect(report.summary().contains { $0.hasPrefix(reason) }, "seed \(seed)")
      guard choice.reason == .better else { continue }
      replacedCount += 1
      #expect(
        report.title.contains("\(choice.isOptimistic ? "of" : "Use") “\(choice.arm)”")
          || report.conclusions[0].metric == .hirescamInside, "seed \(seed): \(report.title)")
      #expect(study.report(isTestedExternally: true).conclusions[0].choice == choice, "seed \(seed)")
    }
    #expect(replacedCount > 0)
  }

  /// Returns the conclusion of a study that plans to compare the accuracy on the original images, in which `arm0` is
  /// the best.
  private func conclusion(skills: [Double], robustness: [Robustness.MisledAccuracy]) -> Conclusion {
    var study = PatientStudy(.init(skills: skills))
    study.study.comparisons = [PlannedComparison(metric: .testAccuracy, reference: "arm0", arm: "arm1")]
    for index in study.records.indices {
      study.records[index].result?.robustness = Robustness(robustness[index / 5])
    }
    return study.report().conclusions[0]
  }

  @Test func `score is the mean of the two accuracies`() throws {
    let choice = conclusion(skills: [20, 1.1], robustness: [.measured(0.1), .measured(0.7)]).choice
    let won = try #require(choice?.wonComparison)
    #expect(choice?.arm == "arm1" && abs(won.defaultArm.score - 0.55) < 1e-9 && won.originalGain < -0.2)
    #expect(abs(won.challenger.score - (won.challenger.balancedAccuracy + 0.7) / 2) < 1e-9)
  }

  @Test(arguments: [
    [Robustness.MisledAccuracy.measured(0.8), .measured(0.83)], [.measured(0.1), .unreliable(.missedShortcut)],
  ])
  func `arm that is hardly better, or was not tested where the default fails, is not chosen`(
    robustness: [Robustness.MisledAccuracy]
  ) {
    #expect(conclusion(skills: [4, 4], robustness: robustness).choice?.reason == .reference)
  }

  @Test func `arm that guesses is not chosen, although no shortcut misleads it`() {
    #expect(conclusion(skills: [1.5, -0.1], robustness: [.measured(0), .measured(0.5)]).choice?.arm == "arm0")
    #expect(conclusion(skills: [-0.1, 1.5], robustness: [.measured(0.5), .measured(0)]).choice?.arm == "arm1")
  }

  @Test func `one model per arm chooses a model, but decides nothing about the methods`() {
    let conclusion = PatientStudy(.init(skills: [0.8, 3], trials: 1)).report().conclusions[0]
    #expect(conclusion.choice?.arm == "arm1" && conclusion.differences[0].outcome != .better)
  }

  @Test func `arm that has lost the hard folds is compared on the others`() {
    var study = PatientStudy(.init(skills: [4, 4], foldCount: 5, failed: [5, 6]))
    study.study.comparisons = [PlannedComparison(metric: .testAccuracy, reference: "arm0", arm: "arm1")]
    for index in study.records.indices {
      study.records[index].result?.robustness = Robustness(.measured(index % 5 < 2 ? 0 : 1))
    }
    #expect(study.report().conclusions[0].choice?.reason == .reference)
  }
}
