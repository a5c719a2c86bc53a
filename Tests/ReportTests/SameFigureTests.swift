import Conclusions
import Foundation
import Report
import Statistics
import Studies
import StudyTestKit
import Testing
import TrialResults

/// An arm has one value of a metric, and two arms have one difference, wherever they are shown.
@Suite struct SameFigureTests {
  private struct SummaryFile: Decodable {
    struct Arm: Decodable {
      let means: [String: [String: Double]]
    }

    let arms: [Arm]
  }

  /// A study of a demo dataset in which the arm “mitigated” has a mean robust accuracy of 21 %, and a median of 6 %.
  private static func skewedStudy() -> SyntheticStudy {
    let models = ShortcutFindingTests.Models(robust: 0)
    var study = ShortcutFindingTests.study(
      .synthetic(.tag, shortcutStrength: nil), [("plain", models), ("mitigated", models)], trials: 20)
    study.study.comparisons = [PlannedComparison(metric: .robustAccuracy, reference: "plain", arm: "mitigated")]
    for index in study.records.indices {
      let trial = study.records[index].trial
      let accuracy: Double = trial.replicate < 15 ? 0.06 : 0.66
      study.records[index].result?.test?.setRobustAccuracy(trial.armName == "mitigated" ? accuracy : 0)
    }
    return study
  }

  private func summary(_ report: StudyReport) throws -> SummaryFile {
    try JSONDecoder().decode(SummaryFile.self, from: report.summaryJSON())
  }

  @Test func `skewed values have their mean in finding, tables and figures`() throws {
    let report = Self.skewedStudy().report()
    #expect(report.firstScreen.table.rows[2][1] == "21.0\u{A0}%" && report.finding.contains("21.0\u{A0}%"))
    let page = try report.pageText()
    #expect(page.contains("20 models, mean 21.0 %"))
    // Only single models and quartiles have the value of the median.
    #expect(page.replacing("[6.0 %", with: "").replacing(/-\d+: 6\.0 %/, with: "").contains(/[^\d]6\.0 %/) == false)
    let mean = try #require(try summary(report).arms[1].means["robust_accuracy"]?["mean"])
    #expect(abs(mean - 0.21) < 1e-12)
  }

  @Test func `model without a partner counts in its arm's value everywhere`() throws {
    let control: [Double] = [0.9] + (1..<10).map { 0.2 + 0.001 * Double($0) }
    let guided: [FindingsTests.Model?] = [nil] + (1..<10).map { _ in FindingsTests.Model(fraction: 0.95) }
    let report = FindingsTests.study(control.map { FindingsTests.Model(fraction: $0) }, guided).report()
    // The mean of the models that have a partner is 20.5 %.
    let file = try summary(report)
    let mean = try #require(report.differences[0].referenceMean)
    #expect(abs(mean - 0.2745) < 1e-12)
    #expect(file.arms[0].means["hirescam_inside"]?["mean"] == mean)
    #expect(report.firstScreen.table.caption.contains("that both arms have"))
  }

  @Test func `repeated fold counts once in every mean`() throws {
    let study = PatientStudy(.init(foldCount: 3, trials: 4, patientCount: 60))
    let values = study.records.filter { $0.trial.armName == "arm0" }.compactMap {
      OutcomeTable([$0]).value(of: Metric(.auroc), for: $0)
    }
    try #require(values.count == 4)
    let firstFold: Double = (values[0] + values[3]) / 2
    let expected: Double = (firstFold + values[1] + values[2]) / 3
    let report = study.report()
    let file = try summary(report)
    let comparison = report.task.verdicts[0]
    let mean = try #require(comparison.referenceMean)
    #expect(abs(mean - expected) < 1e-12 && file.arms[0].means["auroc"]?["mean"] == mean)
    #expect(abs(try #require(comparison.armMean) - mean - comparison.gain) < 1e-12)
  }

  @Test func `comparisons by a metric are those of the report, with its correction`() throws {
    let reports = [SyntheticStudy(trials: [12, 12]).report(), PatientStudy(.init(foldCount: 5)).report()]
    for (report, metric) in zip(reports, [Metric.hirescamInside, Metric(.auroc)]) {
      let planned = report.comparisons.filter { $0.metric == metric }.map(Difference.init)
      let compared = MetricComparisons(report, by: [metric]).results
      #expect(!planned.isEmpty && compared == planned)
    }
  }

  @Test func `unplanned metric gets the report's test, corrected for all comparisons`() throws {
    var study = SyntheticStudy(trials: [12])
    let result = try #require(MetricComparisons(study.report(), by: [.gradcamInside]).results.first)
    let p = try #require(result.p)
    // The study has three default comparisons.
    #expect(result.role == .exploratory && result.pHolm == min(4 * p, 1))
    study.study.comparisons = [PlannedComparison(metric: .gradcamInside, reference: "cce", arm: "heatmap")]
    let planned = study.report().differences[0]
    #expect(planned.p == p && planned.difference == result.difference)
  }

  @Test func `experiment without the metric is named`() {
    let comparisons = MetricComparisons(SyntheticStudy(trials: [4, 4]).report(), by: [Metric(.accuracyMarkerSwapped)])
    #expect(comparisons.results.map(\.experiment) == ["marker"])
    #expect(comparisons.warnings.contains { $0.hasPrefix("Experiment size,") })
    let single = MetricComparisons(SyntheticStudy(trials: [2], armNames: ["cce"]).report(), by: [.testAccuracy])
    #expect(single.warnings == ["Experiment size is not compared: it has only one arm."])
  }
}
