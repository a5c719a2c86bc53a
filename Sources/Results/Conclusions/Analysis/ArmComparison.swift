import Statistics
import Studies
import TrialResults

/// A comparison of the included models of two arms, those that reach the experiment's minimum accuracies. All
/// differences are the arm's value minus the reference's.
package struct ArmComparison: Sendable {
  /// The purpose of a comparison, which decides how its p-value is corrected.
  package enum Role: Sendable {
    /// A planned comparison, which is corrected together with the other planned ones.
    case planned

    /// A comparison by another metric than the one that decides. It is corrected for all comparisons.
    case secondary

    /// A comparison that was added to the study when its result was known. It is corrected for all comparisons.
    case exploratory

    /// A comparison that is only a row in the table of the verdict, which has all arms. It is corrected for all
    /// comparisons and all such rows.
    case unplanned
  }

  /// The result of the test. The values of the arms themselves are `armMean` and `referenceMean`.
  package struct Effect: Sendable {
    /// The difference of the means of the models that are compared, as the test has computed it. It has no interval if
    /// there are too few models, and one without a width if all seeds agree.
    package let estimate: Estimate

    package let p: Double

    /// The `estimate` for files and figures. An interval without a width is left out, since it would claim certainty.
    package var difference: Estimate {
      estimate.interval?.hasWidth == true ? estimate : Estimate(value: estimate.value)
    }
  }

  /// The test of the means. Its interval is the one that reports show, so that the two agree.
  package enum Test: Sendable {
    /// A test over the models alone. The rank test, whose group `a` is the reference, only describes the two groups.
    case models(PooledDifference, ranks: GroupComparison)

    /// A test over patients and models.
    case pooled(PooledDifference)
  }

  /// The reason why two arms cannot be compared.
  package enum Obstacle: Codable, Sendable, Equatable {
    case noModels(arm: String, trials: TrialCounts)
    case unreliable(reason: Robustness.Unreliability)
    case noValues(arm: String)
    case noMatchedModels(arm: String, reference: String)
  }

  package let experiment: Experiment
  package let metric: Metric
  package let arm: ArmAnalysis
  package let reference: ArmAnalysis
  package let role: Role

  /// Whether this is the first comparison of the two arms.
  package var isFirstOfPair = false

  /// Whether the trials are compared in matched pairs. Matched pairs of trials have the same replicate number, and
  /// differ only in the arms' settings.
  package let isMatched: Bool

  /// The statistical test; `nil` if the arms couldn't be compared.
  package private(set) var test: Test?

  /// The reason why the metric can't be determined from the masks; `nil` if it can.
  private let unreliability: Robustness.Unreliability?

  /// The test without empty heatmaps, which have no positive value and otherwise count as 0. `nil` if no heatmap is
  /// empty. Only defined for the fractions of the heatmap on regions.
  package private(set) var excludingEmptyMaps: Test?

  /// A rank test of all finished trials, with excluded trials ranked worst. Shows whether an arm only seems better
  /// because its bad models were excluded. `nil` if the test is pooled, if the metric is unreliable, if no model has a
  /// value, or without finished trials.
  ///
  /// Unlike in `statistics`, group `a` is the arm, and matched arms are compared as independent groups: the signed-rank
  /// test would need the size of the difference between a value and a failure.
  package private(set) var worstRank: WorstRankComparison?

  /// The p-values after the correction for multiple comparisons; `nil` without a test, and until they are corrected.
  package private(set) var adjustedP: Double?
  package private(set) var adjustedWorstRankP: Double?

  /// The number of comparisons that are corrected together, this one included.
  package private(set) var familySize = 1

  package init(experiment: Experiment, metric: Metric, arm: ArmAnalysis, reference: ArmAnalysis, role: Role) {
    self.experiment = experiment
    self.metric = metric
    self.arm = arm
    self.reference = reference
    self.role = role
    // The winners of two searches may be of different rounds.
    let replicates = [arm, reference].map { Set($0.representatives.map(\.trial.replicate)) }
    let areOfOtherRounds = (arm.winner ?? reference.winner) != nil && replicates[0] != replicates[1]
    isMatched =
      (arm.isFinal && reference.isFinal) || (arm.settings.isMatched(with: reference.settings) && !areOfOtherRounds)
    unreliability = arm.unreliability(of: metric) ?? reference.unreliability(of: metric)
    guard unreliability == nil else { return }
    if let method = metric.method, [arm, reference].contains(where: { ($0.emptyMapFraction(method) ?? 0) > 0 }) {
      excludingEmptyMaps = makeTest { $0.result?.test?[method]?.meansExcludingEmpty[metric.quantity] }
    }
    guard !experiment.source.countsPatients(in: metric) else {
      let difference = PooledDifference(
        arm.scores(of: metric), minus: reference.scores(of: metric), isMatched: isMatched)
      test = difference.map(Test.pooled)
      return
    }
    test = testOverModels(by: metric.value)
    let outcomes = [arm, reference].map { $0.outcomes(metric.value).valuesInKeyOrder }
    if outcomes.joined().contains(where: { $0 != nil }) {
      worstRank = try? worstRankComparison(outcomes[0], outcomes[1], higherIsBetter: metric.quantity.higherIsBetter)
    }
  }

  /// Creates a comparison that the study has not planned, with Bonferroni's correction for some of its kind.
  init(_ arm: ArmAnalysis, with reference: ArmAnalysis, by metric: Metric, in experiment: Experiment, among count: Int)
  {
    self.init(experiment: experiment, metric: metric, arm: arm, reference: reference, role: .unplanned)
    applyBonferroniCorrection(comparisonCount: max(count, 1))
  }

  /// Applies Bonferroni's correction, which does not depend on the p-values of the other comparisons.
  package mutating func applyBonferroniCorrection(comparisonCount count: Int) {
    func corrected(_ p: Double?) -> Double? {
      p.map { min($0 * Double(count), 1) }
    }

    setCorrection(comparisonCount: count, p: corrected(effect?.p), worstRankP: corrected(worstRank?.mannWhitney.p))
  }

  mutating func setCorrection(comparisonCount: Int, p: Double?, worstRankP: Double?) {
    familySize = max(comparisonCount, 1)
    adjustedP = p
    adjustedWorstRankP = worstRankP
  }

  /// Compares another value of the models in the same way as the metric; `nil` if an arm has no values.
  private func makeTest(by value: (TrialRecord) -> Double?) -> Test? {
    guard experiment.source.countsPatients(in: metric) else { return testOverModels(by: value) }
    let scores = [arm, reference].map { $0.testSets.scores(of: $0.included, by: metric, value: value) }
    return PooledDifference(scores[0], minus: scores[1], isMatched: isMatched).map(Test.pooled)
  }

  /// Compares the models alone by means and by ranks, as matched pairs if there are any; `nil` if an arm has no values.
  private func testOverModels(by value: (TrialRecord) -> Double?) -> Test? {
    let armValues = arm.values(value, pairedWith: reference)
    let referenceValues = reference.values(value, pairedWith: arm)
    let scores = [armValues, referenceValues].map { values in
      var scores = ModelScores(values: values, foldCount: nil)
      scores.range = metric.quantity.range
      return scores
    }
    let means =
      PooledDifference(scores[0], minus: scores[1], isMatched: isMatched)
      ?? PooledDifference(scores[0], minus: scores[1], isMatched: false)
    let pairs = armValues.sorted { $0.key < $1.key }.compactMap { replicate, armValue in
      referenceValues[replicate].map { ($0, armValue) }
    }
    // All values are finite, so this only fails for an empty group.
    let ranks = try? compareGroups(
      referenceValues.valuesInKeyOrder, armValues.valuesInKeyOrder, pairs: isMatched ? pairs : [])
    guard let means, let ranks else { return nil }
    return .models(means, ranks: ranks)
  }

  /// The statistics of the rank test; `nil` unless the test is over the models alone.
  package var statistics: GroupComparison? { test?.ranks }

  /// The difference of the means; `nil` unless the test is over patients and models.
  package var pooled: PooledDifference? {
    guard case .pooled(let difference) = test else { return nil }
    return difference
  }

  /// The reason why there is no `test`; `nil` if there is one.
  package var obstacle: Obstacle? {
    guard test == nil else { return nil }
    if let empty = [arm, reference].first(where: \.included.isEmpty) {
      return .noModels(arm: empty.name, trials: empty.counts)
    }
    if let unreliability { return .unreliable(reason: unreliability) }
    let undefined = [arm, reference].first { $0.values(of: metric).isEmpty }
    return undefined.map { .noValues(arm: $0.name) } ?? .noMatchedModels(arm: arm.name, reference: reference.name)
  }

  /// The name of an external test set; `nil` for the study's own test images.
  package var testSet: String? { arm.testSet }

  package var effect: Effect? { test?.effect }

  package var armMean: Double? { arm.mean(of: metric) }

  package var referenceMean: Double? { reference.mean(of: metric) }

  /// Whether the difference is not `armMean` minus `referenceMean`, since the test leaves out models without a partner.
  package var omitsUnmatchedModels: Bool {
    guard let effect, let armMean, let referenceMean else { return false }
    return abs(armMean - referenceMean - effect.difference.value) > 1e-9
  }

  /// Whether the study had this comparison before its result was known.
  package var isPlanned: Bool { role == .planned || role == .secondary }

  package var isExploratory: Bool { role == .exploratory }

  /// Whether an arm was chosen on the images of the comparison.
  package var isOptimistic: Bool { arm.isOptimistic || reference.isOptimistic }

  /// Whether the test is about the arms. Single models say nothing about their arms.
  var describesArms: Bool { !isOptimistic && (pooled.map { $0.modelVariance != nil } ?? (test != nil)) }

  /// Whether the difference is significant after the correction for multiple comparisons.
  package var isSignificant: Bool { describesArms && (adjustedP ?? 1) < GroupComparison.significanceLevel }

  /// Whether the interval excludes 0, but the difference is not significant after the correction.
  package var isLostToCorrection: Bool {
    describesArms && !isSignificant && (effect?.p ?? 1) < GroupComparison.significanceLevel
  }

  /// The mean of the arm minus the mean of the reference; 0 if the arms couldn't be compared.
  package var direction: Double { effect?.difference.value ?? 0 }

  /// The improvement of the mean over the reference's mean, in the metric's unit; negative if the arm is worse.
  package var gain: Double { metric.quantity.higherIsBetter ? direction : -direction }

  /// Whether the arm has the better values.
  var isAhead: Bool { gain > 0 }

  /// Whether a significant difference may be due to the exclusion of trials.
  var dependsOnExclusions: Bool {
    guard isSignificant else { return false }
    guard let worstRank else {
      return isAhead ? arm.hasLostManyMoreModels(than: reference) : reference.hasLostManyMoreModels(than: arm)
    }
    guard worstRank.failuresA.count + worstRank.failuresB.count > 0 else { return false }
    return (adjustedWorstRankP ?? 1) >= GroupComparison.significanceLevel || worstRank.rankBiserial * direction <= 0
  }

  /// Whether the difference is due to the number of empty heatmaps: without them, it disappears or reverses.
  var dependsOnEmptyMaps: Bool {
    guard isSignificant, let method = metric.method else { return false }
    guard let effect = excludingEmptyMaps?.effect else {
      // Nothing can clear a winner whose maps are all empty, or whose metric has no value without them.
      return (isAhead ? arm : reference).emptyMapFraction(method) ?? 0 > ArmAnalysis.maxEmptyMapFraction
    }
    return effect.p >= GroupComparison.significanceLevel || effect.difference.value * direction <= 0
  }
}

