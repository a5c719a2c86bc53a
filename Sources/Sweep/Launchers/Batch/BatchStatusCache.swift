import Cluster
import Foundation

/// Adds the queue of a batch system to the status of a study. It may be called often, since it rate-limits its queries.
package final class BatchStatusCache {
  private struct Query {
    let queue: BatchQueue
    let remoteStatus: StudyStatus?

    /// The stored state at the time of the query. A change of it invalidates the query.
    let state: StudyState

    let time = ContinuousClock.now
  }

  private let directory: URL
  private var last: Query?

  package init(directory: URL) {
    self.directory = directory
  }

  /// Returns the status of the study, with the queue if it was last launched on a batch system.
  /// - Parameter stored: reads the status that the directory has stored.
  package func status(stored: () throws -> StudyStatus) throws -> StudyStatus {
    var status = try stored()
    guard let jobs = BatchSystem.submittedJobs(of: directory) else { return status }
    let query = cachedQuery(of: jobs, in: status.state)
    if let remoteStatus = query.remoteStatus {
      status = remoteStatus
    } else if !status.isRunning, !query.queue.contains(.coordinator) {
      // The status is read again, since the coordinator may have written it and left the queue during the query.
      status = try stored()
    }
    status.add(query.queue, failure: jobs.failure)
    return status
  }

  /// Makes the next call query the batch system.
  package func reset() {
    last = nil
  }

  private func cachedQuery(of jobs: any BatchJobs, in state: StudyState) -> Query {
    if let last, last.state == state, .now - last.time < jobs.system.queryInterval { return last }
    let queue: BatchQueue
    do {
      queue = try jobs.queue()
    } catch {
      queue = BatchQueue(jobs.system, error: "\(error)")
    }
    let query = Query(queue: queue, remoteStatus: jobs.remoteStatus(in: queue), state: state)
    last = query
    return query
  }
}
