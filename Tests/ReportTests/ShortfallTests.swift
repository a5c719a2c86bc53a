import Conclusions
import Foundation
import Report
import Studies
import TestKit
import Testing
import TrialResults

/// A model that fails where that of another arm does not is never recommended.
@Suite struct ShortfallTests {
  @Test(arguments: BrokenArmStudy.Defect.allCases)
  func `broken model is never chosen, whatever the plan and the external tests`(defect: BrokenArmStudy.Defect) throws {
    var replacedCount = 0
    for seed in UInt64(1)...(isThorough ? 150 : 12) {
      let study = BrokenArmStudy(seed: seed, defect: defect)
      let report = study.report(isTestedExternally: false)
      let choice = try #require(report.conclusions[0].choice)
      #expect(!study.brokenArms.contains(choice.arm), "seed \(seed): \(report.title)")
      guard let shortfall = choice.shortfall else { continue }
      replacedCount += 1
      #expect(study.brokenArms.contains(shortfall.arm), "seed \(seed)")
      let advice = "Use “\(choice.arm)”, since “\(shortfall.arm)” fails (exploratory)"
      #expect(report.title.contains(advice) || report.conclusions[0].metric == .hirescamInside, "seed \(seed)")
      #expect(report.summary().contains { $0.hasPrefix("caveat: The choice of the model is exploratory") })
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

  @Test func `if every arm fails somewhere, the one that fails far less is chosen, and its failure is named`() {
    let conclusion = conclusion(skills: [6, 1.1], robustness: [.measured(0), .measured(0.7)])
    #expect(conclusion.choice?.arm == "arm1")
    let remaining = conclusion.caveats.compactMap { if case .shortfall(let own) = $0 { own } else { nil } }
    #expect(remaining.map(\.arm) == ["arm1"] && remaining.map(\.metric) == [Metric(.balancedAccuracy)])
  }

  @Test(arguments: [
    [Robustness.MisledAccuracy.measured(0.8), .measured(0.95)], [.measured(0), .measured(0.5)],
    [.measured(0.5), .atMost(1, because: .missedShortcut)],
  ])
  func `arm that is only a little better, at chance or overestimated changes no choice`(
    robustness: [Robustness.MisledAccuracy]
  ) {
    #expect(conclusion(skills: [4, 4], robustness: robustness).choice?.reason == .reference)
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
