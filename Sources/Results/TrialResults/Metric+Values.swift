import Statistics
import Studies

extension Metric {
  /// Returns the metric of a trial; `nil` if the model was not tested or the metric is undefined for all test images.
  package func value(of record: TrialRecord) -> Double? {
    needsTestSets(in: record.trial.experiment.source) ? record.scopedMetrics[self] : record.result.flatMap(value)
  }

  /// Returns whether the metric is missing from a `TrialResult`, and must be computed by `TestSets.completing(_:)`.
  package func needsTestSets(in source: ImageSource) -> Bool {
    !scope.isEmpty || isPooled(in: source)
  }

  /// The metrics that are a minimum over classes or groups. In a cross-validation, they are computed once from the
  /// pooled predictions of all folds. The mean of the folds' separate minima would be biased, and could be far below
  /// the accuracy of every class or group.
  package static let pooledOverFolds = [Metric(.worstClassAccuracy), Metric(.worstGroupAccuracy)]

  /// Returns whether the metric is computed from `PooledPredictions`. For the user's own images, the worst-group
  /// accuracy is computed that way even without folds, since only `PooledPredictions` leaves out groups with too few
  /// patients.
  func isPooled(in source: ImageSource) -> Bool {
    (quantity == .worstClassAccuracy && source.foldCount != nil)
      || (quantity == .worstGroupAccuracy && source.customDataset != nil)
  }

  package func value(of result: TrialResult) -> Double? {
    guard scope.isEmpty, let test = result.test else { return nil }
    if let method { return test[method]?.value(of: quantity) }
    if let variant = quantity.variant {
      let outcome = result.variantResults?[variant]
      return quantity.isFlipRate ? outcome?.flipRate : outcome?.accuracy
    }
    let robustness = result.robustness
    return switch quantity {
    case .testAccuracy: test.accuracy
    case .robustAccuracy: robustness?.robustAccuracy
    case .accuracyRegionRemoved: robustness?.accuracyRegionRemoved
    case .accuracyRegionAdded: robustness?.accuracyRegionAdded
    case .swapAccuracy, .swapControlAccuracy: result.swap?[quantity]?.accuracy?.value
    case .logLoss: result.classifierPredictions?.linearizedLogLoss?.value
    case .worstClassAccuracy: result.testByClass.values.map(\.accuracy).min()
    case .worstGroupAccuracy: robustness?.accuracyByGroup.values.min()
    default: result.predictionMetrics?.overall[quantity]?.value
    }
  }
}
