import Coordination

extension StudyStatus {
  /// The number of trials per state.
  package struct TrialCounts: Codable, Sendable, Equatable {
    package var planned = 0
    package var done = 0
    package var diverged = 0
    package var pruned = 0
    package var failed = 0
    package var cancelled = 0
    package var running = 0

    /// The number of trials that are not assigned, including `retrying`.
    package var pending = 0

    package var retrying = 0

    /// The number of trials that have a result.
    package var withResults: Int { done + diverged + pruned }

    package var finished: Int { withResults + failed + cancelled }

    /// The finished and the planned trials, such as `3/16`. Cancelled trials do not count.
    package var progressText: String { "\(withResults + failed)/\(planned)" }

    /// The trials without a result, such as `, 1 failed, 13 cancelled`; empty if there are neither.
    package var failuresText: String {
      [(failed, "failed"), (cancelled, "cancelled")].filter { $0.0 > 0 }.map { ", \($0.0) \($0.1)" }.joined()
    }

    /// All counts as a phrase, such as `3/16 trials finished, 13 cancelled`.
    package var summary: String { "\(progressText) trials finished\(failuresText)" }

    mutating func addPending(_ count: Int) {
      planned += count
      pending += count
    }

    mutating func adjustCount(of state: TrialState, kind: ResultKind, by change: Int) {
      switch state {
      case .pending: pending += change
      case .backoff:
        pending += change
        retrying += change
      case .leased, .running: running += change
      case .done:
        switch kind {
        case .done: done += change
        case .diverged: diverged += change
        case .pruned: pruned += change
        }
      case .failed: failed += change
      case .cancelled: cancelled += change
      }
    }
  }
}
