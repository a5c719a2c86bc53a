import Statistics
import Studies

/// The answer to an experiment's question. It is decided here, and the page, the terminal and `summary.json` only put
/// it into words.
struct Verdict: Sendable {
  enum Answer {
    case unfinished
    case noModels

    /// No arm can be compared with the reference, for the reason of this comparison.
    case notCompared(ArmComparison)

    /// No arm is clearly better than chance. The value belongs to the best arm.
    case guessing(Metric, value: Double, chance: Double)

    /// All arms are clearly worse than chance. The value belongs to the best arm.
    case worseThanGuessing(Metric, value: Double, chance: Double)

    /// The result of an experiment with one arm.
    case accuracy(Estimate)

    /// The result of a search with one arm. The mean of its models would include the settings that it has rejected.
    case bestConfiguration(Estimate)

    /// The result of an experiment with one arm, whose masks allow a conclusion.
    case reliance(ShortcutReliance)

    /// The best arm. `cost` is a comparison by another metric in which it is worse.
    case improvement(ArmComparison, cost: ArmComparison?)

    /// No arm is better, and the advised one, which is not the reference, is not worse.
    case bestBet(Row)

    /// No arm is better, but this one is ahead by more than the margin.
    case possibleImprovement(ArmComparison)

    /// No arm is an improvement. `isCertain` is `true` if no arm is undecided.
    case noImprovement(isCertain: Bool)
  }

  struct Row {
    let comparison: ArmComparison
    let outcome: Outcome
  }

  let experiment: ExperimentAnalysis
  let margin: Double

  /// Every judged arm except the reference, in the order of the study file.
  let rows: [Row]

  /// The advice on which arm to use; `nil` if no arm has a model.
  let advice: Advice?

  private(set) var answer = Answer.noModels

  var metric: Metric { experiment.decidingMetric }

  var reference: ArmAnalysis { experiment.mainReference }

  /// - Parameters:
  ///   - isFinished: whether the study is. Until then, looking at results would make p-values too small.
  ///   - advisedArm: the result of the `Advice` without external test sets; `nil` if the experiment knows none.
  init(_ experiment: ExperimentAnalysis, margin: Double, isFinished: Bool, advisedArm: String? = nil) {
    self.experiment = experiment
    self.margin = margin
    rows = experiment.decidingComparisons.map { comparison in
      Row(
        comparison: comparison, outcome: isFinished ? comparison.outcome(margin: margin) : .undecided(.remainingTrials))
    }
    advice = experiment.arms.first { $0.name == advisedArm }.map(Advice.init) ?? Advice(experiment, rows: rows)
    answer = isFinished ? decide() : .unfinished
  }

  /// Returns the comparisons that have the given outcome, with the best arms first.
  func comparisons(_ outcome: Outcome) -> [ArmComparison] {
    rows.filter { $0.outcome == outcome }.map(\.comparison).sorted { $0.gain > $1.gain }
  }

  /// The undecided arm that is furthest behind the reference, if by more than the margin.
  var possibleHarm: ArmComparison? {
    let undecided = rows.filter { ![.better, .worse, .equivalent].contains($0.outcome) }.map(\.comparison)
    return undecided.filter { $0.gain < -margin }.min { $0.gain < $1.gain }
  }

  /// The comparisons by other metrics of predictions in which an arm is worse.
  var otherHarms: [ArmComparison] {
    if case .unfinished = answer { return [] }
    return experiment.comparisons.filter { comparison in
      let isRow = comparison.metric == metric && comparison.reference.name == reference.name
      return !isRow && comparison.metric.method == nil && comparison.outcome(margin: margin) == .worse
    }
  }

  /// The comparison of the advised arm with the reference; `nil` if it is the reference.
  var advisedRow: Row? { rows.first { $0.comparison.arm.name == advice?.arm.name } }

  /// The arm that readers would use: the advised one, unless an external test set shows that it is worse.
  var chosenArm: ArmAnalysis {
    let isRefuted = advisedRow?.outcome == .worse && metric.scope.contains(.external)
    guard isRefuted || advisedRow == nil else { return advice?.arm ?? reference }
    guard case .improvement(let best, _) = answer else { return reference }
    return best.arm
  }

