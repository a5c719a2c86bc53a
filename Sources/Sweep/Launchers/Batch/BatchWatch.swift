import Cluster
import Foundation

/// Adds what a batch system says to the status of a study. It may be called often, but asks only now and then.
package final class BatchWatch {
  private struct Answer {
    let queue: BatchQueue
    let remoteStatus: StudyStatus?

    /// The state that the directory had.
    let state: StudyState

    let time = ContinuousClock.now
  }

  private let directory: URL
  private var last: Answer?

  package init(directory: URL) {
    self.directory = directory
  }

  /// Returns the status of the study, with the queue if it was last launched on a batch system.
  /// - Parameter stored: reads the status that the directory has stored.
  package func status(stored: () throws -> StudyStatus) throws -> StudyStatus {
    var status = try stored()
    guard let jobs = BatchSystem.submittedJobs(of: directory) else { return status }
    let answer = answer(of: jobs, in: status.state)
    if let remoteStatus = answer.remoteStatus {
      status = remoteStatus
    } else if !status.isRunning, !answer.queue.contains(.coordinator) {
      // The coordinator may have begun or ended meanwhile. It writes all its files before it leaves the queue.
      status = try stored()
    }
    status.add(answer.queue, failure: jobs.failure)
    return status
  }

  /// Makes the next call ask the batch system.
  package func reset() {
    last = nil
  }

  private func answer(of jobs: any BatchJobs, in state: StudyState) -> Answer {
    if let last, last.state == state, .now - last.time < jobs.system.queryInterval { return last }
    let queue = jobs.queueOrError()
    let answer = Answer(queue: queue, remoteStatus: jobs.remoteStatus(in: queue), state: state)
    last = answer
    return answer
  }
}

extension StudyStatus {
  /// - Parameter failure: the reason why the jobs have failed, if they have.
  package mutating func add(_ queue: BatchQueue, failure: String?) {
    self.queue = queue
    // In any other state, a coordinator is running or has said how the study has ended.
    guard state == .stopped || state == .died else { return }
    if queue.contains(.coordinator) {
      state = .queued
    } else if let failure {
      error = failure
      if state == .stopped { state = .failed }
    }
  }

  /// Whether the study is under way on a volume, so that its directory lacks the latest results.
  package var isOnKubernetes: Bool { isUnderway && queue?.system == .kubernetes }
}
