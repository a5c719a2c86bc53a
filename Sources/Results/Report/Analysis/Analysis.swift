import Statistics
import Studies

/// The study's records, grouped by experiment and arm, and all planned comparisons.
struct Analysis: Sendable {
  /// The trials with their results, sorted by trial number.
  let records: [TrialRecord]

  let counts: TrialCounts
  private(set) var experiments: [ExperimentAnalysis]

  /// The number of comparisons that the unplanned ones are corrected for: all that have a test, and the removed ones.
  private(set) var totalComparisonCount = 0

  /// The verdicts, one per experiment, the one that answers the study's question first.
  private(set) var verdicts: [Verdict] = []

  /// - Parameter plan: `nil` to regard all comparisons as planned.
  init(study: Study, plan: AnalysisPlan?, records: [TrialRecord], testSets: TestSets) {
    let sorted = testSets.completing(records).sortedByNumber()
    let plannedComparisons = study.plannedComparisons
    self.records = sorted
    var styles: [String: ArmStyle] = [:]
    experiments = study.experiments.map { experiment in
      let planned = plannedComparisons.filter { $0.experiment == experiment.name }
      let metrics = ExperimentAnalysis.reportedMetrics(experiment, planned)
      let labels = ArmLabel.labels(for: experiment.arms)
      // Arms with the same name have the same style in all experiments.
      let armStyles = experiment.arms.map { arm in
        let style = styles[arm.name] ?? ArmStyle(index: styles.count)
        styles[arm.name] = style
        return style
      }
      let arms = experiment.arms.enumerated().map { index, arm in
        ArmAnalysis(
          arm, label: labels[index], style: armStyles[index], in: experiment,
          records: sorted.filter { $0.trial.experiment.name == experiment.name && $0.trial.arm.name == arm.name },
          metrics: metrics, testSets: testSets)
      }
      return ExperimentAnalysis(
        experiment, arms: arms, metrics: metrics, planned: planned, areDefaults: study.comparisons.isEmpty, plan: plan)
    }
    counts = TrialCounts(sorted, planned: study.experiments.reduce(0) { $0 + $1.trialsPerArm * $1.arms.count })
    correctForMultipleTesting(removedCount: plan?.removedComparisons(from: study).count ?? 0)
    let advisedArms =
      testSets.external.isEmpty
      ? nil : StudyReport.advisedArms(of: study, plan, records: records, datasets: testSets.datasets)
    var all = experiments.map { experiment in
      Verdict(
        experiment, margin: study.equivalenceMargin, isFinished: counts.pending == 0,
        advisedArm: advisedArms?[experiment.name])
    }
    let highestRelevance = all.map(\.experiment.relevance).max()
    if let mainIndex = all.firstIndex(where: { $0.experiment.relevance == highestRelevance }) {
      let main = all.remove(at: mainIndex)
      all.insert(main, at: 0)
    }
    verdicts = all
  }

  var comparisons: [ArmComparison] { experiments.flatMap(\.comparisons) }

  /// The number of comparisons that the planned ones are corrected for; `nil` without comparisons.
  var familySize: Int? { (comparisons.first { $0.role == .planned } ?? comparisons.first)?.familySize }

  /// Applies Holm's correction, separately for the main tests and for those in `ArmComparison.worstRank`.
  ///
  /// The correction of planned comparisons ignores all others, so that exploring the results does not change their
  /// p-values. The others are corrected for all comparisons.
  /// - Parameter removedCount: number of comparisons that were removed from the study when their results were known.
  ///   They count as tests with p = 1, since removing a comparison must not make the others significant.
  private mutating func correctForMultipleTesting(removedCount: Int) {
    let all = comparisons

    func corrected(_ p: (ArmComparison) -> Double?) -> [Double?] {
      let removed = [Double?](repeating: 1, count: removedCount)
      // `holm` only throws for values outside 0...1, which the tests don't return.
      let planned = try? holm(all.map { $0.role == .planned ? p($0) : nil } + removed)
      let others = try? holm(all.map(p) + removed)
      return all.indices.map { index -> Double? in
        let family = all[index].role == .planned ? planned : others
        return family?[index] ?? nil
      }
    }

    var adjustedP = corrected { $0.effect?.p }[...]
    var adjustedWorstRankP = corrected { $0.worstRank?.mannWhitney.p }[...]
    let compared = all.filter { $0.test != nil }
    let plannedCount = compared.count { $0.role == .planned }
    let unplannedCount = experiments.flatMap(\.unplannedComparisons).count { $0.test != nil }
    let count = compared.count + unplannedCount + removedCount
    totalComparisonCount = count
    for experiment in experiments.indices {
      for index in experiments[experiment].comparisons.indices {
        let isPlanned = experiments[experiment].comparisons[index].role == .planned
        experiments[experiment].comparisons[index].correction = ArmComparison.Correction(
          comparisonCount: (isPlanned ? plannedCount : compared.count) + removedCount, p: adjustedP.removeFirst(),
          worstRankP: adjustedWorstRankP.removeFirst())
      }
      // Unplanned comparisons get Bonferroni's correction, since they must not change the order of the others.
      for index in experiments[experiment].unplannedComparisons.indices {
        experiments[experiment].unplannedComparisons[index].applyBonferroniCorrection(comparisonCount: count)
      }
    }
  }
}
