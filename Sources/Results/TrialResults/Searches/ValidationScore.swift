import Foundation
import Statistics
import Studies

/// The validation metric that is used to select the best epoch, to prune trials and to rank configurations.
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
  ///   - classes: the true class of each validation image.
  ///   - subgroups: the image indices of each subgroup that is large enough for the worst-group accuracy; empty without
  ///     groups.
  ///   - misledAccuracy: the lowest accuracy with misleading regions; `nil` if none was measured.
  package init(
    _ metric: SelectionMetric, decisions: [Decision], classes: [Int], subgroups: [[Int]], misledAccuracy: Double?
  ) {
    let areCorrect = zip(decisions, classes).map { $0.classIndex == $1 }
    let balanced = balancedAccuracy(areCorrect, classes: classes)
    let worstGroup = subgroups.map { images in Double(images.count { areCorrect[$0] }) / Double(images.count) }.min()
    let worstCase = [worstGroup, misledAccuracy].compactMap(\.self).min()
    let value: Double? =
      switch metric {
      case .score: SelectionMetric.termsOfScore(balancedAccuracy: balanced, worstCase: worstCase).mean
      case .balancedAccuracy: balanced
      case .auroc: ClassifierPredictions(decisions, trueClasses: classes)?.auroc.overall?.value
      case .worstGroupAccuracy: worstGroup
      case .loss: ClassifierPredictions(decisions, trueClasses: classes)?.linearizedLogLoss.map { exp(-$0.value) } ?? 0
      }
    // The balanced accuracy is the fallback if there are too few validation images for the metric. A
    // `SampleRequirement` has already warned the user in that case.
    self.init(metric, value: value ?? balanced)
  }
}

extension TrialRecord {
  /// The `ValidationScore` in the tested epoch or, for a pruned trial, in the last one; `nil` if there is none.
  package var selectionValue: Double? { isValidated ? result?.selectedEpoch?.score.value : nil }
}
