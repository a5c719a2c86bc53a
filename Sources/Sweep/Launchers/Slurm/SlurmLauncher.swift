import Cluster
import Coordination
import Foundation

/// The launcher of a coordinator that is itself a Slurm job. It reports changes of the queue, and fails when no job of
/// a worker is left. Slurm starts the workers, their batch scripts end them, and they outlive a requeued coordinator.
/// So the launcher has no workers of its own to start, stop, restart or wait for.
package final class SlurmLauncher: Launcher {
  private enum State {
    case waiting(until: Duration)
    case querying(BatchCommand)
  }

  private let jobs: SlurmJobs
  private var state = State.waiting(until: .zero)
  private var lastNotice: String?

  package private(set) var failure: String?
  package let isRunning = false
  package let hasWorkers = true
  package let keepsWorkersOnTermination = true

  package init(jobs: SlurmJobs) {
    self.jobs = jobs
  }

  package func start(endpoint: String) {}

  package func stop(isComplete: Bool, at now: Duration) {}

  package func handle(_ event: Event) {}

  package func poll(at now: Duration) -> [LauncherEvent] {
    let notice: String?
    do {
      if case .waiting(let dueTime) = state, now >= dueTime { state = .querying(try jobs.startQuery()) }
      guard case .querying(let query) = state, let output = try query.poll() else { return [] }
      notice = BatchQueue(squeueOutput: output).line(for: .workers)
      failure =
        notice == nil ? "all jobs of the workers have ended; see their logs in \(jobs.directory.path)/logs" : nil
    } catch {
      // This is no failure, since the workers keep running while Slurm's controller is down.
      notice = BatchQueue(.slurm, error: "\(error)").lines.first
    }
    state = .waiting(until: now + jobs.system.queryInterval)
    guard let notice, notice != lastNotice else { return [] }
    lastNotice = notice
    return [.notification(.notice(notice))]
  }

  /// Abandons the running query, which is the launcher's only process.
  package func kill() {
    if case .querying = state { state = .waiting(until: .zero) }
  }
}
