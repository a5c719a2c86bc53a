import Statistics
import Studies

/// The study's records, grouped by experiment and arm, and all planned comparisons.
struct Analysis: Sendable {
  /// Sorted by trial number.
  let records: [TrialRecord]

  let counts: TrialCounts
  private(set) var experiments: [ExperimentAnalysis]
  let resampling: Resampling

  /// - Parameter plan: `nil` to regard all comparisons as planned.
  init(study: Study, plan: AnalysisPlan?, records: [TrialRecord], resamples: Int) {
    let sorted = records.sorted { $0.trial.number < $1.trial.number }
    let resampling = Resampling(count: resamples, seed: study.seed)
    let plannedComparisons = study.plannedComparisons
    self.records = sorted
    self.resampling = resampling
    var styles: [String: ArmStyle] = [:]
    experiments = study.experiments.map { experiment in
      let planned = plannedComparisons.filter { $0.experiment == experiment.name }
      let metrics = ExperimentAnalysis.reportedMetrics(experiment, planned)
      let arms = zip(experiment.arms, ArmLabel.labels(for: experiment.arms)).map { arm, label in
        // Arms with the same name have the same style in all experiments.
        let style = styles[arm.name] ?? ArmStyle(index: styles.count)
        styles[arm.name] = style
        return ArmAnalysis(
          arm, label: label, style: style, plannedTrials: experiment.trialsPerArm,
          records: sorted.filter { $0.trial.experiment.name == experiment.name && $0.trial.arm.name == arm.name },
          metrics: metrics, resampling: resampling)
      }
      return ExperimentAnalysis(experiment, arms: arms, metrics: metrics, planned: planned, plan: plan)
    }
    counts = TrialCounts(sorted, planned: study.experiments.reduce(0) { $0 + $1.trialsPerArm * $1.arms.count })
    correctForMultipleTesting(removedCount: plan?.removedComparisons(from: study).count ?? 0)
  }

  var comparisons: [ArmComparison] { experiments.flatMap(\.comparisons) }

  var familySize: Int { (comparisons.first { !$0.isExploratory } ?? comparisons.first)?.familySize ?? 0 }

  /// Applies Holm's correction, separately for the main tests and for those in `ArmComparison.worstRank`.
  ///
  /// The correction of planned comparisons ignores exploratory ones, so that exploring the results does not change
  /// their p-values. Exploratory comparisons are corrected for all comparisons.
  /// - Parameter removedCount: number of comparisons that were removed from the study when their results were known.
  ///   They count as tests with p = 1, since removing a comparison must not make the others significant.
  private mutating func correctForMultipleTesting(removedCount: Int) {
    let all = comparisons

    func corrected(_ p: (ArmComparison) -> Double?) -> [Double?] {
      let removed = [Double?](repeating: 1, count: removedCount)
      // `holm` only throws for values outside 0...1, which the tests don't return.
      let planned = try? holm(all.map { $0.isExploratory ? nil : p($0) } + removed)
      let exploratory = try? holm(all.map(p) + removed)
      return all.indices.map { (all[$0].isExploratory ? exploratory : planned)?[$0] ?? nil }
    }

    var adjustedP = corrected { $0.statistics?.p }[...]
    var adjustedWorstRankP = corrected { $0.worstRank?.mannWhitney.p }[...]
    let compared = all.filter { $0.statistics != nil }
    let plannedCount = compared.count { !$0.isExploratory }
    for experiment in experiments.indices {
      for index in experiments[experiment].comparisons.indices {
        let isExploratory = experiments[experiment].comparisons[index].isExploratory
        experiments[experiment].comparisons[index].familySize =
          (isExploratory ? compared.count : plannedCount) + removedCount
        experiments[experiment].comparisons[index].adjustedP = adjustedP.removeFirst()
        experiments[experiment].comparisons[index].adjustedWorstRankP = adjustedWorstRankP.removeFirst()
      }
    }
  }
}

struct ExperimentAnalysis: Sendable {
  let settings: Experiment
  let arms: [ArmAnalysis]
  fileprivate(set) var comparisons: [ArmComparison]

  /// Those with a value.
  let metrics: [Metric]

  fileprivate init(
    _ experiment: Experiment, arms: [ArmAnalysis], metrics: [Metric], planned: [PlannedComparison], plan: AnalysisPlan?
  ) {
    settings = experiment
    self.arms = arms
    self.metrics = metrics.filter { metric in arms.contains { !$0.values(of: metric).isEmpty } }
    var seen: Set<[String]> = []
    comparisons = planned.compactMap { planned in
      guard let arm = arms.first(where: { $0.name == planned.arm }),
        let reference = arms.first(where: { $0.name == planned.reference })
      else { return nil }
      return ArmComparison(
        experiment: experiment, metric: planned.metric, arm: arm, reference: reference,
        // The first metric planned for a pair of arms is the primary one.
        isPrimary: seen.insert([planned.arm, planned.reference]).inserted,
        isExploratory: plan?.lateAddition(of: planned) != nil)
    }
  }

  var name: String { settings.name }

  var source: ImageSource { settings.source }

  /// The reference in the arm's first planned comparison, or the experiment's first arm; `nil` for that arm.
  func reference(for arm: ArmAnalysis) -> ArmAnalysis? {
    if let planned = comparisons.first(where: { $0.arm.name == arm.name }) { return planned.reference }
    return arms.first?.name == arm.name ? nil : arms.first
  }

  /// Planned metrics, those of predictions and, of heatmaps, the fractions inside the mask and on the marker.
  fileprivate static func reportedMetrics(_ experiment: Experiment, _ planned: [PlannedComparison]) -> [Metric] {
    Metric.all.filter { metric in
      let isReportedByDefault =
        switch metric.quantity {
        case .inside: true
        case .onMarker: metric.method == .hirescam || metric.method == .gradcam
        case .worstClassAccuracy, .worstGroupAccuracy: false
        default: !metric.quantity.needsMap
        }
      return experiment.evaluates(metric) && (isReportedByDefault || planned.contains { $0.metric == metric })
    }
  }
}
