import Cluster
import Coordination
import Foundation

/// The launcher of a coordinator that is a Slurm job. Slurm starts the workers and the batch scripts end them, so it
/// only watches their jobs: it logs changes, and ends the study when no job remains.
package final class SlurmLauncher: Launcher {
  private let jobs: SlurmJobs
  private var query: BatchCommand?
  private var nextQuery = Duration.zero
  private var lastLine: String?

  package private(set) var failure: String?

  package init(jobs: SlurmJobs) {
    self.jobs = jobs
  }

  package var isRunning: Bool { false }

  package var hasWorkers: Bool { true }

  package var keepsWorkersOnTermination: Bool { true }

  package func poll(at now: Duration) -> [LauncherEvent] {
    guard now >= nextQuery else { return [] }
    let line: String?
    do {
      query = try query ?? jobs.startQuery()
      guard let output = try query?.poll() else { return [] }
      line = BatchQueue(squeueOutput: output).line(for: .workers)
      failure = line == nil ? "all jobs of the workers have ended; see their logs in \(jobs.directory.path)/logs" : nil
    } catch {
      // The workers keep running while Slurm's controller is down.
      line = BatchQueue(.slurm, error: "\(error)").lines.first
    }
    query = nil
    nextQuery = now + jobs.system.queryInterval
    guard let line, line != lastLine else { return [] }
    lastLine = line
    return [.notification(.notice(line))]
  }

  package func kill() {
    query = nil
  }

  package func start(endpoint: String) {}

  package func stop(isComplete: Bool, at now: Duration) {}

  package func handle(_ event: Event) {}
}
