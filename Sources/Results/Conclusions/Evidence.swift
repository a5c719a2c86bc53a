import Datasets
import Images
import Studies
import TrialResults

/// All evidence about an experiment, and the one choice of a model that follows from it. Its `Conclusion` is what can
/// be said without tables and figures.
package struct Evidence: Sendable {
  package let study: Study
  package let experiment: ExperimentAnalysis

  /// The numbers of trials in the whole study.
  package let counts: TrialCounts

  /// A verdict for each of `experiment.testSets`.
  package let verdicts: [TestSetVerdict]

  /// The columns that are associated with the class, and the group; empty while trials are pending.
  package let columns: [ColumnAnalysis]

  /// The swap test of the reference, and then of the other arms; empty if the reference has none, and while trials are
  /// pending.
  package let swapTests: [(arm: ArmAnalysis, gap: BackgroundGap)]

  /// The choice; `nil` if no arm has a model.
  package let choice: ModelChoice?

  /// The accuracies of the chosen model; `nil` without one, and while trials are pending.
  private(set) var accuracies: SplitAccuracies?

  /// The shortcuts that models rely on, beginning with the one that has decided the choice.
  private(set) var shortcuts: [Shortcut] = []

  /// The arm that beats the chosen one, on the latest external test set on which any does.
  private(set) var contradiction: Difference?

  init(_ experiment: ExperimentAnalysis, in study: Study, counts: TrialCounts) {
    let isFinished = counts.pending == 0
    self.study = study
    self.experiment = experiment
    self.counts = counts
    verdicts = experiment.testSets.map {
      TestSetVerdict(experiment, on: $0, margin: study.equivalenceMargin, isFinished: isFinished)
    }
    columns = isFinished ? ColumnAnalysis.all(in: experiment, defaultArm: experiment.defaultArm?.arm) : []
    swapTests = isFinished ? Self.swapTests(in: experiment) : []
    let counterexamples = experiment.screening.columns.filter { $0.values == CounterexampleGroup.names }
    let misleading = columns.filter(\.isFollowed).map(\.column) + counterexamples
    choice = ModelChoice(in: experiment, columns: misleading, isFinished: isFinished)
    guard isFinished else { return }
    accuracies = SplitAccuracies(of: chosenArm, in: experiment)
    shortcuts = Shortcut.all(in: self)
    contradiction = verdicts.dropFirst().compactMap { $0.contradiction(of: chosenArm) }.last
  }

  private static func swapTests(in experiment: ExperimentAnalysis) -> [(ArmAnalysis, BackgroundGap)] {
    let reference = experiment.mainReference
    guard let gap = BackgroundGap(reference) else { return [] }
    let others = experiment.arms.filter { $0.name != reference.name }
    return [(reference, gap)] + others.compactMap { arm in BackgroundGap(arm).map { (arm, $0) } }
  }

  /// The test to which the chosen arm owes most of its lead; `nil` if it is the default, or leads on original images.
  package var decidingTest: ShortcutTest? { choice?.wonComparison?.decidingTest }

  /// Whether the reference relies on the background, and no counterexamples show better which arm helps.
  var isDecidedBySwap: Bool {
    swapTests.first?.gap.finding == .relies && !hasCounterexamples
  }

  var hasCounterexamples: Bool { experiment.source.customDataset?.settings.counterexampleFolder != nil }

  package var isFinished: Bool { counts.pending == 0 }

  /// The arm of the choice or, without any model, the reference.
  package var chosenArm: ArmAnalysis { choice.flatMap { experiment.arms[named: $0.arm] } ?? experiment.mainReference }

  /// The verdict that the main result is about: that of the `contradiction`, or else that of the latest test set.
  package var verdict: TestSetVerdict {
    verdicts.first { $0.isExternal && $0.testSet.name == contradiction?.testSet } ?? verdicts[verdicts.count - 1]
  }

  /// The reason why the reference has no swap test; `nil` if it has one, or if none was tried.
  package var swapObstacle: SwapResult.Obstacle? {
    guard swapTests.isEmpty else { return nil }
    // Reddish photographs pass for tissue, so that the report has to name this guess.
    if experiment.source.subject == .tissue, experiment.settings.resolvedEvaluation.swapTest == .never { return .body }
    return experiment.mainReference.included.lazy.compactMap(\.result?.swap?.obstacle).first
  }

  /// Whether the most important shortcut is in the background.
  package var isAboutBackground: Bool { (shortcuts.first?.test ?? decidingTest) == .swap }

  /// The strongest column that models follow.
  package var followedColumn: ColumnAnalysis? { columns.first(where: \.isFollowed) }

  /// The comparisons of predictions in which an arm is worse, except the rows of `verdict`.
  var otherHarms: [Difference] {
    guard isFinished else { return [] }
    let verdict = verdict
    let others = (experiment.comparisons + experiment.unplannedComparisons).filter { comparison in
      comparison.metric != verdict.metric || comparison.testSet != verdict.testSet.name
        || comparison.reference.name != experiment.verdictReference(for: comparison.arm).name
    }
    return others.filter { $0.metric.method == nil && $0.outcome(margin: verdict.margin) == .worse }
      .map { Difference($0, margin: verdict.margin) }
  }
}
