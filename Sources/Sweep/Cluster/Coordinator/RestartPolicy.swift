import Coordination

/// Decides when the next process of a worker starts: with exponential backoff while its processes keep failing.
package struct RestartPolicy: Sendable {
  /// A worker has failed when this many of its processes in a row have ended, and none but the first has got a trial.
  /// So a trial that ends its workers fails long before they do. Slurm's jobs follow the same rule.
  package static let maxConsecutiveFailures = 6

  private static let backoff = Backoff(initialDelay: .milliseconds(200), maxDelay: .seconds(60))

  /// The run time before which a signal counts as a failure, since it probably ends every process, as a `ulimit` does.
  private static let startupTime = Duration.seconds(10)

  /// The delay before a dismissed worker is restarted, within which its launcher is usually stopped.
  private static let dismissalDelay = Duration.seconds(10)

  private var lastStart = Duration.zero
  private var nextStart = Duration.zero
  private var consecutiveFailures = 0

  package init() {}

  package var hasFailed: Bool { consecutiveFailures >= Self.maxConsecutiveFailures }

  package func isStartDue(at now: Duration) -> Bool {
    now >= nextStart
  }

  package mutating func recordStart(at now: Duration) {
    lastStart = now
  }

  /// Records an exit that the launcher has not caused.
  package mutating func record(_ ending: WorkerEnding, at now: Duration) {
    switch ending {
    case .yielded: break
    case .killed where now - lastStart >= Self.startupTime: resetFailures()
    case .dismissed: nextStart = now + Self.dismissalDelay
    case .killed, .failed, .diskFull:
      nextStart = now + Self.backoff.delay(forAttempt: consecutiveFailures)
      consecutiveFailures += 1
    }
  }

  package mutating func resetFailures() {
    consecutiveFailures = 0
  }
}
