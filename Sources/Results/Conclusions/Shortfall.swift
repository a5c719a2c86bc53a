import Statistics
import Studies

/// A failure of an arm: on the study's own test images or on edited variants of them, its model gets far fewer right
/// than that of another arm.
///
/// It is found whichever comparisons were planned, and so it is exploratory. It is about the very models that `predict`
/// would use, and not about their methods: only the test images add uncertainty, and one model per arm is enough.
package struct Shortfall: Codable, Sendable, Equatable {
  package let metric: Metric

  /// The arm that fails.
  package let arm: String

  package let accuracy: Double

  /// The arm that does not.
  package let otherArm: String

  package let otherAccuracy: Double

  /// Whether the accuracies are upper bounds, since a part of the shortcut may have remained in the edited images.
  package let isUpperBound: Bool

  /// The minimum difference in accuracy. Smaller ones are a matter for planned comparisons.
  static let minGap = 0.2

  /// Fails unless the accuracies differ by `minGap`, their 95 % intervals do not overlap, and that of the other model
  /// is above chance. Both are measured on the folds that they have in common.
  init?(of model: ArmAccuracies, behind other: ArmAccuracies, by metric: Metric) {
    let folds = model.folds(with: metric).intersection(other.folds(with: metric))
    guard let own = model.accuracy(metric, on: folds), let better = other.accuracy(metric, on: folds),
      better - own > Self.minGap - 1e-9, !other.isOverestimated(metric),
      let upper = model.interval(of: metric, on: folds)?.upper,
      let lower = other.interval(of: metric, on: folds)?.lower, lower > max(upper, other.chance(of: metric))
    else { return nil }
    self.metric = metric
    arm = model.name
    accuracy = own
    otherArm = other.name
    otherAccuracy = better
    isUpperBound = model.isUpperBound(metric) || other.isUpperBound(metric)
  }
}
