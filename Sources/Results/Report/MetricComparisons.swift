import Conclusions
import Documents
import Studies

/// The comparisons of a study's arms by some metrics, for `heatsweep compare`. Encodes as a list like `comparisons` in
/// `summary.json`.
package struct MetricComparisons: Encodable {
  package let results: [Difference]

  /// One line for each group of trials, arm or experiment that is missing from the comparisons, and for each comparison
  /// that is unreliable or exploratory.
  package let warnings: [String]

  /// Collects the report's comparisons by `metrics`, and adds a comparison with its reference for each arm that the
  /// report does not compare. The added p-values are also corrected for all of the report's comparisons, while the
  /// report's own figures stay unchanged.
  package init(_ report: StudyReport, by metrics: [Metric]) {
    let experiments = report.analysis.experiments
    let added = metrics.flatMap { metric in experiments.flatMap { Self.missing(in: $0, by: metric) } }.decided(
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
    let unplanned = results.filter { $0.role == .exploratory }.map {
      "The comparison by \($0.metric.name) is exploratory, since it was not planned. Confirm it in a new study."
    }
    let blind = all.filter(\.isBetterByConstruction).map {
      "\($0.arm.name) is better in \($0.metric.name) by construction, since it cannot see the border."
    }
    warnings =
      [report.remarks.pendingNote].compactMap(\.self) + report.missingTrials + singleArms
      + (doubts + blind + unplanned).uniqued()
  }

  package func encode(to encoder: any Encoder) throws { try results.encode(to: encoder) }

  /// Returns a comparison by `metric` for each arm that the report does not already compare by that metric.
  private static func missing(in experiment: ExperimentAnalysis, by metric: Metric) -> [ArmComparison] {
    let all = experiment.testSets
    let sets = metric.scope.contains(.external) && all.count > 1 ? all.dropFirst() : all.prefix(1)
    return sets.flatMap { experiment.pairs(among: $0.arms) }
      .filter { arm, _ in
        !experiment.comparisons.contains { $0.metric == metric && $0.arm.name == arm.name && $0.testSet == arm.testSet }
      }
      .map { ArmComparison([$0], by: metric, experiment: experiment.name, role: .exploratory) }
  }
}
