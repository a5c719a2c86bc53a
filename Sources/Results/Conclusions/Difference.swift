import Statistics
import Studies

/// The figures of an `ArmComparison`, as a conclusion quotes them and `summary.json` stores them.
package struct Difference: Encodable, Sendable, Equatable {
  package let experiment: String
  package let metric: Metric

  /// The name of an external test set; `nil` for the study's own test images.
  package let testSet: String?

  package let arm: String
  package let reference: String
  package let armMean: Double?
  package let referenceMean: Double?

  /// The arm's value minus the reference's, for the models that are compared, and the ends of its 95 % interval.
  package let difference: Double?
  package let differenceLower: Double?
  package let differenceUpper: Double?

  package let p: Double?
  package let pHolm: Double?
  package let role: ArmComparison.Role
  package let verdict: Verdict
  package let reason: Verdict.Reason?

  package init(_ comparison: ArmComparison) {
    experiment = comparison.experiment
    metric = comparison.metric
    testSet = comparison.testSet
    arm = comparison.arm.name
    reference = comparison.reference.name
    armMean = comparison.armMean
    referenceMean = comparison.referenceMean
    difference = comparison.difference?.value
    differenceLower = comparison.difference?.interval?.lower
    differenceUpper = comparison.difference?.interval?.upper
    p = comparison.test?.p
    pHolm = comparison.adjustedP
    role = comparison.role
    verdict = comparison.verdict
    reason = verdict.reason
  }
}
