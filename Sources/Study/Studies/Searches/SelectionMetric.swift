import Evaluation
import Images

/// The validation metric that is used to select checkpoints, prune trials, rank configurations and choose the model.
package enum SelectionMetric: String, Codable, Sendable, CaseIterable {
  /// `(2 * balanced accuracy + worst-case accuracy) / 3`.
  case score

  case balancedAccuracy = "balanced_accuracy"
  case auroc
  case worstGroupAccuracy = "worst_group_accuracy"

  /// The log loss of the calibrated probabilities, whichever loss a model is trained with. On validation images, it is
  /// expressed as the likelihood `exp(-loss)`, which lies between 0 and 1 and is maximized, like the other metrics.
  case loss

  /// Returns the terms whose mean is the `score`: `[balancedAccuracy, balancedAccuracy, worstCase]`. With two classes,
  /// random guessing scores 50 %, a model that uses only a shortcut scores 67 %, and a robust model scores its
  /// accuracy.
  /// - Parameter worstCase: the lowest accuracy on a group or with a misleading region. If it is `nil`, the balanced
  ///   accuracy is the only term.
  package static func termsOfScore<Value>(balancedAccuracy: Value, worstCase: Value?) -> [Value] {
    worstCase.map { [balancedAccuracy, balancedAccuracy, $0] } ?? [balancedAccuracy]
  }

  /// Creates the metric that an experiment uses on validation images. `score` becomes `balancedAccuracy` if the
  /// experiment measures no worst case on them.
  package init(of experiment: Experiment) {
    let hasWorstCase = !experiment.validatedWorstCases.isEmpty
    self = experiment.evaluation.metric == .score && !hasWorstCase ? .balancedAccuracy : experiment.evaluation.metric
  }

  package var quantity: Metric.Quantity {
    switch self {
    case .score: .selectionScore
    case .balancedAccuracy: .balancedAccuracy
    case .auroc: .auroc
    case .worstGroupAccuracy: .worstGroupAccuracy
    case .loss: .logLoss
    }
  }

  /// The metric's column name in result files, such as `validation_auroc`.
  package var columnName: String { "validation_\(self == .loss ? "likelihood" : rawValue)" }

  /// The metric's name for use in sentences, such as `validation AUROC`.
  package var title: String {
    switch self {
    case .auroc: "validation AUROC"
    case .worstGroupAccuracy: "validation worst-group accuracy"
    case .score, .balancedAccuracy, .loss: columnName.replacing("_", with: " ")
    }
  }
}

extension Experiment {
  /// Whether the validation score includes the robust accuracy.
  package var scoreIncludesRobustness: Bool { source.hasIrrelevantRegions && !evaluation.skipsRobustness }

  /// The formula of the score on validation images.
  package var scoreDefinition: String {
    let list = validatedWorstCases.joined(separator: ", ")
    return "(2 × balanced accuracy + \(validatedWorstCases.count > 1 ? "min(\(list))" : list)) / 3"
  }

  /// The names of the accuracies whose minimum is the worst case of the score on validation images.
  fileprivate var validatedWorstCases: [String] {
    [
      source.format.hasGroupColumn ? "worst-group accuracy" : nil, scoreIncludesRobustness ? "robust accuracy" : nil,
      evaluation.validatesSwaps == true ? "swap accuracy" : nil,
    ].compactMap(\.self)
  }

  /// Whether models are chosen by their robust accuracy, which takes long to measure.
  package var comparesModelsByRobustness: Bool {
    source.hasIrrelevantRegions && (minSelectionAccuracy != nil || !evaluation.skipsRobustness)
  }

  /// An error message if the selection metric needs groups and the dataset has none; otherwise `nil`.
  var selectionMetricError: String? {
    guard evaluation.metric == .worstGroupAccuracy, !source.format.hasGroupColumn else {
      return nil
    }
    return "`metric: worst_group_accuracy` needs groups; set `group` in `data`, or choose another `metric`"
  }
}
