import Foundation
import Statistics
import Studies

/// The one number by which epochs are selected, trials are pruned and configurations are ranked.
package struct ValidationScore: Codable, Sendable, Equatable {
  package let metric: SelectionMetric

  /// The value of the metric on the validation images, from 0 to 1. Higher is better.
  package let value: Double

  package init(_ metric: SelectionMetric, value: Double) {
    self.metric = metric
    self.value = value
  }

  /// - Parameters:
  ///   - decisions: the decision on each validation image; at least one.
  ///   - classes: the true class of each.
  ///   - subgroups: the images of each subgroup that counts; empty without groups.
  ///   - robustAccuracy: `nil` without masks.
  package init(
    _ metric: SelectionMetric, decisions: [Decision], classes: [Int], subgroups: [[Int]], robustAccuracy: Double?,
    loss: Double
  ) {
    let areCorrect = zip(decisions, classes).map { $0.classIndex == $1 }
    let balanced = balancedAccuracy(areCorrect, classes: classes)
    let worstGroup = subgroups.map { images in Double(images.count { areCorrect[$0] }) / Double(images.count) }.min()
    let worstCase = [worstGroup, robustAccuracy].compactMap(\.self).min()
    let value: Double? =
      switch metric {
      case .score: SelectionMetric.termsOfScore(balancedAccuracy: balanced, worstCase: worstCase).mean
      case .balancedAccuracy: balanced
      case .auroc: ClassifierPredictions(decisions, trueClasses: classes)?.auroc.overall?.value
      case .worstGroupAccuracy: worstGroup
      case .loss: loss.isFinite ? min(exp(-loss), 1) : 0
      }
    // If the validation images are too few for the metric, a `SampleRequirement` has warned of that.
    self.init(metric, value: value ?? balanced)
  }
}

extension TrialRecord {
  /// The `ValidationScore` in the tested epoch or, for a pruned trial, in the last one; `nil` if there is none.
  package var selectionValue: Double? { isValidated ? result?.selectedEpoch?.score.value : nil }
}
