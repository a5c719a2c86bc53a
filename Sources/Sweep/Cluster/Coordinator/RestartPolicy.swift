import Coordination

/// Decides when the next process of a worker starts: with exponential backoff while its processes keep failing.
package struct RestartPolicy: Sendable {
  /// A worker has failed when this many of its processes in a row have ended, and none but the first has got a trial.
  /// So a trial that ends its workers fails long before they do. Slurm's jobs follow the same rule.
  package static let maxConsecutiveFailures = 6

  private static let backoff = Backoff(initialDelay: .milliseconds(200), maxDelay: .seconds(60))

  private var nextStart = Duration.zero
  private var consecutiveFailures = 0

  package init() {}

  package var hasFailed: Bool { consecutiveFailures >= Self.maxConsecutiveFailures }

  package func isStartDue(at now: Duration) -> Bool {
    now >= nextStart
  }

  package mutating func recordFailure(at now: Duration) {
    nextStart = now + Self.backoff.delay(forAttempt: consecutiveFailures)
    consecutiveFailures += 1
  }

  /// Delays the next start without counting a failure.
  package mutating func postponeStart(until time: Duration) {
    nextStart = time
  }

  package mutating func resetFailures() {
    consecutiveFailures = 0
  }
}
