/// The times after which trials are cancelled, in whole seconds; `nil` for no limit. They count while a coordinator
/// is running, from the `UsedTime` with which it has started.
package struct TimeLimits: Sendable, Equatable {
  /// The time during which workers hold a trial, over all its attempts.
  package var trial: Duration?

  /// The time since the first trial was leased.
  package var study: Duration?

  package init(trial: Duration? = nil, study: Duration? = nil) {
    self.trial = trial
    self.study = study
  }

  /// The causes for which trials stay cancelled when a study is resumed with these limits. All others run again.
  package var lastingCauses: [CancellationCause] {
    guard let trial else { return [.request] }
    return [.request, .trialTimeLimit(trial)]
  }
}
