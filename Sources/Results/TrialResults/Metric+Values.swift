import Statistics
import Studies

extension Metric {
  /// Returns the metric of a trial; `nil` if the model was not tested or the metric is undefined for all test images.
  package func value(of record: TrialRecord) -> Double? {
    needsTestSets(in: record.trial.experiment.source) ? record.scopedMetrics[self] : record.result.flatMap(value)
  }

  /// Returns whether a model's result does not contain the metric, which `TestSets.completing(_:)` then adds.
  package func needsTestSets(in source: ImageSource) -> Bool {
    !scope.isEmpty || isPooled(in: source)
  }

  /// The metrics that are a minimum over parts of the test images. The folds of a cross-validation share one value,
  /// since the mean of their own minima can be far below the accuracy on every part.
  package static let pooledOverFolds = [Metric(.worstClassAccuracy), Metric(.worstGroupAccuracy)]

  /// Returns whether the value comes from `PooledPredictions`. Even without folds, only these know the small groups.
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
