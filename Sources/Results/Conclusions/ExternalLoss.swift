import Statistics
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

  /// The number of classes that both test sets have, of which the values are; `nil` if they have the same ones.
  package let commonClassCount: Int?

  /// The arm whose loss was found, and then the other arms.
  package let arms: [Change]

  /// Fails unless the loss of the arm is large.
  init?(of arm: ArmAnalysis, by quantity: Metric.Quantity, from own: TestSetVerdict, to external: TestSetVerdict) {
    guard let name = external.testSet.name else { return nil }
    let scope = external.metric.scope
    // The study's own patients may have one image each.
    let metrics = [Metric(quantity, scope: scope.subtracting(.external)), Metric(quantity)]
    guard let metric = metrics.first(where: own.experiment.hasValues) else { return nil }
    // Classes differ in their difficulty.
    let classes = [own, external].map { verdict in
      let results = verdict.results(of: arm)
      return Set(results.included.flatMap { results.tested($0)?.predictions.trueClasses ?? [] })
    }
    let common = classes[0].isEmpty || classes[0] == classes[1] ? nil : classes[0].intersection(classes[1])
    func estimate(of arm: ArmAnalysis, by metric: Metric) -> Estimate? {
      guard let common else { return arm.estimate(of: metric) }
      return arm.testSets.scores(of: arm.included, by: metric, classes: common).mean()
    }

    let changes = ([arm] + own.experiment.arms.filter { $0.name != arm.name }).compactMap { arm -> Change? in
      guard let before = estimate(of: own.results(of: arm), by: metric),
        let after = estimate(of: external.results(of: arm), by: Metric(quantity, scope: scope))
      else { return nil }
      return Change(arm: arm.name, own: before.value, external: after.value, isLarge: after.isFarBelow(before))
    }
    guard let first = changes.first, first.arm == arm.name, first.isLarge else { return nil }
    testSet = name
    self.metric = metric
    arms = changes
    commonClassCount = common?.count
  }
}
