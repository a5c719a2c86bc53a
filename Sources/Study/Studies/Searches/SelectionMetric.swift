import Images

/// The metric by which epochs are selected, trials are pruned, configurations are ranked and the model is chosen.
package enum SelectionMetric: String, Codable, Sendable, CaseIterable {
  /// `(2 * balanced accuracy + worst-case accuracy) / 3`.
  case score

  case balancedAccuracy = "balanced_accuracy"
  case auroc
  case worstGroupAccuracy = "worst_group_accuracy"

  /// The classification loss. On validation images, it is expressed as the likelihood `exp(-loss)`, which lies between
  /// 0 and 1 and is maximized, like the other metrics.
  case loss

  /// Returns the terms whose mean is the `score`. With two classes, guessing gets 50 %, a model that reads only a
  /// shortcut 67 %, and a robust model its accuracy.
  /// - Parameter worstCase: the lowest accuracy on a group or with a misleading region; `nil` if none is measured.
  package static func termsOfScore<Value>(balancedAccuracy: Value, worstCase: Value?) -> [Value] {
    worstCase.map { [balancedAccuracy, balancedAccuracy, $0] } ?? [balancedAccuracy]
  }

  /// Creates the metric of an experiment on validation images. Without a worst case, the score is the balanced
  /// accuracy.
  package init(of experiment: Experiment) {
    let hasWorstCase = experiment.scoresRobustness || experiment.source.format.hasGroupColumn
    self = experiment.evaluation.metric == .score && !hasWorstCase ? .balancedAccuracy : experiment.evaluation.metric
  }

  /// The name of the metric on validation images, as a column of a file.
  package var columnName: String { "validation_\(self == .loss ? "likelihood" : rawValue)" }

  /// The name of the metric on validation images, in a sentence.
  package var title: String {
    switch self {
    case .auroc: "validation AUROC"
    case .worstGroupAccuracy: "validation worst-group accuracy"
    case .score, .balancedAccuracy, .loss: columnName.replacing("_", with: " ")
    }
  }
}

extension Experiment {
  /// Whether the robust accuracy is a part of the score.
  package var scoresRobustness: Bool { source.mayHaveIrrelevantRegions && !evaluation.skipsRobustness }

  /// The formula of the score on validation images.
  package var scoreDefinition: String {
    let withGroups = scoresRobustness ? "min(worst-group accuracy, robust accuracy)" : "worst-group accuracy"
    return "(2 × balanced accuracy + \(source.format.hasGroupColumn ? withGroups : "robust accuracy")) / 3"
  }

  package func hasSameValidationScore(as other: Experiment) -> Bool {
    SelectionMetric(of: self) == SelectionMetric(of: other) && scoresRobustness == other.scoresRobustness
      && source.customDataset?.group?.digest == other.source.customDataset?.group?.digest
  }

  /// Whether models are chosen by their robust accuracy, which takes long to measure.
  package var comparesModelsByRobustness: Bool {
    source.mayHaveIrrelevantRegions && (minSelectionAccuracy != nil || !evaluation.skipsRobustness)
  }

  /// An error message if the dataset lacks what the metric needs. Before the images are read, there are no classes.
  var selectionMetricError: String? {
    guard evaluation.metric == .worstGroupAccuracy, !source.format.classes.isEmpty, !source.format.hasGroupColumn else {
      return nil
    }
    return "`metric: worst_group_accuracy` needs groups; set `group` in `data`, or choose another `metric`"
  }
}
