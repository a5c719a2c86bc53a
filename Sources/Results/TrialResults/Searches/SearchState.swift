import Search

/// What the sampler and the pruner know about a trial, and what they have decided. It is stored with the trial.
package struct SearchState: Codable, Equatable, Sendable {
  /// The way in which a configuration's training ends. It is the same for all folds of the configuration.
  package enum Ending: Codable, Equatable, Sendable {
    /// The trials stop after this epoch.
    case pruned(epoch: Int)

    /// One of the configuration's trials has been trained to the end, so none of its other trials will be pruned.
    case completed
  }

  /// The hyperparameter values that the Bayesian sampler has chosen; `nil` if it has not chosen yet, or if
  /// `Trial.hasDeferredValues` is false.
  package var values: SettingValues?

  /// The values of the objective that the trial has reported, by epoch.
  package var reports: [Int: Double] = [:]

  /// The decision of the pruner; `nil` while the trial may still be pruned.
  package var ending: Ending?

  package init() {}
}
