import Studies

/// The metric on validation images by which the sampler, the pruner and the ranking compare models.
package enum SelectionMetric: String, Codable, Sendable {
  /// The mean of the balanced accuracy and the worst case; see `ValidationScore`.
  case score = "validation_score"

  case balancedAccuracy = "validation_balanced_accuracy"

  /// Creates the metric of an experiment. It depends on no result, so that it is known before the first trial.
  package init(of experiment: Experiment) {
    self = experiment.scoresRobustness || experiment.source.format.hasGroupColumn ? .score : .balancedAccuracy
  }

  package var title: String { rawValue.replacing("_", with: " ") }
}

extension Experiment {
  /// Whether the robust accuracy is a part of the `ValidationScore`.
  package var scoresRobustness: Bool { source.mayHaveIrrelevantRegions && !evaluation.skipsRobustness }

  /// The definition of `SelectionMetric.score`, as a phrase.
  package var scoreDefinition: String {
    guard source.format.hasGroupColumn else { return "the mean of balanced and robust accuracy" }
    return "the mean of balanced and worst-group accuracy"
      + (scoresRobustness ? ", or robust accuracy if that is lower" : "")
  }

  package func hasSameValidationScore(as other: Experiment) -> Bool {
    scoresRobustness == other.scoresRobustness
      && source.customDataset?.group?.digest == other.source.customDataset?.group?.digest
  }

  /// Whether models are chosen by their robust accuracy, which takes long to measure.
  package var comparesModelsByRobustness: Bool {
    source.mayHaveIrrelevantRegions && (minSelectionAccuracy != nil || !evaluation.skipsRobustness)
  }
}

extension TrialRecord {
  /// The `SelectionMetric` in the tested epoch or, for a pruned trial, in the last one; `nil` if there is none.
  package var selectionValue: Double? {
    isValidated ? result?.selectedEpoch?.score.value : nil
  }
}
