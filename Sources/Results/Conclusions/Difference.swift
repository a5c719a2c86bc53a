import Statistics
import Studies

/// The numbers of an `ArmComparison`, in the form in which a conclusion quotes them and `summary.json` stores them.
package struct Difference: Encodable, Sendable, Equatable {
  package let experiment: String
  package let metric: Metric

  /// The name of an external test set; `nil` for the study's own test images.
  package let testSet: String?

  package let arm: String
  package let reference: String
  package let armMean: Double?
  package let referenceMean: Double?

  /// The arm's mean minus the reference's mean, and the ends of the difference's 95 % confidence interval. In a matched
  /// comparison, only models that have a partner in the other arm count.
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
