import Studies

/// The fall of a metric from the internal test set to an external one.
package struct ExternalLoss: Codable, Sendable, Equatable {
  /// The values of an arm on the two test sets.
  package struct Change: Codable, Sendable, Equatable {
    package let arm: String
    package let own: Double
    package let external: Double

    /// Whether the fall is larger than what is usual, and than what chance explains.
    package let isLarge: Bool

    var size: Double { own - external }
  }

  package let testSet: String
  package let metric: Metric

  /// The arm whose loss was found, and then the other arms.
  package let arms: [Change]

  /// Fails unless the loss of the arm is large.
  init?(of arm: ArmAnalysis, by quantity: Metric.Quantity, from own: TestSetVerdict, to external: TestSetVerdict) {
    guard let name = external.testSet.name else { return nil }
    let scope = external.metric.scope
    // The study's own patients may have one image each.
    let metrics = [Metric(quantity, scope: scope.subtracting(.external)), Metric(quantity)]
    guard let metric = metrics.first(where: own.experiment.hasValues) else { return nil }
    let changes = ([arm] + own.experiment.arms.filter { $0.name != arm.name }).compactMap { arm -> Change? in
      guard let before = own.results(of: arm).estimate(of: metric),
        let after = external.results(of: arm).estimate(of: Metric(quantity, scope: scope))
      else { return nil }
      return Change(arm: arm.name, own: before.value, external: after.value, isLarge: after.isFarBelow(before))
    }
    guard let first = changes.first, first.arm == arm.name, first.isLarge else { return nil }
    testSet = name
    self.metric = metric
    arms = changes
  }
}
