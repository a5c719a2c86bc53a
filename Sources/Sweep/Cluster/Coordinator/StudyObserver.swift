import Coordination

/// Observes the events of a study. Called on the coordinator's thread, so methods must return quickly.
package protocol StudyObserver: AnyObject {
  /// - Parameter status: includes the event.
  func handle(_ event: Event, status: StudyStatus)

  /// Updates the display. It is called several times per second.
  func refresh(_ status: StudyStatus)

  /// Returns and clears messages for the user.
  func dequeueNotices() -> [String]
}

extension StudyObserver {
  package func refresh(_ status: StudyStatus) {}

  package func dequeueNotices() -> [String] {
    []
  }
}
