/// Intervals and timeouts. State machines take times as a `Duration` since a fixed moment on a monotonic clock.
package struct Timing: Sendable, Equatable {
  /// The interval between heartbeats, in both directions.
  package var heartbeatInterval: Duration = .seconds(1)

  /// Silence after which a worker gets no new trial until it responds again.
  package var suspectTimeout: Duration = .seconds(5)

  /// The duration of silence after which a worker loses its trial.
  package var leaseDuration: Duration = .seconds(30)

  /// Delays before an unanswered message is sent again.
  package var retryBackoff = Backoff(initialDelay: .milliseconds(250), maxDelay: .seconds(32))

  /// Delays before a failed trial is retried.
  package var failureBackoff = Backoff(initialDelay: .seconds(2), maxDelay: .seconds(60))

  /// Time without progress after which an attempt counts as failed, although its worker is alive.
  package var stallTimeout: Duration = .seconds(1800)

  /// Time without progress after which a trial is also assigned to an idle worker, if there is one.
  package var backupDelay: Duration = .seconds(60)

  /// The time that a backup of a slow trial must save, and for which the pace of that trial is measured first.
  package var backupMargin: Duration = .seconds(10)

  /// Time after which a worker exits if training does not stop on request, or its last upload does not advance.
  package var stopTimeout: Duration = .seconds(120)

  /// Failures after which a trial is not retried. Three times as many if all machines that tried it may be at fault.
  package var maxFailures = 3

  /// The number of unexplained exits of workers during a trial at which such exits begin to count as failures. A stored
  /// file resets the count, and so does an attempt that gets further than all earlier ones.
  package var maxWorkerLosses = 3

  /// Time during which a machine (`FailureDomain`) gets no trials after several failures.
  package var quarantineDuration: Duration = .seconds(600)

  /// The time for which a worker is idle before it may be dismissed.
  package var dismissalDelay: Duration = .zero

  /// Silence of the coordinator after which a worker exits. Its results stay on disk.
  package var coordinatorTimeout: Duration = .seconds(600)

  package init() {}
}

/// Exponential backoff.
package struct Backoff: Sendable, Equatable {
  package var initialDelay: Duration
  package var maxDelay: Duration

  package init(initialDelay: Duration, maxDelay: Duration) {
    self.initialDelay = initialDelay
    self.maxDelay = maxDelay
  }

  /// The delay after a failed attempt; the first attempt is number 0.
  package func delay(forAttempt attempt: Int) -> Duration {
    // The delay doubles at most 16 times, so that the product cannot overflow.
    min(maxDelay, initialDelay * (1 << min(max(attempt, 0), 16)))
  }

  /// The delay, reduced by up to half, so that workers do not retry simultaneously.
  package func delay(forAttempt attempt: Int, using random: inout some RandomNumberGenerator) -> Duration {
    delay(forAttempt: attempt) * Double.random(in: 0.5...1, using: &random)
  }
}

/// A timer that tells a worker when to repeat an unanswered message.
struct RetryTimer: Sendable {
  var nextTry: Duration = .zero
  private var tries = 0

  mutating func didTry(at now: Duration, _ timing: Timing, using random: inout some RandomNumberGenerator) {
    // The delay is longer than the backoff alone, because the coordinator may have to wait for its disk before it
    // replies.
    nextTry = now + timing.heartbeatInterval + timing.retryBackoff.delay(forAttempt: tries, using: &random)
    tries += 1
  }
}
