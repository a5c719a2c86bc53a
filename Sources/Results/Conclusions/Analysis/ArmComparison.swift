import Attribution
import Statistics
import Studies
import TrialResults

/// The comparison of two arms by one metric. This type is used for verdicts, for comparing means over labels, and for
/// choosing the model.
package struct ArmComparison: Sendable {
  /// An arm and its reference, on one label and one test set.
  package typealias Pair = (arm: ArmAnalysis, reference: ArmAnalysis)

  /// The purpose of a comparison, which decides how its p-value is corrected.
  package enum Role: String, Encodable, Sendable {
    /// A comparison that answers the study's main question. Its p-value is corrected only for the number of primary
    /// comparisons.
    case primary

    /// A comparison that is not about the study's main question. Its p-value is corrected for the number of all
    /// comparisons.
    case secondary

    /// A comparison that `heatsweep compare` makes on request, and that the study had not planned.
    case exploratory

    /// A comparison by which the model for `heatsweep predict` is chosen. It compares the particular models that were
    /// trained, and makes no claim about their training methods in general. It can therefore be decided with one model
    /// per arm, and for the winner of a search.
    case choice
  }

  /// The name of the experiment. For a comparison of means over labels, it is the experiment's name in the study file,
  /// without a label.
  package let experiment: String

  package let metric: Metric
  package let role: Role

  /// Whether models with the same seed are compared in pairs.
  package let isMatched: Bool

  /// The test of the arm's mean minus the reference's; `nil` if an arm has no values.
  package let test: PooledDifference?

  /// The p-value after the correction for multiple comparisons. It is `nil` if `test` is `nil`, and until
  /// `decided(margin:otherCount:isFinished:)` has set it.
  package fileprivate(set) var adjustedP: Double?

  package fileprivate(set) var verdict = Verdict.undecided(.pending)

  /// The effective number of patients that equivalence needs, if the interval is within the margin and only these are
  /// lacking.
  package fileprivate(set) var patientsForEquivalence: Int?

  private let pairs: [Pair]

  /// - Parameter pairs: a single pair of arms or, to compare the arms' means over several labels, one pair per label.
  package init(_ pairs: [Pair], by metric: Metric, experiment: String, role: Role) {
    self.pairs = pairs
    self.metric = metric
    self.experiment = experiment
    self.role = role
    isMatched = pairs.allSatisfy { $0.arm.isMatched(with: $0.reference) }
    test = Self.test(pairs, isMatched: isMatched) { $0.scores(of: metric) }
  }

  private static func test(_ pairs: [Pair], isMatched: Bool, scores: (ArmAnalysis) -> ModelScores) -> PooledDifference?
  {
    let labels = LabelMean(pairs.map { [$0.arm, $0.reference] })
    func mean(of own: (Pair) -> ArmAnalysis, beside other: (Pair) -> ArmAnalysis) -> ModelScores? {
      labels.mean(of: pairs.map { isMatched ? scores(own($0)).matched(with: scores(other($0))) : scores(own($0)) })
    }
    guard let arm = mean(of: \.arm, beside: \.reference), let reference = mean(of: \.reference, beside: \.arm) else {
      return nil
    }
    return PooledDifference(arm, minus: reference, isMatched: isMatched)
  }

  /// The two compared arms. If means over labels are compared, these are the arms of the first label.
  package var arm: ArmAnalysis { pairs[0].arm }
  package var reference: ArmAnalysis { pairs[0].reference }

  package var armMean: Double? { pairs.compactMap { $0.arm.mean(of: metric) }.mean }
  package var referenceMean: Double? { pairs.compactMap { $0.reference.mean(of: metric) }.mean }

  package var labelCount: Int { pairs.count }

  /// The name of an external test set; `nil` for the study's own test images.
  package var testSet: String? { arm.testSet }

  /// The arm's mean minus the reference's mean; `nil` without a test. A confidence interval of zero width is omitted,
  /// since it would suggest that the difference is known exactly.
  package var difference: Estimate? {
    test.map { $0.difference.interval?.hasWidth == true ? $0.difference : Estimate(value: $0.difference.value) }
  }

  /// The improvement over the reference, in the metric's unit; negative if the arm is worse, and 0 without a test.
  package var gain: Double { (difference?.value ?? 0) * (metric.quantity.higherIsBetter ? 1 : -1) }

  /// The better and the worse arm; `nil` unless the verdict tells them apart.
  package var outcome: (winner: ArmAnalysis, loser: ArmAnalysis)? {
    verdict == .better ? (arm, reference) : verdict == .worse ? (reference, arm) : nil
  }

  fileprivate func verdict(margin: Double) -> Verdict {
    guard let test, let adjustedP else { return .undecided(.noValues) }
    guard role == .exploratory || !pairs.contains(where: { $0.arm.undecidableMetrics.contains(metric) }) else {
      return .undecided(.unreliableMasks)
    }
    // Arms that have their lists in common show the effect of the values, or are compared at equal values.
    guard role == .choice || arm.isSelected || arm.isNamed || arm.settings.sharesLists(with: reference.settings) else {
      return .undecided(.notSelected)
    }
    guard role == .choice || !pairs.contains(where: { $0.arm.isOptimistic || $0.reference.isOptimistic }) else {
      return .undecided(.optimistic)
    }
    guard let modelVariance = test.modelVariance ?? (role == .choice ? 0 : nil) else { return .undecided(.fewModels) }
    // An arm is not declared better if its lead may be due to the exclusion of its bad models, or to a value that is
    // only an upper bound.
    let isBehind = gain < 0 && adjustedP < significanceLevel
    let ordered = pairs.map { (leader: isBehind ? $0.reference : $0.arm, other: isBehind ? $0.arm : $0.reference) }
    let hasLostModels = ordered.contains { $0.leader.hasLostManyMoreModels(than: $0.other) }
    let restsOnBound = ordered.contains {
      $0.leader.isUpperBound(metric) || (adjustedP >= significanceLevel && $0.other.isUpperBound(metric))
    }
    guard role == .choice || !restsOnBound else { return .undecided(.upperBound) }
    if adjustedP < significanceLevel {
      guard !isDueToEmptyHeatmaps else { return .undecided(.emptyHeatmaps) }
      return hasLostModels ? .undecided(.lostModels) : gain > 0 ? .better : .worse
    }
    guard isWithin(margin) else {
      return .undecided(modelVariance < test.patientVariance ?? 0 ? .fewPatients : .fewModels)
    }
    guard test.effectiveCount.rounded() >= Self.minPatientCount(for: margin) else { return .undecided(.fewPatients) }
    return hasLostModels ? .undecided(.lostModels) : .equivalent
  }

  fileprivate func isWithin(_ margin: Double) -> Bool {
    test?.difference.interval.map { -margin < $0.lower && $0.upper < margin } == true
  }

  /// Even if two arms agree on all n test patients, they may disagree on a fraction of up to 3 / n of the population
  /// (the rule of three).
  fileprivate static func minPatientCount(for margin: Double) -> Double { (3 / margin).rounded() }

  /// Whether further seeds would give other models.
  package var gainsFromSeeds: Bool { !(arm.included + reference.included).allSatisfy(\.trial.settings.isDeterministic) }

  /// Whether the arm leads only as it must: its reference is misled by an edit that the arm cannot see.
  package var isBetterByConstruction: Bool {
    verdict == .better
      && pairs.allSatisfy { $0.arm.cannotSeeEdit(of: metric) && !$0.reference.cannotSeeEdit(of: metric) }
  }

  /// Whether the difference in a heatmap metric loses its significance or changes its sign when empty heatmaps are left
  /// out. Normally, an empty heatmap counts with the value 0.
  private var isDueToEmptyHeatmaps: Bool {
    guard let method = metric.method else { return false }
    // Only the fraction of a heatmap on a region is 0 for an empty one.
    let isFraction = metric.quantity == .inside || metric.quantity.regionName != nil
    let filled = Self.test(pairs, isMatched: isMatched) { arm in
      var scores = arm.table.scores(of: isFraction ? arm.included : [], by: metric) { $0.withHeatmaps(by: method) }
      // The patients vary as they do for all heatmaps, which is also known of results from earlier releases.
      let all = arm.scores(of: metric)
      scores.observationCount = all.observationCount
      for (replicate, own) in scores.byReplicate {
        scores.byReplicate[replicate] = all.byReplicate[replicate]
        scores.byReplicate[replicate]?.value = own.value
      }
      return scores
    }
    guard let filled else {
      return (gain > 0 ? arm : reference).emptyMapFraction(method) ?? 0 > ArmAnalysis.maxEmptyMapFraction
    }
    return filled.p >= significanceLevel || filled.difference.value * (difference?.value ?? 0) <= 0
  }
}

