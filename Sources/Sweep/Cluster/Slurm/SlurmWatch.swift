import Foundation

/// Adds what Slurm says to the status of a study. It may be called often, but asks Slurm only now and then.
package final class SlurmWatch {
  private static let interval = Duration.seconds(10)

  private let jobs: SlurmJobs

  /// The last answer, and the state that the directory had then.
  private var last: (queue: SlurmQueue, state: StudyState, time: ContinuousClock.Instant)?

  package init(directory: URL) {
    jobs = SlurmJobs(directory: directory)
  }

  /// Returns the status that the directory has stored, with the queue if the study was last launched on Slurm.
  package func status(stored: () throws -> StudyStatus) throws -> StudyStatus {
    var status = try stored()
    guard jobs.isSubmitted else { return status }
    let queue = queue(in: status.state)
    // The coordinator may have begun or ended meanwhile. It writes all its files before it leaves the queue.
    if !status.isRunning, !queue.contains(.coordinator) { status = try stored() }
    status.add(queue, failure: jobs.failure)
    return status
  }

  private func queue(in state: StudyState) -> SlurmQueue {
    if let last, last.state == state, .now - last.time < Self.interval { return last.queue }
    let queue: SlurmQueue
    do {
      queue = SlurmCommand.isInstalled ? try jobs.queue() : SlurmQueue(error: "this machine has no Slurm")
    } catch {
      queue = SlurmQueue(error: "\(error)")
    }
    last = (queue, state, .now)
    return queue
  }
}

extension StudyStatus {
  /// - Parameter failure: the reason why the coordinator's job has failed, if it has.
  package mutating func add(_ queue: SlurmQueue, failure: String?) {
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

  /// Nothing is said about the empty queue of a study that has no trials left.
  var queueLines: [String] {
    guard let queue, !(queue.entries.isEmpty && isComplete) else { return [] }
    return queue.lines
  }
}
