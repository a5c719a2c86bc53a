/// The metric on validation images by which some models are ranked.
package enum SelectionMetric: String, Codable, Sendable {
  case robustAccuracy = "validation_robust_accuracy"
  case balancedAccuracy = "validation_balanced_accuracy"
  case accuracy = "validation_accuracy"

  /// Chooses the robust accuracy if the masks allow a reliable estimate of it for all models.
  init(for models: [TrialRecord]) {
    let isRobust = models.allSatisfy { model in
      model.result?.robustness?.unreliability == nil && model.result?.selectedEpoch?.robustAccuracy != nil
    }
    self =
      if isRobust, !models.isEmpty {
        .robustAccuracy
      } else if models.contains(where: { $0.result?.selectedEpoch?.balancedAccuracy != nil }) {
        .balancedAccuracy
      } else {
        .accuracy
      }
  }

  package var title: String { rawValue.replacing("_", with: " ") }

  /// Returns the value in the tested epoch or, for a pruned trial, in the last one, 0...1; `nil` if there is none.
  package func value(of record: TrialRecord) -> Double? {
    guard record.isValidated, let epoch = record.result?.selectedEpoch else { return nil }
    return self == .robustAccuracy ? epoch.robustAccuracy : epoch.balancedAccuracy ?? epoch.validationAccuracy
  }
}
