import Cluster
import Synchronization

/// Passes warnings about a worker's machine, such as an unusable cache, to the coordinator of its latest trial.
/// Warnings before the first trial are dropped.
package final class MachineWarningForwarder: Sendable {
  private let session = Mutex<TrialSession?>(nil)

  package init() {}

  package func warn(_ line: String) {
    session.withLock(\.self)?.warnAboutMachine(line)
  }

  func setSession(_ new: TrialSession) {
    session.withLock { $0 = new }
  }
}
