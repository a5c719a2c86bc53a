import Conclusions
import Foundation
import Report
import Studies
import StudyTestKit
import Testing

@Suite struct SummaryTests {
  private func object(_ study: SyntheticStudy) throws -> [String: Any] {
    try #require(JSONSerialization.jsonObject(with: study.report().summaryJSON()) as? [String: Any])
  }

  @Test func `trial counts add up`() throws {
    var study = SyntheticStudy()
    study.records.removeLast(10)
    let summary = try object(study)
    #expect(summary["study"] as? String == "Paper, both experiments")
    #expect(summary["seed"] as? Int == 2023)
    let trials = try #require(summary["trials"] as? [String: Int])
    #expect(trials["planned"] == 110)
    #expect(trials["pending"] == 10)
    let outcomes = ["done", "diverged", "failed", "pending"].compactMap { trials[$0] }
    #expect(outcomes.reduce(0, +) == 110)
    #expect(try #require(trials["included"]) < #require(trials["done"]))
    let arms = try #require(summary["arms"] as? [[String: Any]])
    #expect(
      arms.map { "\($0["experiment"] ?? "") \($0["arm"] ?? "")" } == [
        "size cce", "size heatmap", "marker cce", "marker heatmap",
      ])
    let included = arms.compactMap { ($0["trials"] as? [String: Int])?["included"] }
    #expect(included.reduce(0, +) == trials["included"])
  }

  @Test func `comparisons have all keys`() throws {
    let comparisons = try #require(try object(SyntheticStudy())["comparisons"] as? [[String: Any]])
    #expect(
      comparisons.map { "\($0["experiment"] ?? "") \($0["metric"] ?? "")" }
        == ["size", "marker"].flatMap { experiment in
          [Metric.robustAccuracy, .testAccuracy, .hirescamInside].map { "\(experiment) \($0.name)" }
        })
    let keys: Set = [
      "experiment", "metric", "reference", "arm", "reference_mean", "arm_mean", "difference", "difference_lower",
      "difference_upper", "p", "p_holm", "role", "verdict",
    ]
    for comparison in comparisons {
      #expect(Set(comparison.keys) == keys.union(comparison["verdict"] as? String == "undecided" ? ["reason"] : []))
      #expect(comparison["reference"] as? String == "cce" && comparison["arm"] as? String == "heatmap")
    }
  }

  @Test func `subset of a study is described`() throws {
    var study = SyntheticStudy(trials: [3])
    #expect(try object(study)["subset"] == nil)
    var experiments = study.study.experiments
    experiments[0].trialsPerArm = 20
    study.study.subset = StudySubset(trialsPerArm: 3, imagesPerSplit: 2000, fullExperiments: experiments)
    #expect(
      try object(study)["subset"] as? [String: Int] == [
        "trials_per_arm": 3, "images_per_split": 2000, "full_study_trials": 40,
      ])
  }

  @Test func `all arms are compared with the first by default`() throws {
    let study = SyntheticStudy(trials: [4], armNames: ["x", "y", "z"])
    let comparisons = try #require(try object(study)["comparisons"] as? [[String: Any]])
    #expect(
      comparisons.map { "\($0["reference"] ?? "")\($0["arm"] ?? "")" }.sorted() == ["xy", "xy", "xy", "xz", "xz", "xz"])
  }

  @Test func `only planned comparisons are primary`() throws {
    var study = SyntheticStudy(trials: [4], armNames: ["x", "y", "z"])
    study.study.comparisons = [
      PlannedComparison(metric: .gradcamInside, reference: "z", arm: "y"),
      PlannedComparison(experiment: "elsewhere", metric: .gradcamInside, reference: "z", arm: "x"),
    ]
    let comparisons = study.report().comparisons.map(Difference.init)
    #expect(comparisons.map(\.arm) == ["x", "y"] && comparisons.map(\.role) == [.secondary, .primary])
    #expect(comparisons.allSatisfy { $0.reference == "z" && $0.metric == .gradcamInside })
  }

  @Test func `excluded models and undefined values are not compared`() throws {
    var study = SyntheticStudy(trials: [6])
    let included = study.records.indices.filter {
      study.records[$0].isIncluded && study.records[$0].trial.armName == "cce"
    }
    study.records[included[0]].result?.test?[total: Metric(.hirescam, .inside)] = nil
    study.records[included[1]].result?.epochs[4].setValidationAccuracy(0.5)
    let comparisons = study.report().comparisons
    #expect(
      comparisons[2].metric == .hirescamInside
        && comparisons[2].reference.values(of: .hirescamInside).count == included.count - 2)
    #expect(comparisons[1].reference.values(of: .testAccuracy).count == included.count - 1)
  }
}
