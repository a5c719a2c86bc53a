import Training

/// Forwards a trainer's progress, clamped so that it never decreases, and sends heartbeats while there is none.
///
/// Testing a large network takes minutes. Without reports, the coordinator would consider the trial stalled.
package final class ProgressRelay {
  private let send: (TrialProgress) -> Void
  private var latest = TrialProgress(fraction: 0, description: "starting")
  private var lastReported: ContinuousClock.Instant
  private var lastSent: ContinuousClock.Instant

  private static let heartbeatInterval = Duration.seconds(10)

  package init(at now: ContinuousClock.Instant = .now, send: @escaping (TrialProgress) -> Void) {
    self.send = send
    lastReported = now
    lastSent = now
  }

  package func report(_ progress: TrialProgress, at now: ContinuousClock.Instant = .now) {
    let fraction = max(progress.fraction, latest.fraction)
    latest = progress
    latest.fraction = fraction
    lastReported = now
    lastSent = now
    send(latest)
  }

  /// If nothing was sent for `heartbeatInterval`, resends the latest report with its age. Call it after each batch.
  package func sendHeartbeatIfDue(at now: ContinuousClock.Instant = .now) {
    guard now - lastSent >= Self.heartbeatInterval else { return }
    lastSent = now
    var repeated = latest
    repeated.description += " (+\((now - lastReported).components.seconds) s)"
    send(repeated)
  }
}
