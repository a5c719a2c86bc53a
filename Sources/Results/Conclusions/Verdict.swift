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

    /// Trials are pending. Testing after each one would find differences that do not exist.
    case pending

    /// An arm has won a search on the images that test it.
    case optimistic

    /// The arm that looks better has lost many models, which may have been its bad ones.
    case lostModels = "lost_models"

    /// Only an upper bound of a value is known. More models would not help, but an external test set does.
    case upperBound = "upper_bound"

    /// The difference disappears if the heatmaps without a positive value are left out.
    case emptyHeatmaps = "empty_heatmaps"

    /// The difference is not significant, and most of its uncertainty comes from the training, or from the test set.
    case fewModels = "few_models"
    case fewPatients = "few_patients"
  }

  /// The verdict in one word.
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

/// A verdict is encoded as its word.
extension Verdict: Encodable {
  package func encode(to encoder: any Encoder) throws { try word.encode(to: encoder) }
}
