import Statistics
import Studies

/// The arm that does best where a shortcut misleads, if it is clearly better there than an arm that relies on the
/// shortcut, and better than chance.
package struct EffectiveMitigation: Codable, Sendable, Equatable {
  /// The shortcut, and with it the accuracy that is compared.
  package enum Target: Codable, Sendable, Equatable {
    /// The accuracy in the background of another class.
    case background

    /// The mean accuracy over the combinations of class and value.
    case column(name: String)
  }

  package let target: Target
  package let arm: String

  /// The arm that relies on the shortcut.
  package let reference: String

  package let accuracy: Double
  package let referenceAccuracy: Double

  /// The arm's accuracy on the original test images minus the reference's.
  package let originalChange: Double

  /// The gain where the shortcut misleads, minus the cost on the original images.
  private var netGain: Double { accuracy - referenceAccuracy + min(originalChange, 0) }

  private init(of target: Target, _ comparison: ArmComparison, _ test: PooledDifference) {
    self.target = target
    arm = comparison.arm.name
    reference = comparison.reference.name
    accuracy = test.arm
    referenceAccuracy = test.reference
    let experiment = comparison.experiment
    originalChange =
      ArmComparison(
        comparison.arm, with: comparison.reference, by: experiment.source.accuracyMetric, in: experiment, among: 1
      ).direction
  }

  /// Finds the mitigation for a reference with a background gap: of the arms that are significantly better under the
  /// swap, the one whose gain there exceeds its cost on the original images most.
  /// - Parameter arms: the arms that have a swap test, the reference first.
  init?(ofBackgroundAmong arms: [ArmAnalysis], in experiment: Experiment) {
    let comparisons = arms.dropFirst().map {
      ArmComparison($0, with: arms[0], by: .swapAccuracy, in: experiment, among: arms.count - 1)
    }
    let significant = comparisons.filter { comparison in
      // A model that always predicts the most frequent class reaches its share.
      let classes = comparison.arm.swappedClasses
      let largestCount = Dictionary(grouping: classes, by: \.self).values.map(\.count).max() ?? 0
      let lower = comparison.arm.estimate(of: .swapAccuracy)?.interval?.lower ?? 0
      return comparison.outcome(margin: 0) == .better && lower * Double(classes.count) > Double(largestCount)
    }
    let mitigations = significant.compactMap { comparison in
      comparison.pooled.map { EffectiveMitigation(of: .background, comparison, $0) }
    }
    guard let best = mitigations.max(by: { $0.netGain < $1.netGain }), best.netGain > 0 else { return nil }
    self = best
  }

  /// Finds the mitigation for a column; `nil` also if no arm follows it.
  init?(of analysis: ColumnAnalysis) {
    let experiment = analysis.experiment
    // The effect on the reference comes first.
    guard let follower = analysis.effects.first(where: \.isFollowed)?.arm else { return nil }
    let others = analysis.arms.filter { $0.name != follower.name && !$0.hasLostManyMoreModels(than: follower) }
    let mitigations = others.compactMap { arm -> EffectiveMitigation? in
      let comparison = ArmComparison(
        experiment.bestConfiguration(of: arm) ?? arm, with: experiment.bestConfiguration(of: follower) ?? follower,
        by: experiment.source.accuracyMetric, in: experiment.settings, among: 1)
      guard let test = comparison.balanced(over: analysis.column), test.modelVariance != nil,
        test.p * Double(others.count) < GroupComparison.significanceLevel, let minGain = test.interval?.lower,
        minGain > 0, test.reference + minGain > experiment.source.chanceAccuracy
      else { return nil }
      return EffectiveMitigation(of: .column(name: analysis.column.name), comparison, test)
    }
    guard let best = mitigations.max(by: { $0.accuracy < $1.accuracy }) else { return nil }
    self = best
  }
}
