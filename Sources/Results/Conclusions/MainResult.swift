import Statistics
import Studies
import TrialResults

/// The result that answers an experiment's question. It follows the `ModelChoice`, and never makes one.
package enum MainResult: Codable, Sendable, Equatable {
  case unfinished(trials: TrialCounts)
  case allExcluded(trials: TrialCounts)

  /// No model has a value of the metric.
  case noValues

  /// No arm can be compared with the reference.
  case notCompared(obstacle: ArmComparison.Obstacle)

  /// No arm is clearly better than chance. The value belongs to the best arm.
  case guessing(metric: Metric, value: Double, chance: Double)

  /// The best arm is nearer to perfection than to chance, and the test set still cannot rule out that it guesses.
  case tooFewPatients(metric: Metric, value: Double)

  /// All arms are clearly worse than chance. The value belongs to the best arm.
  case worseThanGuessing(metric: Metric, value: Double)

  /// The result of an experiment with one arm.
  case accuracy(estimate: Estimate)

  /// The result of a search with one arm. It has no interval if it is optimistic.
  case bestConfiguration(estimate: Estimate)

  /// The result of an experiment with one arm, whose masks allow a conclusion.
  case reliance(reliance: ShortcutReliance)

  /// The chosen arm has replaced the default.
  case higherScore(comparison: ScoreComparison)

  /// The reference relies on the background, and no arm clearly helps. This other arm does best in the swap test.
  case unmitigated(arm: String, accuracy: Double)

  /// On an external test set, an arm is better than the chosen one, which is the reference of the difference.
  case contradicted(difference: Difference)

  /// An arm is better than the reference. `cost` is a comparison by another metric in which it is worse.
  case improvement(difference: Difference, cost: Difference?)

  /// The chosen arm is not the reference, and is not shown to be better.
  case unproven(difference: Difference)

  /// No arm is better, but this one is ahead by more than the margin.
  case possibleImprovement(difference: Difference)

  /// The reference is chosen, and no arm is an improvement. `isCertain` is `true` if no arm is undecided.
  case noImprovement(isCertain: Bool)

  /// Whether no arm is better than chance.
  var isGuessing: Bool {
    switch self {
    case .guessing, .worseThanGuessing: true
    default: false
    }
  }

  init(_ evidence: Evidence) {
    guard evidence.isFinished else {
      self = .unfinished(trials: evidence.counts)
      return
    }
    guard evidence.choice != nil else {
      let own = TrialCounts(evidence.experiment.arms.flatMap(\.records))
      let counts = evidence.counts.included == 0 ? evidence.counts : own
      self = own.included > 0 ? .noValues : .allExcluded(trials: counts)
      return
    }
    self =
      evidence.contradiction.map(MainResult.contradicted) ?? evidence.mainResultAboutShortcut ?? evidence.improvement
      ?? evidence.guessing ?? evidence.mainResultWithoutImprovement
  }
}

extension Evidence {
  /// The study's own test images share the shortcut, so that their verdict is beside the point.
  fileprivate var mainResultAboutShortcut: MainResult? {
    guard !verdict.isExternal else { return nil }
    if let won = choice?.wonComparison {
      // A verdict about the method says more than a score of its model. One about heatmaps recommends no model.
      let answersQuestion = !study.comparisons.isEmpty || shortcuts.first?.test == nil
      let agrees = verdict.metric.method != nil || chosenDifference?.outcome == .better
      return (answersQuestion && agrees ? improvement : nil) ?? guessing ?? .higherScore(comparison: won)
    }
    guard isDecidedBySwap, study.comparisons.isEmpty else { return nil }
    let best = swapTests.dropFirst().max { $0.gap.swapAccuracy < $1.gap.swapAccuracy }
    return best.map { .unmitigated(arm: $0.arm.name, accuracy: $0.gap.swapAccuracy) }
  }

  /// The chosen arm against the reference; `nil` if it is the reference.
  private var chosenDifference: Difference? {
    guard chosenArm.name != verdict.reference.name else { return nil }
    return verdict.difference(of: chosenArm, from: experiment.verdictReference(for: chosenArm))
  }

  fileprivate var improvement: MainResult? {
    let harms = otherHarms

    /// Only harm on the same test set counts: without its shortcut, a model is often less accurate on the study's own.
    func cost(of gain: Difference) -> Difference? {
      harms.first { $0.testSet == gain.testSet && $0.arm == gain.arm && $0.reference == gain.reference }
    }

    let better = verdict.improvements(over: verdict.reference)
    let chosen = chosenDifference.flatMap { $0.outcome == .better ? $0 : nil }
    let best = chosen ?? better.first { cost(of: $0) == nil } ?? better.first
    return best.map { .improvement(difference: $0, cost: cost(of: $0)) }
  }

  /// The main result that all arms are guessing, or worse; `nil` if an arm is better than chance, or than another one.
  fileprivate var guessing: MainResult? {
    let verdict = verdict
    guard verdict.comparisons(.worse).isEmpty, let (measure, chance) = verdict.chanceLevel else { return nil }
    let arms = verdict.judgedArms + [verdict.results(of: chosenArm)]
    let estimates = arms.compactMap { $0.estimate(of: measure) }
    let isAtChance = estimates.allSatisfy { estimate in
      // An interval over models does not say how far an accuracy can be from chance on few images.
      let lower = experiment.source.countsPatients(in: measure) ? estimate.interval?.lower : nil
      let lowerBound = lower ?? (estimate.value / 1.1)
      return lowerBound <= chance
    }
    guard isAtChance, let best = estimates.map(\.value).max() else { return nil }
    guard best <= (1 + chance) / 2 else { return .tooFewPatients(metric: measure, value: best) }
    return estimates.allSatisfy(verdict.isWorseThanGuessing)
      ? .worseThanGuessing(metric: measure, value: best) : .guessing(metric: measure, value: best, chance: chance)
  }

  fileprivate var mainResultWithoutImprovement: MainResult {
    let rows = verdict.rows
    let obstacles = rows.compactMap(\.comparison.obstacle)
    if let first = obstacles.first, obstacles.count == rows.count { return .notCompared(obstacle: first) }
    if let chosenDifference { return .unproven(difference: chosenDifference) }
    guard !rows.isEmpty else { return mainResultForOneArm }
    let undecided = verdict.leadingRows.filter { !$0.outcome.isDecided }.map(Difference.init)
    if let ahead = undecided.max(by: { $0.gain < $1.gain }), ahead.gain > verdict.margin {
      return .possibleImprovement(difference: ahead)
    }
    return .noImprovement(isCertain: rows.allSatisfy(\.outcome.isDecided))
  }

  private var mainResultForOneArm: MainResult {
    let arm = verdict.reference
    if !verdict.isExternal, swapTests.isEmpty, let reliance = ShortcutReliance(arm, in: experiment.source),
      reliance.isDetected || reliance.degree == .notDetected
    {
      return .reliance(reliance: reliance)
    }
    guard let estimate = arm.estimate(of: verdict.metric) else { return .noValues }
    guard arm.winner != nil else { return .accuracy(estimate: estimate) }
    return .bestConfiguration(estimate: arm.isOptimistic ? Estimate(value: estimate.value) : estimate)
  }
}
