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
  ///   - outcomes: those of at least one validation image.
  ///   - misledAccuracy: the lowest accuracy with misleading regions; `nil` if none was measured.
  package init(_ metric: SelectionMetric, of outcomes: Outcomes, misledAccuracy: Double?) {
    let balanced = (outcomes.balancedAccuracy ?? outcomes.accuracy)?.value ?? 0
    let worstCase = [outcomes.worstGroupAccuracy?.value, misledAccuracy].compactMap(\.self).min()
    let score = SelectionMetric.termsOfScore(balancedAccuracy: balanced, worstCase: worstCase).mean
    let value = metric == .score ? score : metric.quantity.score(of: outcomes)?.value
    // The balanced accuracy is the fallback if there are too few validation images for the metric. A
    // `SampleRequirement` has already warned the user in that case.
    self.init(metric, value: metric == .loss ? exp(-(value ?? .infinity)) : value ?? balanced)
  }
}

extension TrialRecord {
  /// The `ValidationScore` in the tested epoch or, for a pruned trial, in the last one; `nil` if there is none.
  package var selectionValue: Double? { isValidated ? result?.selectedEpoch?.score.value : nil }
}
