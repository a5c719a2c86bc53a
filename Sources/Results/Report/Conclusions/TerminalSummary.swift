import Documents
import Studies

extension StudyReport {
  /// Findings, caveats and medians per arm, as lines for a terminal.
  public var summary: [String] {
    if isInterim { return [finding] }
    // The report has the findings of all experiments.
    let others = otherFindings.prefix(3).map { "\($0.experiment): \($0.text)" }
    let lines =
      [finding] + caveats.map { "warning: \($0)" } + others + bestConfigurations
      + [replicationSummary].compactMap(\.self)
    return lines.map(\.withPlainSpaces) + [""] + medianTables
  }

  /// Approximate maximum number of rows of all tables together. The report lists all arms.
  private static let maxRows = 12

  /// Medians of each experiment's most important metrics, with a row per arm.
  private var medianTables: [String] {
    // The first row of each table is its header.
    var tables: [[[String]]] = []
    var omitted: Int = 0
    for experiment in analysis.experiments {
      let metrics = summaryMetrics(experiment).filter { metric in
        experiment.arms.contains { $0.median(of: metric) != nil }
      }
      let all = experiment.arms.filter { arm in metrics.contains { arm.median(of: $0) != nil } }
      guard !all.isEmpty else { continue }
      let arms = shown(all, experiment)
      let columns = ["median per arm"] + metrics.map { $0.title(in: experiment.source) } + ["models"]
      let rows = arms.map { arm in
        [analysis.experiments.count > 1 ? "\(experiment.name), \(arm.name)" : arm.name]
          + metrics.map { metric in
            arm.median(of: metric).map { metric.quantity.unit.text($0.value).withPlainSpaces } ?? ""
          } + ["\(arm.included.count)"]
      }
      // Consecutive experiments with the same metrics share a table.
      if tables.last?.first != columns { tables.append([columns]) }
      tables[tables.count - 1] += rows
      omitted += all.count - arms.count
    }
    let lines = Array(tables.map { TextTable($0).lines }.joined(separator: [""]))
    return lines + (omitted > 0 ? ["... and \(omitted.counted("more arm")) in the report"] : [])
  }

  /// The arms that the finding mentions first if the study has more than `maxRows`.
  private func shown(_ arms: [ArmAnalysis], _ experiment: ExperimentAnalysis) -> [ArmAnalysis] {
    let experiments = analysis.experiments
    guard experiments.reduce(0, { $0 + $1.arms.count }) > Self.maxRows else { return arms }
    let mentioned = headline(experiment).map { [$0.lead.reference.name] + $0.comparisons.map(\.arm.name) } ?? []
    let ranked = mentioned.uniqued().compactMap { name in arms.first { $0.name == name } }
    return Array((ranked.isEmpty ? arms : ranked).prefix(max(2, Self.maxRows / experiments.count)))
  }

  private func summaryMetrics(_ experiment: ExperimentAnalysis) -> [Metric] {
    let headlineMetric = headline(experiment)?.metric
    // Accuracy with a swapped marker and robust accuracy answer the same question.
    let robustness: Metric? = headlineMetric?.quantity.hasMisleadingShortcut == true ? nil : .robustAccuracy
    return [headlineMetric, robustness, experiment.source.accuracyMetric].compactMap(\.self).uniqued()
  }
}

extension String {
  fileprivate var withPlainSpaces: String { replacing("\u{A0}", with: " ") }
}
