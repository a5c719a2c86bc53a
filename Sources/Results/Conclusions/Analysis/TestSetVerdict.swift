import Statistics
import Studies

/// The outcome of each arm against the reference on one test set. It chooses no model.
package struct TestSetVerdict: Sendable {
  package struct Row: Sendable {
    package let comparison: ArmComparison
    package let outcome: TestDecision
  }

  package let experiment: ExperimentAnalysis
  package let testSet: ExperimentAnalysis.TestSet
  package let margin: Double

  /// Every judged arm except the reference, in the order of the study file.
  package let rows: [Row]

  /// - Parameter isFinished: whether the study is. Until then, looking at results would make p-values too small.
  init(_ experiment: ExperimentAnalysis, on testSet: ExperimentAnalysis.TestSet, margin: Double, isFinished: Bool) {
    self.experiment = experiment
    self.testSet = testSet
    self.margin = margin
    rows = experiment.decidingComparisons(on: testSet).map { comparison in
      let outcome = isFinished ? comparison.outcome(margin: margin) : .undecided(need: .remainingTrials)
      return Row(comparison: comparison, outcome: outcome)
    }
  }

  package var metric: Metric { testSet.metric }

  package var isExternal: Bool { testSet.name != nil }

  package var reference: ArmAnalysis { results(of: experiment.mainReference) }

  /// The reference and the arms of the rows.
  package var judgedArms: [ArmAnalysis] { [reference] + rows.map(\.comparison.arm) }

  /// The rows of the arms that may improve on the best reference. Beating one with a bad value of a list is not enough.
  var leadingRows: [Row] {
    rows.filter { row in
      guard row.comparison.reference.name != reference.name, let best = reference.mean(of: metric),
        let own = row.comparison.armMean
      else { return true }
      return metric.quantity.higherIsBetter ? own > best : own < best
    }
  }

  /// Returns an arm with its results on this test set.
  package func results(of arm: ArmAnalysis) -> ArmAnalysis {
    testSet.arms[named: arm.name] ?? arm
  }

  /// Returns the comparisons that have the given outcome, with the best arms first.
  package func comparisons(_ outcome: TestDecision) -> [ArmComparison] {
    rows.filter { $0.outcome == outcome }.map(\.comparison).sorted { $0.gain > $1.gain }
  }

  /// Returns the difference between any two arms. It agrees with their row if they have one.
  package func difference(of arm: ArmAnalysis, from other: ArmAnalysis) -> Difference {
    for row in rows {
      let names = [row.comparison.arm.name, row.comparison.reference.name]
      if names == [arm.name, other.name] { return Difference(row) }
      if names == [other.name, arm.name] { return Difference(row).reversed }
    }
    let comparison = ArmComparison(
      results(of: arm), with: results(of: other), by: metric, in: experiment.settings, among: rows.count)
    return Difference(comparison, margin: margin)
  }

  /// Returns the differences of the judged arms that are significantly better than one, the best first.
  package func improvements(over arm: ArmAnalysis) -> [Difference] {
    let all =
      arm.name == reference.name
      ? leadingRows.map(Difference.init)
      : judgedArms.filter { $0.name != arm.name }.map { difference(of: $0, from: arm) }
    return all.filter { $0.outcome == .better }.sorted { $0.gain > $1.gain }
  }

  /// Returns the difference of the best arm whose models are significantly better than those of the chosen one.
  func contradiction(of chosen: ArmAnalysis) -> Difference? {
    guard experiment.settings.isSearch else { return improvements(over: chosen).first }
    let others = judgedArms.filter { $0.name != chosen.name }
    let comparisons = others.map {
      ArmComparison($0, with: results(of: chosen), by: metric, in: experiment.settings, among: others.count)
    }
    // The question is about these very models, so that a single one of each arm is enough.
    let better = comparisons.filter { $0.isAhead && $0.adjustedP ?? 1 < GroupComparison.significanceLevel }
    return better.max { $0.gain < $1.gain }.map { Difference(Row(comparison: $0, outcome: .better)) }
  }

  /// The metric that is compared with chance, and its value by chance; `nil` if test images are meant to mislead.
  var chanceLevel: (measure: Metric, chance: Double)? {
    let source = experiment.source
    guard !source.description.hasMisleadingTestImages else { return nil }
    let candidates =
      metric.quantity == .auroc ? [metric] : [Metric(.balancedAccuracy, scope: metric.scope), .testAccuracy]
    return candidates.first(where: testSet.arms.haveValues).map {
      ($0, $0.quantity == .auroc ? 0.5 : source.chanceAccuracy)
    }
  }

  /// Returns whether an estimate of the metric of `chanceLevel` is clearly below chance.
  func isWorseThanGuessing(_ estimate: Estimate) -> Bool {
    guard let (measure, chance) = chanceLevel, experiment.source.countsPatients(in: measure) else { return false }
    return estimate.interval?.upper ?? 1 < chance
  }
}
