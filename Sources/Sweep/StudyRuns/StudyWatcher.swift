import Cluster
import Coordination
import Foundation

/// Passes the trials that change in a study's store to a handler, once per second, on a thread of its own.
package final class StudyWatcher: Sendable {
  /// A closure that is called with the trials that have changed, which may be none; at first with all trials.
  /// `isLastCall` is true for the one call that `finish` causes.
  package typealias ChangeHandler = (_ changes: [StoredTrial], _ isLastCall: Bool) -> Void

  private let finishRequest = DispatchSemaphore(value: 0)
  private let exitGroup = DispatchGroup()

  /// - Parameter makeHandler: creates the handler on the watcher's thread, where all its calls run. If it returns
  ///   `nil`, the thread ends.
  package init(directory: URL, makeHandler: @escaping @Sendable () -> ChangeHandler?) {
    exitGroup.enter()
    let thread = Thread {
      if let handler = makeHandler() { self.watch(directory, with: handler) }
      self.exitGroup.leave()
    }
    // Handlers write reports, which need as large a stack as on the main thread.
    thread.stackSize = 8 << 20
    thread.start()
  }

  /// Calls the handler a last time, and waits for it, at most until `timeout`. Must be called, or the thread leaks.
  package func finish(timeout: DispatchTime = .distantFuture) {
    finishRequest.signal()
    _ = exitGroup.wait(timeout: timeout)
  }

  private func watch(_ directory: URL, with handle: ChangeHandler) {
    let reader = StudyReader(directory: directory)
    func changes() -> [StoredTrial] {
      // Errors are ignored: the coordinator reports them, and the next call tries again.
      (try? reader.changedTrials()) ?? []
    }

    repeat {
      handle(changes(), false)
    } while finishRequest.wait(timeout: .now() + 1) == .timedOut
    handle(changes(), true)
  }
}
