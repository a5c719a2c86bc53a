import Statistics
import Studies

/// Result of a planned comparison of the included models, those that reach the experiment's minimum accuracies. All
/// differences are the arm's value minus the reference's.
struct ArmComparison: Sendable {
  /// The raw values are the words for it in findings.
  enum Verdict: String, CaseIterable, Sendable {
    /// Significantly higher or lower than the reference, after correction for multiple comparisons.
    case higher, lower

    /// Significant only without correction for multiple comparisons.
    case nominallySignificant = "not significant after correction"

    case notSignificant = "no significant difference"

    /// Too few models to reach significance, whatever the values.
    case underpowered = "too few models"

    case notCompared = "not compared"
  }

  let experiment: Experiment
  let metric: Metric
  let arm: ArmAnalysis
  let reference: ArmAnalysis

  /// The first planned comparison of the two arms answers the study's question.
  let isPrimary: Bool

  /// Whether the comparison was added to the study when its result was known.
  let isExploratory: Bool

  /// Matched pairs of trials have the same replicate number, and differ only in the arms' settings.
  let isMatched: Bool

  /// Group `a` is the reference, group `b` the arm. `nil` if they couldn't be compared.
  let statistics: GroupComparison?

  /// Why the metric can't be determined from the masks, as a clause; `nil` if it can.
  let doubt: String?

  let differences: [Double]

  /// Like `statistics`, but without empty heatmaps, which have no positive value and count as 0 in `statistics`. `nil`
  /// if no heatmap is empty. Only defined for the fractions of the heatmap inside the mask and on the marker.
  let excludingEmptyMaps: GroupComparison?

  /// Comparison of all finished trials, with excluded trials ranked worst. Shows whether an arm only seems better
  /// because its bad models were excluded. `nil` if there is a `doubt`, if no model has a value, or without finished
  /// trials.
  ///
  /// Unlike in `statistics`, group `a` is the arm, and matched arms are compared as independent groups: the signed-rank
  /// test would need the size of the difference between a value and a failure.
  let worstRank: WorstRankComparison?

  /// p-value after Holm's correction for `familySize` comparisons.
  var adjustedP: Double?

  var adjustedWorstRankP: Double?
  var familySize = 0

  init(
    experiment: Experiment, metric: Metric, arm: ArmAnalysis, reference: ArmAnalysis, isPrimary: Bool,
    isExploratory: Bool
  ) {
    self.experiment = experiment
    self.metric = metric
    self.arm = arm
    self.reference = reference
    self.isPrimary = isPrimary
    self.isExploratory = isExploratory
    isMatched = experiment.areMatched(arm.settings, reference.settings)
    doubt = arm.doubt(about: metric) ?? reference.doubt(about: metric)
    let outcomes = [arm, reference].map { group in
      group.outcomes { metric.value(of: $0) }.sorted { $0.key < $1.key }.map(\.value)
    }
    worstRank =
      doubt == nil && outcomes.joined().contains { $0 != nil }
      ? try? worstRankComparison(outcomes[0], outcomes[1], higherIsBetter: metric.quantity.higherIsBetter) : nil
    let result = doubt == nil ? Self.statistics(experiment, arm, reference) { metric.value(of: $0) } : nil
    statistics = result?.comparison
    differences = result?.differences ?? []
    let hasEmptyMaps = [arm, reference].contains { (metric.method.flatMap($0.emptyMapFraction) ?? 0) > 0 }
    excludingEmptyMaps =
      hasEmptyMaps
      ? Self.statistics(experiment, arm, reference) { record in
        metric.method.flatMap { record.result?.test?[$0]?.meansExcludingEmpty[metric.quantity] }
      }?.comparison : nil
  }

  /// As matched pairs if possible; `nil` if one of the arms has no values.
  static func statistics(
    _ experiment: Experiment, _ arm: ArmAnalysis, _ reference: ArmAnalysis, by value: (TrialRecord) -> Double?
  ) -> (comparison: GroupComparison, differences: [Double])? {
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
    return (try? compareGroups(values(referenceOutcomes), values(armOutcomes), pairs: pairs)).map {
      ($0, pairedDifferences(pairs))
    }
  }

  var verdict: Verdict {
    guard let statistics else { return .notCompared }
    if isSignificant { return direction > 0 ? .higher : .lower }
    let smallestP = statistics.smallestPossibleP ?? 0
    // The smallest possible p-value isn't significant, or isn't significant after correction.
    if smallestP >= GroupComparison.significanceLevel || statistics.p <= smallestP * (1 + 1e-9) {
      return .underpowered
    }
    return statistics.p < GroupComparison.significanceLevel ? .nominallySignificant : .notSignificant
  }

  var isSignificant: Bool { statistics?.isSignificant(adjustedP: adjustedP ?? 1) ?? false }

  /// Whether the comparison has a result or a reason why the metric can't be determined.
  var isInformative: Bool { statistics != nil || doubt != nil }

  /// The estimated shift or, if it is 0, the rank-biserial correlation: positive if the arm has higher values.
  var direction: Double {
    guard let statistics else { return 0 }
    return statistics.shift.flatMap { $0 != 0 ? $0 : nil } ?? statistics.rankBiserial
  }

  /// Improvement over the reference, in the metric's unit; negative if the arm is worse.
  var gain: Double {
    guard let statistics else { return 0 }
    let difference = statistics.shift ?? (statistics.medianB ?? 0) - (statistics.medianA ?? 0)
    let size = abs(difference) * (direction > 0 ? 1 : direction < 0 ? -1 : 0)
    return metric.quantity.higherIsBetter ? size : -size
  }

  /// Whether the difference disappears or reverses if excluded trials count as the worst.
  var dependsOnExclusions: Bool {
    guard isSignificant, let worstRank, worstRank.failuresA.count + worstRank.failuresB.count > 0 else { return false }
    return (adjustedWorstRankP ?? 1) >= GroupComparison.significanceLevel || worstRank.rankBiserial * direction <= 0
  }

  /// Whether the difference is due to the number of empty heatmaps: without them, it disappears or reverses.
  var dependsOnEmptyMaps: Bool {
    guard isSignificant, let excludingEmptyMaps else { return false }
    return excludingEmptyMaps.p >= GroupComparison.significanceLevel || (excludingEmptyMaps.shift ?? 0) * direction <= 0
  }

  /// Whether a quarter of the trials of an arm are excluded, so that findings mention it.
  var hasManyExclusions: Bool { worstRank.map { max($0.failuresA.rate, $0.failuresB.rate) >= 0.25 } ?? false }
}
