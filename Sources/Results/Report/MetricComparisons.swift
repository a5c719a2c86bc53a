import Conclusions
import Documents
import Studies

/// The comparisons of a study's arms by some metrics, for `heatsweep compare`. Encodes as a list like `comparisons` in
/// `summary.json`.
package struct MetricComparisons: Encodable {
  package let results: [Difference]

  /// The trials, arms and experiments that are missing from the comparisons, and doubts about these, one line each.
  package let warnings: [String]

  /// Takes the comparisons that the report has. Each other arm is compared with its reference in the same way, and
  /// corrected for all of the report's comparisons, so that asking for it changes no figure of the report.
  package init(_ report: StudyReport, by metrics: [Metric]) {
    let experiments = report.analysis.experiments
    let added = metrics.flatMap { metric in experiments.flatMap { $0.missingComparisons(by: metric) } }.decided(
      margin: report.study.equivalenceMargin, otherCount: report.comparisons.count { $0.test != nil },
      isFinished: report.analysis.counts.pending == 0)
    let all = metrics.flatMap { metric in (report.comparisons + added).filter { $0.metric == metric } }
    results = all.filter { $0.test != nil }.map(Difference.init)
    let singleArms = experiments.filter { $0.arms.count == 1 }.map {
      "Experiment \($0.name) is not compared: it has only one arm."
    }
    let doubts = all.filter { $0.test == nil || $0.verdict.reason == .optimistic }.map {
      "Experiment \($0.experiment), \($0.arm.name) against \($0.reference.name): \($0.doubt ?? "no models yet")."
    }
    warnings = [report.pendingNote].compactMap(\.self) + report.missingTrials + singleArms + doubts.uniqued()
  }

  package func encode(to encoder: any Encoder) throws { try results.encode(to: encoder) }
}

extension ExperimentAnalysis {
  /// Returns the comparisons of the arms that the report does not compare by a metric.
  fileprivate func missingComparisons(by metric: Metric) -> [ArmComparison] {
    let sets = metric.scope.contains(.external) && testSets.count > 1 ? testSets.dropFirst() : testSets.prefix(1)
    return sets.flatMap { pairs(among: $0.arms) }
      .filter { arm, _ in
        !comparisons.contains { $0.metric == metric && $0.arm.name == arm.name && $0.testSet == arm.testSet }
      }
      .map { ArmComparison([$0], by: metric, experiment: name, role: .secondary) }
  }
}
