import Cluster
import Foundation

/// Adds the queue of a batch system to the status of a study. It rate-limits its queries, and is not thread-safe.
package final class BatchStatusCache {
  private struct Snapshot {
    let queue: BatchQueue

    /// The status that the coordinator's job reports; `nil` if it writes to the output directory instead.
    let remoteStatus: StudyStatus?

    /// The stored state at the time of the query. A change of it invalidates the snapshot.
    let state: StudyState

    let time = ContinuousClock.now
  }

  private let directory: URL
  private var lastSnapshot: Snapshot?

  package init(directory: URL) {
    self.directory = directory
  }

  /// Returns the status of the study, with the queue if it was last launched on a batch system.
  /// - Parameter stored: reads the status saved in the output directory.
  package func status(stored: () throws -> StudyStatus) throws -> StudyStatus {
    var status = try stored()
    guard let jobs = BatchSystem.submittedJobs(of: directory) else { return status }
    let snapshot = cachedSnapshot(of: jobs, in: status.state)
    if let remoteStatus = snapshot.remoteStatus {
      status = remoteStatus
    } else if !status.isRunning, !snapshot.queue.contains(.coordinator) {
      // The status is read again, since the coordinator may have written it and left the queue during the query.
      status = try stored()
    }
    status.update(from: snapshot.queue, failure: jobs.failureReason)
    return status
  }

  /// Makes the next call query the batch system.
  package func reset() {
    lastSnapshot = nil
  }

  private func cachedSnapshot(of jobs: any BatchJobs, in state: StudyState) -> Snapshot {
    if let last = lastSnapshot, last.state == state, .now - last.time < jobs.system.pollInterval { return last }
    let queue: BatchQueue
    do {
      queue = try jobs.queue()
    } catch {
      queue = BatchQueue(jobs.system, error: "\(error)")
    }
    let snapshot = Snapshot(queue: queue, remoteStatus: jobs.fetchRemoteStatus(in: queue), state: state)
    lastSnapshot = snapshot
    return snapshot
  }
}
