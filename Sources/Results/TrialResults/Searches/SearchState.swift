import Search

/// What the sampler and the pruner know about a trial, and what they have decided. It is stored with the trial.
package struct SearchState: Codable, Equatable, Sendable {
  /// The end of a configuration's training, which is the same for all its folds.
  package enum Ending: Codable, Equatable, Sendable {
    /// The trials stop after this epoch.
    case pruned(epoch: Int)

    /// One of the trials has been trained to the end, so that none is pruned.
    case completed
  }

  /// The values that the sampler has chosen; `nil` before it has, and unless `Trial.hasDeferredValues`.
  package var values: SettingValues?

  /// The values of the objective that the trial has reported, by epoch.
  package var reports: [Int: Double] = [:]

  /// The decision of the pruner; `nil` while the trial may still be pruned.
  package var ending: Ending?

  package init() {}
}
