import Cluster
import Coordination
import Processes
import Terminal

/// A plain display that also prints repeated results, which users do not see.
final class FixtureDisplay: StudyObserver {
  private let plain = PlainDisplay()

  func handle(_ event: Event, status: StudyStatus) {
    if case .duplicate(let attempt, let worker) = event {
      let warning = "warning: \(worker.name) delivered \(attempt.trialID) again, from attempt \(attempt.number)"
      plain.handle(.notice(warning), status: status)
    }
    plain.handle(event, status: status)
  }
}
