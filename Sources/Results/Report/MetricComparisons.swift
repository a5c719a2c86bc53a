import Conclusions
import Documents
import Studies

/// The comparisons of a study's arms by some metrics, for `heatsweep compare`. Encodes as a list like `comparisons` in
/// `summary.json`.
package struct MetricComparisons: Encodable {
  package let results: [ArmComparison]

  /// The trials, arms and experiments that are missing from the comparisons, one line each.
  package let warnings: [String]

  /// Takes the comparisons that the report has. Each other arm is compared with its experiment's reference in the same
  /// way, and corrected like the unplanned rows of a verdict, so that asking for it changes no figure of the report.
  package init(_ report: StudyReport, by metrics: [Metric]) {
    let experiments = report.analysis.experiments
    var all = metrics.flatMap { metric in experiments.flatMap { $0.allComparisons(by: metric) } }
    let added = all.indices.filter { all[$0].adjustedP == nil && all[$0].test != nil }
    for index in added {
      all[index].applyBonferroniCorrection(comparisonCount: report.analysis.totalComparisonCount + added.count)
    }
    results = all.filter { $0.test != nil }
    let singleArms = experiments.filter { $0.arms.count == 1 }.map {
      "Experiment \($0.name) is not compared: it has only one arm."
    }
    let skipped = all.compactMap { comparison -> String? in
      guard let reason = comparison.skipReason else { return nil }
      let pair = "\(comparison.arm.name) is not compared with \(comparison.reference.name)"
      return "Experiment \(comparison.experiment.name): \(pair). \(reason)"
    }
    let optimistic = results.filter(\.isOptimistic).map(\.experiment.name).uniqued().map {
      "Experiment \($0): the intervals and p-values do not hold, since a search has chosen its winner on these images."
    }
    let pending = [report.pendingNote].compactMap(\.self)
    warnings = [pending, report.warnings, singleArms, skipped, optimistic].flatMap(\.self)
  }

  package func encode(to encoder: any Encoder) throws {
    try results.map { ComparisonSummary(comparison: $0) }.encode(to: encoder)
  }
}

extension ExperimentAnalysis {
  /// Returns the report's comparisons by a metric, and then, without a correction, those of the arms that it omits.
  fileprivate func allComparisons(by metric: Metric) -> [ArmComparison] {
    let reported = (comparisons + unplannedComparisons).filter { $0.metric == metric }
    let tests = metric.scope.contains(.external) ? mainReference.testSets.externalTests(of: name) : []
    let others = (tests.isEmpty ? [arms] : tests.map(arms(on:))).flatMap { arms in
      let reference = arms[named: mainReference.name] ?? mainReference
      let names = Set(reported.filter { $0.testSet == reference.testSet }.map(\.arm.name) + [reference.name])
      return arms.filter { !names.contains($0.name) }.map { arm in
        ArmComparison(
          experiment: settings, metric: metric, arm: arm,
          reference: arms[named: verdictReference(for: arm).name] ?? reference, role: .unplanned)
      }
    }
    return reported + others
  }
}
