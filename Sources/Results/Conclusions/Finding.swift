import Statistics
import Studies
import TrialResults

/// Something that an experiment has found. The cases are in the order of their importance.
package enum Finding: Encodable, Sendable, Equatable {
  /// Trials are pending.
  case incomplete(trials: TrialCounts)

  /// No trial has given a model with results.
  case noModels(trials: TrialCounts)

  /// No arm is significantly better than chance. `value` is the best arm's mean, and `isBelow` is true if even the best
  /// arm is significantly worse than chance.
  case chance(metric: Metric, value: Double, chance: Double, isBelow: Bool)

  case shortcut(shortcut: Shortcut)

  /// The largest cues of an arm.
  case follows(following: Following)
  case generalizationGap(gap: GeneralizationGap)

  /// Some properties of the images predict the class, with too few exceptions to test whether the models rely on those
  /// properties.
  case confounded(experiment: String, properties: [String])

  /// The comparison of the most promising arm with its reference; see `TaskAnalysis.leadingComparison`.
  case comparison(difference: Difference)

  /// The result of a single arm, which is reported if no two arms can be compared.
  case result(arm: String, metric: Metric, estimate: Estimate)

  /// The name of the experiment or label that the finding is about; `nil` if it is about all.
  package var experiment: String? {
    switch self {
    case .shortcut(let shortcut): shortcut.experiment
    case .follows(let following): following.experiment
    case .generalizationGap(let gap): gap.experiment
    case .confounded(let experiment, _): experiment
    case .incomplete, .noModels, .chance, .comparison, .result: nil
    }
  }

  /// Whether this is a `chance` finding although the best arm's value is closer to 1 than to chance. The test set is
  /// then too small to show that the arm is better than guessing.
  package var needsMoreTestImages: Bool {
    if case .chance(_, let value, let chance, _) = self { value > (1 + chance) / 2 } else { false }
  }
}