extension ArmAnalysis {
  /// Returns the values by replicate. A final model without randomness is trained once, and stands for every seed.
  fileprivate func values(_ value: (TrialRecord) -> Double?, pairedWith other: ArmAnalysis) -> [Int: Double] {
    let values = outcomes(value).compactMapValues(\.self)
    guard isFinal, included.first?.trial.arm.isDeterministic == true, let only = values.values.first else {
      return values
    }
    return other.outcomes(value).mapValues { _ in only }
  }
}

extension ArmComparison.Test {
  /// The statistics of the rank test; `nil` unless the test is over the models alone.
  package var ranks: GroupComparison? {
    guard case .models(_, let ranks) = self else { return nil }
    return ranks
  }

  fileprivate var effect: ArmComparison.Effect {
    switch self {
    case .models(let means, let ranks):
      // A few models can agree exactly by chance, and a t test would then be certain. They are no more evidence than
      // the most extreme ranking of the same number of models.
      let minP = ranks.smallestPossibleP ?? 0
      let interval = minP < GroupComparison.significanceLevel ? means.interval : nil
      return .init(estimate: Estimate(value: means.difference.value, interval: interval), p: max(means.p, minP))
    case .pooled(let means): return .init(estimate: means.difference, p: means.p)
    }
  }
}
