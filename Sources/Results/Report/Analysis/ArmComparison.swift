import Statistics
import Studies

/// A comparison of the included models of two arms, those that reach the experiment's minimum accuracies. All
/// differences are the arm's value minus the reference's.
struct ArmComparison: Sendable {
  /// The purpose of a comparison, which decides how its p-value is corrected.
  enum Role: Sendable {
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

  /// The values of both arms and their difference.
  struct Effect: Sendable {
    let reference: Double
    let arm: Double

    /// The estimated difference; `nil` if a rank test has no estimate.
    let difference: Estimate?

    let p: Double
  }

  enum Test: Sendable {
    /// A test of medians, over the models. Group `a` is the reference, group `b` the arm.
    case ranks(GroupComparison)

    /// A test of means, over patients and models.
    case pooled(PooledDifference)
  }

  let experiment: Experiment
  let metric: Metric
  let arm: ArmAnalysis
  let reference: ArmAnalysis
  let role: Role

  /// Whether this is the first comparison of the two arms.
  var isPrimary = false

  /// Whether the trials are compared in matched pairs. Matched pairs of trials have the same replicate number, and
  /// differ only in the arms' settings.
  let isMatched: Bool

  /// The statistical test; `nil` if the arms couldn't be compared.
  let test: Test?

  /// The means of both arms and their difference; `nil` if the arms couldn't be compared.
  ///
  /// Verdicts show means even if the test is by ranks, since a reader can check their difference against the two
  /// figures. That is not true of the estimate of a rank test, which is not the difference of the medians.
  private(set) var means: PooledDifference?

  /// The reason why the metric can't be determined from the masks, as a clause; `nil` if it can.
  let unreliability: String?

  /// A rank test without empty heatmaps, which have no positive value and otherwise count as 0. `nil` if no heatmap is
  /// empty. Only defined for the fractions of the heatmap on regions.
  private(set) var excludingEmptyMaps: GroupComparison?

  /// A rank test of all finished trials, with excluded trials ranked worst. Shows whether an arm only seems better
  /// because its bad models were excluded. `nil` if the test is pooled, if the metric is unreliable, if no model has a
  /// value, or without finished trials.
  ///
  /// Unlike in `test`, group `a` is the arm, and matched arms are compared as independent groups: the signed-rank test
  /// would need the size of the difference between a value and a failure.
  private(set) var worstRank: WorstRankComparison?

  /// The p-value after Holm's correction for `familySize` comparisons.
  var adjustedP: Double?

  var adjustedWorstRankP: Double?
  var familySize = 0

  init(experiment: Experiment, metric: Metric, arm: ArmAnalysis, reference: ArmAnalysis, role: Role) {
    self.experiment = experiment
    self.metric = metric
    self.arm = arm
    self.reference = reference
    self.role = role
    isMatched = experiment.areMatched(arm.settings, reference.settings)
    unreliability = arm.unreliability(of: metric) ?? reference.unreliability(of: metric)
    guard unreliability == nil else {
      test = nil
      return
    }
    guard !experiment.source.countsPatients(in: metric) else {
      let difference = PooledDifference(
        arm.scores(of: metric), minus: reference.scores(of: metric), isMatched: isMatched)
      test = difference.map(Test.pooled)
      means = difference
      return
    }
    test = Self.rankTest(experiment, arm, reference) { metric.value(of: $0) }.map(Test.ranks)
    means = Self.meansOfModels(arm, reference, by: metric, isMatched: isMatched)
    let outcomes = [arm, reference].map { group in
      group.outcomes { metric.value(of: $0) }.sorted { $0.key < $1.key }.map(\.value)
    }
    if outcomes.joined().contains(where: { $0 != nil }) {
      worstRank = try? worstRankComparison(outcomes[0], outcomes[1], higherIsBetter: metric.quantity.higherIsBetter)
    }
    if let method = metric.method, [arm, reference].contains(where: { ($0.emptyMapFraction(method) ?? 0) > 0 }) {
      excludingEmptyMaps = Self.rankTest(experiment, arm, reference) { record in
        record.result?.test?[method]?.meansExcludingEmpty[metric.quantity]
      }
    }
  }

