import Conclusions
import Foundation
import Report
import Studies
import StudyTestKit
import Testing

/// Comparisons that were added or removed when their results were known.
@Suite struct PlanChangesTests {
  private let metrics = [Metric.hirescamInside, .gradcamInside, .testAccuracy]

  /// A study that compares its arms by some of `metrics`.
  private func study(_ metrics: [Metric]) -> SyntheticStudy {
    var study = SyntheticStudy(trials: [8])
    study.study.comparisons = metrics.map { PlannedComparison(metric: $0, reference: "cce", arm: "heatmap") }
    return study
  }

  /// The report of a study that was planned with other comparisons.
  /// - Parameter planned: `nil` if nothing was changed.
  private func report(_ metrics: [Metric], planned: [Metric]? = nil) -> StudyReport {
    let study = study(metrics)
    let plan = planned.map { planned in
      var plan = AnalysisPlan(self.study(planned).study)
      plan.update(to: study.study, newName: { $1 }, hasResults: { _, _ in true }, time: 1_767_225_600)
      return plan
    }
    return StudyReport(
      study: study.study, studyText: "", analysisPlan: plan, records: study.records, images: [], examples: [],
      versions: SyntheticStudy.versions)
  }

  private func adjustedValues(_ report: StudyReport) -> [Double?] { report.comparisons.map(\.adjustedP) }

  @Test func `exploratory comparisons do not weaken planned ones, and are corrected for all`() throws {
    let edited = report(metrics, planned: Array(metrics.prefix(1)))
    #expect(edited.comparisons.map(\.role) == [.primary, .exploratory, .exploratory])
    let values = adjustedValues(edited)
    #expect(values.prefix(1) == adjustedValues(report(Array(metrics.prefix(1)))).prefix(1))
    #expect(values.dropFirst() == adjustedValues(report(metrics)).dropFirst())
    let html = try edited.html()
    #expect(html.contains("2 comparisons added when the results were known: gradcam_inside of heatmap vs. cce"))
    #expect(html.contains("on 2026-01-01"))
    #expect(!edited.warningKinds.contains(.optimistic))
  }

  @Test func `removed comparison still counts in the correction`() throws {
    let edited = report(Array(metrics.prefix(1)), planned: metrics)
    let comparison = try #require(edited.comparisons.first)
    let p = try #require(comparison.test?.p)
    let adjusted = try #require(comparison.adjustedP)
    #expect(abs(adjusted - min(3 * p, 1)) <= 1e-12 * adjusted)
    #expect(try edited.html().contains("2 comparisons removed when the results were known: gradcam_inside of heatmap"))
  }

  @Test func `main finding about an exploratory comparison has a warning`() {
    let edited = report([.gradcamInside], planned: [.testAccuracy])
    #expect(edited.warningKinds.contains(.optimistic))
  }

  @Test func `unchanged plan is not mentioned`() throws {
    let edited = report(metrics, planned: metrics)
    #expect(adjustedValues(edited) == adjustedValues(report(metrics)))
    #expect(try !edited.html().contains("when the results were known"))
  }
}
