import Cluster
import Foundation

/// Monitors the workers of a coordinator that is itself a Slurm job: reports changes of the queue, and fails when no
/// worker job is left. Slurm starts and stops the workers, which outlive a requeued coordinator.
package final class SlurmMonitor: WorkerMonitor {
  private enum State {
    case waiting(until: Duration)
    case querying(Subprocess)
  }

  private let jobs: SlurmJobs
  private var state = State.waiting(until: .zero)
  private var lastNotice: String?

  package private(set) var failure: String?

  package init(jobs: SlurmJobs) {
    self.jobs = jobs
  }

  package func poll(at now: Duration) -> [LauncherEvent] {
    let notice: String?
    do {
      if case .waiting(let dueTime) = state, now >= dueTime { state = .querying(try jobs.startQuery()) }
      guard case .querying(let query) = state, let output = try query.poll() else { return [] }
      let queue = BatchQueue(squeueOutput: output)
      notice = queue.line(for: .workers)
      let logs = OutputEntry.logs.url(in: jobs.directory).path
      failure = queue.contains(.workers) ? nil : "all jobs of the workers have ended; see their logs in \(logs)"
    } catch {
      // This is not a failure, since the workers keep running while Slurm's controller is down.
      notice = BatchQueue(.slurm, error: "\(error)").lines.first
    }
    state = .waiting(until: now + jobs.system.pollInterval)
    guard let notice, notice != lastNotice else { return [] }
    lastNotice = notice
    return [.notification(.notice(notice))]
  }
}
