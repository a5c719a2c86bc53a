import Conclusions
import Statistics

/// A statistical comparison of the included models of two arms by one metric.
///
/// The test depends on the design; see the manual's `statistics.md`. `summary.json` has further statistics.
public struct Comparison: Sendable {
  /// The name of the experiment.
  public let experiment: String

  /// The name of the metric, such as `robust_accuracy`.
  public let metric: String

  /// The name of the arm that is compared.
  public let arm: String

  /// The name of the arm that it is compared with.
  public let reference: String

  /// The arm's value minus the reference's, in the metric's unit; `nil` if there is no estimate.
  public let difference: Double?

  /// The 95 % confidence interval of the difference; `nil` if there are too few models.
  public let interval: ClosedRange<Double>?

  /// The two-sided p-value, adjusted for the study's comparisons (Holm, 1979); `nil` if there is no test.
  public let adjustedP: Double?

  init(_ result: ArmComparison) {
    experiment = result.experiment
    metric = result.metric.name
    arm = result.arm.name
    reference = result.reference.name
    difference = result.difference?.value
    interval = result.difference?.interval.flatMap { $0.lower <= $0.upper ? $0.lower...$0.upper : nil }
    adjustedP = result.adjustedP
  }
}
