/// What a comparison says about an arm.
package enum Verdict: Sendable, Equatable {
  /// The arm is significantly better or worse, after the correction for multiple comparisons.
  case better, worse

  /// The whole confidence interval is within the study's `equivalence_margin`.
  case equivalent

  case undecided(Reason)

  package enum Reason: String, Encodable, Sendable {
    /// An arm has no models with a value of the metric.
    case noValues = "no_values"

    /// Trials are still pending. No verdict is given yet, since repeating the test after every trial would inflate the
    /// rate of false positives.
    case pending

    /// The arm is a value of a list, of which validation images have selected another.
    case notSelected = "not_selected"

    /// An arm's result is biased upward, since the arm won a search on the same images that it is tested on.
    case optimistic

    /// Many models of the arm that looks better were excluded, and they may have been its worst models.
    case lostModels = "lost_models"

    /// Only an upper bound of an arm's value is known. Training more models would not help, but an external test set
    /// would.
    case upperBound = "upper_bound"

    /// A check of the masks has failed, so that a shortcut may explain the lead of either arm.
    case unreliableMasks = "unreliable_masks"

    /// The difference disappears if the heatmaps without a positive value are left out.
    case emptyHeatmaps = "empty_heatmaps"

    /// The difference is not significant. Most of its uncertainty comes from the randomness of training (`fewModels`),
    /// or from the small size of the test set (`fewPatients`).
    case fewModels = "few_models"
    case fewPatients = "few_patients"
  }

  package var word: String {
    switch self {
    case .better: "better"
    case .worse: "worse"
    case .equivalent: "equivalent"
    case .undecided: "undecided"
    }
  }

  /// The reason why the comparison is undecided; `nil` if it is decided.
  package var reason: Reason? { if case .undecided(let reason) = self { reason } else { nil } }
}

/// A verdict is encoded as the string `word`, without its reason.
extension Verdict: Encodable {
  package func encode(to encoder: any Encoder) throws { try word.encode(to: encoder) }
}
