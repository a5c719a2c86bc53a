import Statistics
import Studies
import TrialResults

/// Something that an experiment has found. The cases are in the order of their importance.
package enum Finding: Encodable, Sendable, Equatable {
  /// Trials are pending.
  case incomplete(trials: TrialCounts)

  /// No trial has given a model with results.
  case noModels(trials: TrialCounts)

  /// No arm is significantly better than chance. The value is that of the best arm, and `isBelow` says whether even
  /// that one is significantly worse than chance.
  case chance(metric: Metric, value: Double, chance: Double, isBelow: Bool)

  case shortcut(shortcut: Shortcut)
  case generalizationGap(gap: GeneralizationGap)

  /// Some properties of the images reveal the class, with too few exceptions to test whether the models rely on them.
  case confounded(experiment: String, properties: [String])

  /// The most promising arm against its reference.
  case comparison(difference: Difference)

  /// The value of an arm, if there is nothing to compare it with.
  case result(arm: String, metric: Metric, estimate: Estimate)

  /// The name of the experiment or label that a finding about a shortcut or a gap concerns; otherwise `nil`.
  package var experiment: String? {
    switch self {
    case .shortcut(let shortcut): shortcut.experiment
    case .generalizationGap(let gap): gap.experiment
    case .confounded(let experiment, _): experiment
    case .incomplete, .noModels, .chance, .comparison, .result: nil
    }
  }

  /// Whether the best arm is nearer to perfection than to chance, and the test set still cannot rule out that it
  /// guesses.
  package var needsMoreTestImages: Bool {
    if case .chance(_, let value, let chance, _) = self { value > (1 + chance) / 2 } else { false }
  }
}
