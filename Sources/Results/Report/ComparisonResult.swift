import Conclusions
import Statistics
import TrialResults

/// The main numbers of a comparison of two arms, for programs. `summary.json` has all of them.
package struct ComparisonResult: Sendable {
  package let experiment: String
  package let metric: String
  package let arm: String
  package let reference: String

  /// The name of an external test set; `nil` for the study's own test images.
  package let testSet: String?

  /// The means of all included models; `nil` if the arm has no value.
  package let armMean: Double?

  package let referenceMean: Double?

  /// The arm's value minus the reference's; `nil` if the test has no estimate.
  package let difference: Estimate?

  /// The two-sided p-value; `nil` if the arms could not be compared.
  package let p: Double?

  /// The p-value after the correction for multiple comparisons; `nil` if the arms could not be compared.
  package let adjustedP: Double?

  /// Whether the study had this comparison before its result was known.
  package let isPlanned: Bool

  /// What the test is based on, such as "30 matched pairs".
  package let sampleSizes: String

  init(_ comparison: ArmComparison) {
    experiment = comparison.experiment.name
    metric = comparison.metric.name
    arm = comparison.arm.name
    reference = comparison.reference.name
    testSet = comparison.testSet
    armMean = comparison.armMean
    referenceMean = comparison.referenceMean
    difference = comparison.effect?.difference
    p = comparison.effect?.p
    adjustedP = comparison.adjustedP
    isPlanned = comparison.isPlanned
    sampleSizes = comparison.sampleSizes
  }
}

extension StudyReport {
  /// The trials by their number, with the metrics of patients and external test sets.
  package var completedRecords: [TrialRecord] { analysis.records }

  package var comparisonResults: [ComparisonResult] { analysis.comparisons.map { ComparisonResult($0) } }
}