  /// Returns the difference of the means with an interval over the models alone, as matched pairs if there are any.
  private static func meansOfModels(
    _ arm: ArmAnalysis, _ reference: ArmAnalysis, by metric: Metric, isMatched: Bool
  ) -> PooledDifference? {
    let scores = [arm, reference].map { group in
      let values = group.outcomes { metric.value(of: $0) }.compactMapValues(\.self)
      var scores = ModelScores(
        byReplicate: values.mapValues { LinearizedMetric(value: $0, influences: []) }, foldCount: nil, patientCount: 0)
      scores.range = metric.quantity.range
      return scores
    }
    return PooledDifference(scores[0], minus: scores[1], isMatched: isMatched)
      ?? PooledDifference(scores[0], minus: scores[1], isMatched: false)
  }

  /// Compares two arms by ranks, as matched pairs if possible. Returns `nil` if one of the arms has no values.
  static func rankTest(
    _ experiment: Experiment, _ arm: ArmAnalysis, _ reference: ArmAnalysis, by value: (TrialRecord) -> Double?
  ) -> GroupComparison? {
    let armOutcomes = arm.outcomes(value)
    let referenceOutcomes = reference.outcomes(value)
    let replicates = experiment.areMatched(arm.settings, reference.settings) ? armOutcomes.keys.sorted() : []
    let pairs = replicates.compactMap { replicate -> (Double, Double)? in
      guard let a = referenceOutcomes[replicate] ?? nil, let b = armOutcomes[replicate] ?? nil else { return nil }
      return (a, b)
    }

    func values(_ outcomes: [Int: Double?]) -> [Double] {
      outcomes.sorted { $0.key < $1.key }.compactMap(\.value)
    }

    // All values are finite, so this only fails for an empty group.
    return try? compareGroups(values(referenceOutcomes), values(armOutcomes), pairs: pairs)
  }

  /// The statistics of the rank test; `nil` unless the test is by ranks.
  var statistics: GroupComparison? {
    guard case .ranks(let statistics) = test else { return nil }
    return statistics
  }

  /// The difference of the means; `nil` unless the test is over patients and models.
  var pooled: PooledDifference? {
    guard case .pooled(let difference) = test else { return nil }
    return difference
  }

  var effect: Effect? {
    switch test {
    case .ranks(let test):
      Effect(reference: test.medianA ?? 0, arm: test.medianB ?? 0, difference: test.estimate, p: test.p)
    case .pooled(let test):
      Effect(
        reference: test.reference, arm: test.arm,
        difference: Estimate(value: test.arm - test.reference, interval: test.interval), p: test.p)
    case nil: nil
    }
  }

  /// The mean of the arm minus the mean of the reference, with its interval.
  var meanDifference: Estimate? { means.map { Estimate(value: $0.arm - $0.reference, interval: $0.interval) } }

  var isExploratory: Bool { role == .exploratory }

  /// Whether the difference is significant after the correction for multiple comparisons.
  var isSignificant: Bool {
    switch test {
    case .ranks(let test): test.isSignificant(adjustedP: adjustedP ?? 1)
    // Single models say nothing about their arms.
    case .pooled(let test): test.modelVariance != nil && (adjustedP ?? 1) < GroupComparison.significanceLevel
    case nil: false
    }
  }

  /// The estimated difference or, if it is 0, the rank-biserial correlation: positive if the arm has higher values.
  var direction: Double {
    let difference = effect?.difference?.value ?? 0
    return difference != 0 ? difference : statistics?.rankBiserial ?? 0
  }

  /// The improvement of the mean over the reference's mean, in the metric's unit; negative if the arm is worse.
  var gain: Double {
    let difference = meanDifference?.value ?? 0
    return metric.quantity.higherIsBetter ? difference : -difference
  }

  /// Whether the arm has the better values.
  var isAhead: Bool { direction != 0 && (direction > 0) == metric.quantity.higherIsBetter }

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
    guard isSignificant, let excludingEmptyMaps else { return false }
    return excludingEmptyMaps.p >= GroupComparison.significanceLevel || (excludingEmptyMaps.shift ?? 0) * direction <= 0
  }
}
