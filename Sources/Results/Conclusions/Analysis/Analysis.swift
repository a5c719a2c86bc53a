import Documents
import Studies
import TrialResults

/// The study's records, grouped by experiment and arm, with all comparisons and conclusions.
package struct Analysis: Sendable {
  /// The trials with their results, sorted by trial number.
  package let records: [TrialRecord]

  package let counts: TrialCounts

  /// The experiments of the study file. The first one that compares arms comes first, and answers the study's question.
  package private(set) var tasks: [TaskAnalysis]

  /// The conclusion of each task, in the same order.
  package private(set) var conclusions: [Conclusion] = []

  /// - Parameters:
  ///   - plan: `nil` to regard all comparisons as planned.
  ///   - titles: returns the titles in figures for the arms of an experiment.
  package init(
    study: Study, plan: AnalysisPlan?, records: [TrialRecord], testSets: TestSets, titles: ([Arm]) -> [String]
  ) {
    let sorted = testSets.completing(records).sortedByNumber()
    let names = study.experiments.flatMap(\.arms).map(\.name).uniqued()
    let styleIndices = Dictionary(uniqueKeysWithValues: zip(names, 0...))
    let leaderboards = study.leaderboards(of: sorted)
    let arms = leaderboards.map { leaderboard in
      let experiment = leaderboard.experiment
      return zip(experiment.arms, titles(experiment.arms)).map { arm, title in
        ArmAnalysis(
          arm, legend: ArmAnalysis.Legend(title: title, styleIndex: styleIndices[arm.name, default: 0]), in: experiment,
          records: sorted.filter { $0.trial.experiment.name == experiment.name && $0.trial.arm.name == arm.name },
          testSets: testSets, winner: leaderboard.winner(of: arm))
      }
    }
    self.records = sorted
    counts = TrialCounts(sorted, planned: arms.joined().reduce(0) { $0 + $1.counts.planned })
    let isFinished = counts.pending == 0
    let planned = Dictionary(grouping: study.plannedComparisons, by: \.experiment)
    tasks = study.experiments.map(\.baseName).uniqued().map { name in
      let labels = zip(leaderboards, arms).filter { $0.0.experiment.baseName == name }
      let ranked = Self.rankedArms(in: labels.map(\.0))
      return TaskAnalysis(
        labels.map { leaderboard, arms in
          ExperimentAnalysis(
            leaderboard, arms: arms, ranked: ranked, study: study, planned: planned[leaderboard.experiment.name] ?? [],
            plan: plan,
            isFinished: isFinished)
        })
    }
    // Removing a comparison when its result is known must not make the others significant.
    let removedCount = plan?.removedComparisons(from: study).count ?? 0
    replaceComparisons(
      by: comparisons.decided(margin: study.equivalenceMargin, otherCount: removedCount, isFinished: isFinished))
    let main =
      tasks.firstIndex { $0.verdicts.contains { $0.role != .secondary && $0.test != nil } }
      ?? tasks.firstIndex { $0.experiments.contains { $0.choice != nil } }
    if let main { tasks.insert(tasks.remove(at: main), at: 0) }
    conclusions = tasks.map { [counts] in Conclusion(of: $0, counts: counts) }
  }

  /// The experiments and labels, in the order of the `tasks`.
  package var experiments: [ExperimentAnalysis] { tasks.flatMap(\.experiments) }

  package var comparisons: [ArmComparison] {
    tasks.flatMap { $0.meanComparisons + $0.experiments.flatMap(\.comparisons) }
  }

  /// Returns the names of the arms by their mean validation score over some labels, the best first.
  private static func rankedArms(in labels: [Leaderboard]) -> [String] {
    let best = labels.flatMap { $0.ranking.configurations.uniqued(by: \.arm.name) }
    func key(of name: String) -> (Double, Double, String) {
      let own = best.filter { $0.arm.name == name }
      return (-own.map(\.value).reduce(0, +), own.compactMap(\.loss).reduce(0, +), name)
    }
    return labels.flatMap(\.experiment.arms).map(\.name).uniqued().map(key).sorted(by: <).map(\.2)
  }

  /// - Parameter all: new values for `comparisons`, in the same order.
  private mutating func replaceComparisons(by all: [ArmComparison]) {
    var remaining = all[...]
    func replace(_ comparisons: inout [ArmComparison]) {
      comparisons = comparisons.map { _ in remaining.removeFirst() }
    }
    for task in tasks.indices {
      replace(&tasks[task].meanComparisons)
      for label in tasks[task].experiments.indices { replace(&tasks[task].experiments[label].comparisons) }
    }
  }
}
