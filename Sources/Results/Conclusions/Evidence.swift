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

  /// The swap test of the reference, and then of the other arms, each for the models of its best configuration; empty
  /// if the reference has none, and while trials are pending.
  package let swapTests: [(arm: ArmAnalysis, gap: BackgroundGap)]

  /// The choice; `nil` if no arm has a model.
  package private(set) var choice: ModelChoice?

  /// The largest shortfall of the chosen arm; `nil` unless the other arms fail, too.
  private(set) var remainingShortfall: Shortfall?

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
    choice = ModelChoice(by: verdicts[0], isFinished: isFinished)
    let defaultArm = choice.flatMap { experiment.arms[named: $0.arm] }
    columns = isFinished ? ColumnAnalysis.all(in: experiment, defaultArm: defaultArm) : []
    swapTests = isFinished ? Self.swapTests(in: experiment) : []
    guard isFinished else { return }
    if let mitigation {
      choice = ModelChoice(mitigation.arm, because: .mitigated(by: mitigation), from: experiment.leaderboard)
    }
    replaceFailingChoice()
    contradiction = verdicts.dropFirst().compactMap { $0.contradiction(of: chosenArm) }.last
  }

  /// Chooses another arm if the model fails where that arm's does not, whichever comparisons were planned.
  private mutating func replaceFailingChoice() {
    guard let planned = choice else { return }
    // Original test images can reward a shortcut, so that an arm that relies on it does not replace its mitigation.
    let relying = planned.mitigation.map { mitigation in
      let followers = columns.filter { mitigation.target == .column(name: $0.column.name) }.flatMap(\.followers)
      return Set(followers.map(\.name) + [mitigation.reference]).subtracting([mitigation.arm])
    }
    let search = ShortfallSearch(in: experiment, excluding: relying ?? [])
    if let (arm, shortfall) = search.remedy(for: planned.arm) {
      choice = ModelChoice(arm, because: .shortfall(shortfall: shortfall), from: experiment.leaderboard)
    }
    remainingShortfall = search.shortfall(of: chosenArm.name)
  }

  private static func swapTests(in experiment: ExperimentAnalysis) -> [(ArmAnalysis, BackgroundGap)] {
    let reference = experiment.mainReference
    guard BackgroundGap(experiment.bestConfiguration(of: reference) ?? reference) != nil else { return [] }
    return ([reference] + experiment.arms.filter { $0.name != reference.name }).compactMap { arm in
      let best = experiment.bestConfiguration(of: arm) ?? arm
      return BackgroundGap(best).map { (best, $0) }
    }
  }

  /// Real images in which the shortcut misleads count more than pasted ones, and the study's own criterion counts most.
  private var mitigation: EffectiveMitigation? {
    let hasWon = verdicts[0].comparisons(.better).contains { $0.arm.name == choice?.arm && $0.metric.method == nil }
    guard study.comparisons.isEmpty || (choice?.reason != .better && !hasWon) else { return nil }
    // The shortcut of an arm that would not be used anyway decides nothing.
    let candidates = [experiment.mainReference.name, chosenArm.name]
    if let mitigation = columns.compactMap(EffectiveMitigation.init(of:)).first(where: {
      candidates.contains($0.reference)
    }) {
      return mitigation
    }
    guard swapTests.first?.gap.isSignificant == true, !hasCounterexamples else { return nil }
    return EffectiveMitigation(ofBackgroundAmong: swapTests.map(\.arm), in: experiment.settings)
  }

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
  package var isAboutBackground: Bool {
    (Shortcut.all(in: self).first?.target ?? choice?.mitigation?.target) == .background
  }

  /// The strongest column that models follow.
  package var followedColumn: ColumnAnalysis? { columns.first(where: \.isFollowed) }

  /// The comparisons of predictions in which an arm is worse, except the rows of `verdict`.
  var otherHarms: [Difference] {
    guard isFinished else { return [] }
    let verdict = verdict
    let others = (experiment.comparisons + experiment.unplannedComparisons).filter { comparison in
      comparison.metric != verdict.metric || comparison.testSet != verdict.testSet.name
        || comparison.reference.name != experiment.mainReference.name
    }
    return others.filter { $0.metric.method == nil && $0.outcome(margin: verdict.margin) == .worse }
      .map { Difference($0, margin: verdict.margin) }
  }
}