extension [ArmComparison] {
  /// Returns the comparisons with Holm's correction and with their verdicts.
  ///
  /// Primary comparisons are corrected only for the number of primary comparisons, so that secondary
  /// comparisons do not change their p-values. Comparisons on the study's own test images and comparisons on external
  /// test sets are corrected separately, so that a later external test does not change earlier verdicts.
  /// - Parameters:
  ///   - margin: see `Study.equivalenceMargin`.
  ///   - otherCount: the number of additional tests that are not in this array but count in the correction, each with
  ///     p = 1.
  ///   - isFinished: `false` while trials are pending, which leaves all comparisons undecided.
  package func decided(margin: Double, otherCount: Int = 0, isFinished: Bool) -> [ArmComparison] {
    var decided = self
    for family in Dictionary(grouping: indices, by: { self[$0].testSet == nil }).values {
      for members in [family, family.filter { self[$0].role == .primary }] {
        // `holm` only throws for values outside 0...1, which the test does not return.
        let adjusted = try? holm(members.map { self[$0].test?.p } + repeatElement(1, count: otherCount))
        for (index, p) in zip(members, adjusted ?? []) { decided[index].adjustedP = p }
      }
    }
    for index in indices where isFinished {
      decided[index].verdict = decided[index].verdict(margin: margin)
      guard decided[index].verdict.reason == .fewPatients, self[index].isWithin(margin) else { continue }
      decided[index].patientsForEquivalence = Int(exactly: ArmComparison.minPatientCount(for: margin))
    }
    return decided
  }
}

extension ArmAnalysis {
  /// Returns whether models with the same replicate number differ only in the settings of the two arms.
  fileprivate func isMatched(with other: ArmAnalysis) -> Bool {
    // The winners of two searches may come from different `Trial.round`s, and then have different replicate numbers.
    let replicates = [self, other].map { Set($0.representatives.map(\.trial.replicate)) }
    let roundsDiffer = (winner ?? other.winner) != nil && replicates[0] != replicates[1]
    return (isFinal && other.isFinal) || (settings.isMatched(with: other.settings) && !roundsDiffer)
  }
}
