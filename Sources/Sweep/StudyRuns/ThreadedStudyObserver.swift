import Cluster
import Coordination
import Foundation
import Synchronization

/// Runs a `StudyWatcher` while a coordinator is running, for work that is too slow for the coordinator's thread.
package final class ThreadedStudyObserver: StudyObserver, Sendable {
  /// Creates the handler, or `nil` if there is no work. `notify` shows a notice to the user.
  package typealias HandlerFactory =
    @Sendable (StudyStatus, _ notify: @escaping (String) -> Void) -> StudyWatcher.ChangeHandler?

  private let directory: URL
  private let makeHandler: HandlerFactory
  private let watcher = Mutex<StudyWatcher?>(nil)
  private let notices = Mutex<[String]>([])

  package init(directory: URL, makeHandler: @escaping HandlerFactory) {
    self.directory = directory
    self.makeHandler = makeHandler
  }

  package func handle(_ event: Event, status: StudyStatus) {
    switch event {
    case .began:
      let started = StudyWatcher(directory: directory) {
        self.makeHandler(status) { notice in self.notices.withLock { $0.append(notice) } }
      }
      watcher.withLock { $0 = started }
    case .ended:
      // Waits for the handler, so that its files are complete before the final report is written.
      watcher.withLock { $0 }?.finish()
    default: break
    }
  }

  package func dequeueNotices() -> [String] {
    notices.withLock { exchange(&$0, with: []) }
  }
}
