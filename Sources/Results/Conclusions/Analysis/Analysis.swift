import Documents
import Studies
import TrialResults

/// The study's records, grouped by experiment and arm, with all comparisons and conclusions.
package struct Analysis: Sendable {
  /// The trials with their results, sorted by trial number.
  package let records: [TrialRecord]

  package let counts: TrialCounts

  /// The experiments of the study file, in the file's order, except that the experiment which answers the study's main
  /// question comes first. This is the first experiment that compares arms, or else the first that has a model.
  package private(set) var tasks: [TaskAnalysis]

  /// `conclusions[i]` is the conclusion of `tasks[i]`.
  package private(set) var conclusions: [Conclusion] = []

  /// - Parameters:
  ///   - table: the outcomes of the records.
  ///   - titles: takes the arms of an experiment, and returns the title that each arm has in figures.
  ///   - missingTests: returns the tests that a finished experiment with models lacks.
  package init(
    study: Study, records: [TrialRecord], table: OutcomeTable, titles: ([Arm]) -> [String],
    missingTests: (ExperimentAnalysis) -> [MissingTest] = { _ in [] }
  ) {
    let sorted = study.markingComparedTrials(records.sortedByNumber())
    let names = study.experiments.flatMap(\.arms).map(\.name).uniqued()
    let styleIndices = Dictionary(uniqueKeysWithValues: zip(names, 0...))
    let leaderboards = study.leaderboards(of: sorted)
    let arms = leaderboards.map { leaderboard in
      let experiment = leaderboard.experiment
      return zip(experiment.arms, titles(experiment.arms)).map { arm, title in
        ArmAnalysis(
          arm, legend: ArmAnalysis.Legend(title: title, styleIndex: styleIndices[arm.name, default: 0]), in: experiment,
          records: sorted.filter { $0.trial.experiment.name == experiment.name && $0.trial.armName == arm.name },
          table: table, winner: leaderboard.winner(of: arm))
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
            isFinished: isFinished)
        })
    }
    replaceComparisons(by: comparisons.decided(margin: study.equivalenceMargin, isFinished: isFinished))
    for task in tasks.indices {
      for label in tasks[task].experiments.indices {
        tasks[task].experiments[label].chooseModel(in: study, isFinished: isFinished)
      }
    }
    let main =
      tasks.firstIndex { $0.verdicts.contains { $0.role != .secondary && $0.test != nil } }
      ?? tasks.firstIndex { $0.experiments.contains { $0.choice != nil } }
    if let main { tasks.insert(tasks.remove(at: main), at: 0) }
    conclusions = tasks.map { [counts] task in
      let missing = task.experiments.filter { isFinished && $0.choice != nil }.flatMap(missingTests)
      return Conclusion(of: task, counts: counts, missingTests: missing.uniqued())
    }
  }

  /// The analyses of all experiments, in the order of the `tasks`. A multi-label experiment has one analysis per label.
  package var experiments: [ExperimentAnalysis] { tasks.flatMap(\.experiments) }

  package var comparisons: [ArmComparison] {
    tasks.flatMap { $0.meanComparisons + $0.experiments.flatMap(\.comparisons) }
  }

  /// Returns the names of the arms, sorted by the sum of their labels' validation scores, the best arm first. The
  /// lower validation loss breaks a tie.
  /// - Parameter labels: one leaderboard per label of an experiment.
  private static func rankedArms(in labels: [Leaderboard]) -> [String] {
    let names = labels.flatMap(\.experiment.arms).map(\.name).uniqued()
    let best = labels.map(\.ranking).flatMap { ranking in
      ranking.configurations.uniqued(by: \.armName).filter { own in ranking.best { $0.armName == own.armName } != nil }
    }
    guard labels.count > 1 else { return (best.map(\.armName) + names.sorted()).uniqued() }
    func key(of name: String) -> (Double, Double, String) {
      let own = best.filter { $0.armName == name }
      return (-own.map(\.value).reduce(0, +), own.compactMap(\.loss).reduce(0, +), name)
    }
    return names.map(key).sorted(by: <).map(\.2)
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
