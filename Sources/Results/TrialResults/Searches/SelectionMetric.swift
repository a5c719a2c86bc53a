import Statistics
import Studies

/// The metric on validation images by which the sampler, the pruner and the ranking compare models.
package enum SelectionMetric: String, Codable, Sendable {
  /// The mean of the balanced accuracy and the worst case; see `ValidationScore`.
  case score = "validation_score"

  case balancedAccuracy = "validation_balanced_accuracy"

  /// Creates the metric of an experiment. It depends on no result, so that it is known before the first trial.
  /// - Parameter records: stored results, whose metric leaves out the groups if they are from version 2.0.
  package init(of experiment: Experiment, records: [TrialRecord] = []) {
    let countsGroups =
      experiment.source.format.hasGroupColumn && records.allSatisfy { $0.epochs.first.map { $0.score != nil } ?? true }
    self = experiment.scoresRobustness || countsGroups ? .score : .balancedAccuracy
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

extension EpochResult {
  /// Returns the `SelectionMetric` of an experiment, 0...1.
  package func selectionValue(in experiment: Experiment) -> Double {
    if let score { return score.value }
    // Stored searches keep the ranking by which version 2.0 has chosen their winners.
    let accuracy = balancedAccuracy ?? validationAccuracy
    guard let robustAccuracy, experiment.scoresRobustness else { return accuracy }
    let interval = wilsonInterval(accuracy, observations: Double(experiment.images.validation))
    return (accuracy + (interval.lower > experiment.source.chanceAccuracy ? robustAccuracy : 0)) / 2
  }

  /// Returns the value that a pruner compares. All models that may be untrained are tied, so that none prunes another.
  package func pruningValue(in experiment: Experiment) -> Double {
    score?.isUntrained == true ? 0 : selectionValue(in: experiment)
  }
}

extension TrialRecord {
  /// The `SelectionMetric` in the tested epoch or, for a pruned trial, in the last one; `nil` if there is none.
  package var selectionValue: Double? {
    isValidated ? result?.selectedEpoch?.selectionValue(in: trial.experiment) : nil
  }
}
