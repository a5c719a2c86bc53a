import Studies

/// The figures of an `ArmComparison` that a conclusion quotes.
package struct Difference: Codable, Sendable, Equatable {
  package private(set) var arm: String
  package private(set) var reference: String
  package let metric: Metric

  /// The name of an external test set; `nil` for the study's own test images.
  package let testSet: String?

  package private(set) var armMean: Double?
  package private(set) var referenceMean: Double?

  /// The arm's value minus the reference's, for the models that are compared; 0 if there are none.
  package private(set) var value: Double

  package private(set) var outcome: TestDecision

  init(_ row: TestSetVerdict.Row) {
    let comparison = row.comparison
    arm = comparison.arm.name
    reference = comparison.reference.name
    metric = comparison.metric
    testSet = comparison.testSet
    armMean = comparison.armMean
    referenceMean = comparison.referenceMean
    value = comparison.direction
    outcome = row.outcome
  }

  /// - Parameter margin: see `Study.equivalenceMargin`.
  init(_ comparison: ArmComparison, margin: Double) {
    self.init(TestSetVerdict.Row(comparison: comparison, outcome: comparison.outcome(margin: margin)))
  }

  /// The improvement over the reference, in the metric's unit; negative if the arm is worse.
  package var gain: Double { metric.quantity.higherIsBetter ? value : -value }

  /// The difference of the reference from the arm.
  package var reversed: Difference {
    var other = self
    other.arm = reference
    other.reference = arm
    other.armMean = referenceMean
    other.referenceMean = armMean
    other.value = -value
    if outcome == .better { other.outcome = .worse }
    if outcome == .worse { other.outcome = .better }
    return other
  }
}
