import Documents
import Statistics
import Studies
import TrialResults

/// The study's records, grouped by experiment and arm, and all planned comparisons.
package struct Analysis: Sendable {
  /// The trials with their results, sorted by trial number.
  package let records: [TrialRecord]

  package let counts: TrialCounts
  package private(set) var experiments: [ExperimentAnalysis]

  /// The number of comparisons that have a test, and of the removed ones.
  package private(set) var totalComparisonCount = 0

  /// The evidence about each experiment, beginning with the one that answers the study's question.
  package private(set) var evidence: [Evidence] = []

  /// The conclusion of each experiment, in the same order.
  package private(set) var conclusions: [Conclusion] = []

  /// - Parameters:
  ///   - plan: `nil` to regard all comparisons as planned.
  ///   - caveats: those about results that could not be read.
  ///   - titles: returns the titles in figures for the arms of an experiment.
  package init(
    study: Study, plan: AnalysisPlan?, records: [TrialRecord], testSets: TestSets, caveats: [Caveat],
    titles: ([Arm]) -> [String]
  ) {
    let sorted = testSets.completing(records).sortedByNumber()
    let plannedComparisons = study.plannedComparisons
    self.records = sorted
    let names = study.experiments.flatMap(\.arms).map(\.name).uniqued()
    let styleIndices = Dictionary(uniqueKeysWithValues: zip(names, 0...))
    experiments = study.leaderboards(of: sorted).map { leaderboard in
      let experiment = leaderboard.experiment
      let planned = plannedComparisons.filter { $0.experiment == experiment.name }
      let arms = zip(experiment.arms, titles(experiment.arms)).map { arm, title in
        ArmAnalysis(
          arm, legend: ArmAnalysis.Legend(title: title, styleIndex: styleIndices[arm.name, default: 0]), in: experiment,
          records: sorted.filter { $0.trial.experiment.name == experiment.name && $0.trial.arm.name == arm.name },
          testSets: testSets, winner: leaderboard.winner(of: arm))
      }
      return ExperimentAnalysis(
        leaderboard, arms: arms, planned: planned, areDefaults: study.comparisons.isEmpty, plan: plan)
    }
    counts = TrialCounts(sorted, planned: experiments.flatMap(\.arms).reduce(0) { $0 + $1.counts.planned })
    // A later external test must not change what the study's own images have decided.
    let removedCount = plan?.removedComparisons(from: study).count ?? 0
    totalComparisonCount = removedCount
    correctForMultipleTesting(removedCount: removedCount) { $0.testSet == nil }
    correctForMultipleTesting(removedCount: removedCount) { $0.testSet != nil }
    let highestRelevance = experiments.map(\.relevance).max()
    let main = experiments.first { $0.relevance == highestRelevance }?.name
    let ordered = experiments.filter { $0.name == main } + experiments.filter { $0.name != main }
    evidence = ordered.map { [counts] in Evidence($0, in: study, counts: counts) }
    conclusions = evidence.map { Conclusion($0, furtherCaveats: caveats) }
    for labels in study.experimentsByBaseName where labels.count > 1 {
      addResults(ofLabels: labels.map(\.name))
    }
  }

  /// Puts a typical one of the labels with the gravest finding before the others, since the first decides the next
  /// step. It gets the table of all.
  private mutating func addResults(ofLabels names: [String]) {
    let indices = conclusions.indices.filter { names.contains(conclusions[$0].experiment) }
    let first = indices[0]
    let byGravity = [
      indices.filter { !conclusions[$0].leadingCaveats.isEmpty }, indices.filter { !conclusions[$0].shortcuts.isEmpty },
    ]
    let candidates = byGravity.first { !$0.isEmpty } ?? indices
    let steps = candidates.map { conclusions[$0].nextSteps }
    let frequencies = steps.map { own in steps.count { $0 == own } }
    let gravest = zip(candidates, frequencies).first { $1 == frequencies.max() }?.0 ?? first
    evidence.insert(evidence.remove(at: gravest), at: first)
    conclusions.insert(conclusions.remove(at: gravest), at: first)
    conclusions[first].labels = LabelResults(
      experiments.filter { names.contains($0.name) }, comparesArms: counts.pending == 0)
  }

  package var comparisons: [ArmComparison] { experiments.flatMap(\.comparisons) }

  /// The number of comparisons that the planned ones are corrected for; `nil` without comparisons.
  package var familySize: Int? { (comparisons.first { $0.role == .planned } ?? comparisons.first)?.familySize }

  /// Applies Holm's correction, separately for the main tests and for those in `ArmComparison.worstRank`.
  ///
  /// The correction of planned comparisons ignores all others, so that exploring the results does not change their
  /// p-values. The others are corrected for all comparisons.
  /// - Parameter removedCount: number of comparisons that were removed from the study when their results were known.
  ///   They count as tests with p = 1, since removing a comparison must not make the others significant.
  private mutating func correctForMultipleTesting(removedCount: Int, among isMember: (ArmComparison) -> Bool) {
    let all = comparisons.filter(isMember)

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
    let unplannedCount = experiments.flatMap(\.unplannedComparisons).count { isMember($0) && $0.test != nil }
    let count = compared.count + unplannedCount + removedCount
    totalComparisonCount += compared.count + unplannedCount
    for experiment in experiments.indices {
      for (index, comparison) in experiments[experiment].comparisons.enumerated() where isMember(comparison) {
        let isPlanned = comparison.role == .planned
        experiments[experiment].comparisons[index].setCorrection(
          comparisonCount: (isPlanned ? plannedCount : compared.count) + removedCount, p: adjustedP.removeFirst(),
          worstRankP: adjustedWorstRankP.removeFirst())
      }
      // Unplanned comparisons get Bonferroni's correction, since they must not change the order of the others.
      for (index, comparison) in experiments[experiment].unplannedComparisons.enumerated() where isMember(comparison) {
        experiments[experiment].unplannedComparisons[index].applyBonferroniCorrection(comparisonCount: count)
      }
    }
  }
}
