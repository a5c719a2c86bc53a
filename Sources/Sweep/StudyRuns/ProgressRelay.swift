/// Passes on a trainer's progress, and reports the duration of phases that have no reports of their own.
///
/// Testing a large network takes minutes. Without reports, the coordinator would take the trial for stalled.
package final class ProgressRelay {
  private let send: (_ fraction: Double, _ description: String) -> Void
  private var latest = (fraction: 0.0, description: "starting")
  private var phaseStart: ContinuousClock.Instant
  private var lastSent: ContinuousClock.Instant

  private static let maxSilence = Duration.seconds(10)

  package init(at now: ContinuousClock.Instant = .now, send: @escaping (Double, String) -> Void) {
    self.send = send
    phaseStart = now
    lastSent = now
  }

  package func report(_ fraction: Double, _ description: String, at now: ContinuousClock.Instant = .now) {
    latest = (max(fraction, latest.fraction), description)
    phaseStart = now
    lastSent = now
    send(latest.fraction, description)
  }

  /// Notes that the trainer has finished a batch.
  package func didAdvance(at now: ContinuousClock.Instant = .now) {
    guard now - lastSent >= Self.maxSilence else { return }
    lastSent = now
    send(latest.fraction, "\(latest.description) (+\((now - phaseStart).components.seconds) s)")
  }
}