  private func decide() -> Answer {
    guard experiment.judgedArms.contains(where: { !$0.included.isEmpty }) else { return .noModels }
    let better = comparisons(.better).map { (comparison: $0, cost: cost(of: $0)) }
    let advised = better.first { $0.comparison.arm.name == advice?.arm.name }
    if let best = advised ?? better.first(where: { $0.cost == nil }) ?? better.first {
      return .improvement(best.comparison, cost: best.cost)
    }
    if comparisons(.worse).isEmpty, let guessing { return guessing }
    guard let first = rows.first else { return answerForOneArm }
    guard rows.contains(where: { $0.comparison.effect != nil }) else { return .notCompared(first.comparison) }
    if let row = advisedRow, isChosenWithoutTest(row.comparison.arm), row.outcome != .worse,
      row.comparison.effect != nil, metric.method == nil
    {
      return .bestBet(row)
    }
    let undecided = rows.filter { ![.worse, .equivalent].contains($0.outcome) }.map(\.comparison)
    if let ahead = undecided.max(by: { $0.gain < $1.gain }), ahead.gain > margin { return .possibleImprovement(ahead) }
    return .noImprovement(isCertain: undecided.isEmpty)
  }

  /// Returns whether an arm can be advised without being better: as the recommended one, or since it has beaten the
  /// reference on validation images, as another combination of listed values or with far fewer losses.
  private func isChosenWithoutTest(_ arm: ArmAnalysis) -> Bool {
    arm.settings.isRecommended || arm.settings.baseName == reference.settings.baseName
      || experiment.judgedArms.contains { $0.hasLostManyMoreModels(than: arm) }
  }

  /// Returns a comparison by another metric in which the improved arm is worse. If an external test set decides, only
  /// harm there counts: without its shortcut, a model is often less accurate on the study's own images.
  private func cost(of improvement: ArmComparison) -> ArmComparison? {
    otherHarms.first { harm in
      let counts = harm.metric.scope.contains(.external) || !metric.scope.contains(.external)
      return counts && harm.arm.name == improvement.arm.name && harm.reference.name == reference.name
    }
  }

  private var answerForOneArm: Answer {
    if !metric.scope.contains(.external), let reliance = ShortcutReliance(reference, in: experiment.source),
      reliance.isDetected || reliance.conclusion == .notDetected
    {
      return .reliance(reliance)
    }
    if let best = experiment.bestConfiguration(of: reference)?.estimate(of: metric) { return .bestConfiguration(best) }
    return reference.estimate(of: metric).map(Answer.accuracy) ?? .noModels
  }

  /// The metric that is compared with chance, and its value by chance; `nil` if test images are meant to mislead.
  var chanceLevel: (measure: Metric, chance: Double)? {
    let source = experiment.source
    guard !source.description.hasMisleadingTestImages else { return nil }
    let candidates =
      metric.quantity == .auroc ? [metric] : [Metric(.balancedAccuracy, scope: metric.scope), .testAccuracy]
    return candidates.first(where: experiment.hasValues).map {
      ($0, $0.quantity == .auroc ? 0.5 : source.chanceAccuracy)
    }
  }

  /// Returns whether an estimate of the metric of `chanceLevel` is clearly below chance.
  func isWorseThanGuessing(_ estimate: Estimate) -> Bool {
    guard let (measure, chance) = chanceLevel, experiment.source.countsPatients(in: measure) else { return false }
    return estimate.interval?.upper ?? 1 < chance
  }

  /// The answer that all arms are guessing, or worse; `nil` if an arm is better than chance.
  private var guessing: Answer? {
    let source = experiment.source
    guard let (measure, chance) = chanceLevel else { return nil }
    let estimates = experiment.judgedArms.compactMap { $0.estimate(of: measure) }
    // A search has succeeded if its winner has learned, however many other settings have not.
    let winners = experiment.judgedArms.compactMap { experiment.bestConfiguration(of: $0)?.estimate(of: measure) }
    let isAtChance = (estimates + winners).allSatisfy { estimate in
      // An interval over models does not say how far an accuracy can be from chance on few images.
      let lower = source.countsPatients(in: measure) ? estimate.interval?.lower : nil
      let lowerBound = lower ?? (estimate.value / 1.1)
      return lowerBound <= chance
    }
    guard isAtChance, let best = estimates.map(\.value).max() else { return nil }
    return (estimates + winners).allSatisfy(isWorseThanGuessing)
      ? .worseThanGuessing(measure, value: best, chance: chance) : .guessing(measure, value: best, chance: chance)
  }
}
