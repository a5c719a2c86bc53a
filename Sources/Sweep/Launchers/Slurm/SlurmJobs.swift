import Cluster
import Coordination
import Files
import Foundation
import Logging
import Terminal

/// The Slurm jobs of an output directory: one for the coordinator, and an array of workers.
///
/// Their names contain a hash of the directory's path. This avoids a file of job IDs, which could be stale, be copied
/// with the directory, or name jobs that have nothing to do with the study.
package struct SlurmJobs: BatchJobs {
  package typealias Request = (coordinator: SlurmJob, workers: SlurmJob, workerCount: Int)

  package let system = BatchSystem.slurm
  package let directory: URL

  package init(directory: URL) {
    self.directory = directory.absoluteURL.resolvingSymlinksInPath()
  }

  /// The variable with which the batch script runs the coordinator's command once more, after its job has failed.
  package static let failureVariable = "HEATSWEEP_JOB_FAILURE"

  /// The file with the time that has counted toward `max_time`. Each submission starts without it.
  package var usedTimeFile: URL { folder.appending(path: "used-time.json") }

  /// The user who has submitted the jobs.
  private var user: uid_t { folder.fileStatus?.st_uid ?? geteuid() }

  func name(of role: BatchQueue.Role) -> String {
    "heatsweep-\(sha256(Data(directory.path.utf8)).prefix(12))-\(role.rawValue)"
  }

  /// Starts `squeue`, whose output is a `BatchQueue`.
  func startQuery() throws -> Subprocess {
    let names = BatchQueue.Role.allCases.map(name).joined(separator: ",")
    let options = ["--all", "--noheader", "--array", "--user=\(user)", "--name=\(names)"]
    return try SlurmCommand.start("squeue", options + ["--format=\(BatchQueue.squeueFormat)"])
  }

  package func queue() throws -> BatchQueue {
    guard SlurmCommand.isInstalled else { throw HeatsweepError("this machine has no Slurm") }
    return BatchQueue(squeueOutput: try startQuery().wait())
  }

  /// Always `nil`, since the coordinator's job shares the output directory.
  package func fetchRemoteStatus(in queue: BatchQueue) -> StudyStatus? { nil }

  /// Cancels workers that have outlived their coordinator.
  package func cleanUpPreviousSubmission() throws {
    // Without Slurm, there is no queue to check. This is probably a copy of the directory on another machine.
    guard SlurmCommand.isInstalled else { return }
    let queue = try queue()
    try requireNoCoordinator(in: queue)
    if queue.contains(.workers), user == geteuid() { try cancel() }
  }

  /// Cancels the jobs, and waits up to 3 minutes until they have left the queue. Returns whether there were any jobs.
  @discardableResult package func cancel() throws -> Bool {
    guard SlurmCommand.isInstalled else {
      Logger.console.warning("this machine has no Slurm; to cancel jobs of the study, stop it on a login node")
      return false
    }
    let deadline = ContinuousClock.now + .seconds(180)
    var queue = try queue()
    let hadJobs = !queue.entries.isEmpty
    while !queue.entries.isEmpty {
      guard user == geteuid() else {
        throw HeatsweepError("\(directory.path): another user has submitted the study; only they can cancel its jobs")
      }
      guard ContinuousClock.now < deadline else {
        throw HeatsweepError("\(directory.path): timed out cancelling its jobs; \(queue.lines.joined(separator: "; "))")
      }
      // Workers are cancelled first, since cancelling a pending coordinator would satisfy their `--dependency`.
      // A job in Slurm's state `completing` is ending already.
      for role in [BatchQueue.Role.workers, .coordinator]
      where queue.entries.contains(where: { $0.role == role && $0.state != "completing" }) {
        // This fails for a job that has just ended. The next query verifies the cancellation.
        _ = try? SlurmCommand.start("scancel", ["--user=\(user)", "--name=\(name(of: role))"]).wait()
      }
      usleep(500_000)
      queue = try self.queue()
    }
    return hadJobs
  }

  /// Holds the coordinator's job in the queue until `release` is called, since it needs the directory's lock.
  package func submit(_ request: Request) throws -> (summary: String, release: () throws -> Void) {
    for name in SlurmCommand.ignoredDefaults where ProcessInfo.processInfo.environment[name] != nil {
      Logger.console.warning("\(name) is ignored, since heatsweep chooses that option of sbatch itself")
    }
    do {
      // Slurm sends SIGTERM this many seconds before the time limit. Workers get longer, to save a checkpoint.
      let coordinatorID = try submit(request.coordinator, defaults: ["--signal=TERM@60"], required: ["--hold"])
      let workersID = try submit(
        request.workers, defaults: ["--signal=TERM@120", "--dependency=after:\(coordinatorID)"],
        required: ["--array=1-\(request.workerCount)"])
      let message = "submitted to Slurm; coordinator: job \(coordinatorID); workers: job \(workersID)"
      StudyLogs(of: directory).appendToStudy(message)
      return (message, { try SlurmCommand.start("scontrol", ["release", coordinatorID]).wait() })
    } catch {
      _ = try? cancel()
      throw error
    }
  }

  /// - Parameters:
  ///   - defaults: options of `sbatch` that those of the job override.
  ///   - required: options that override those of the job.
  private func submit(_ job: SlurmJob, defaults: [String], required: [String]) throws -> String {
    // Slurm keeps a copy of the script. Until then, other users must not be able to change it.
    let scratch = try PrivateDirectory()
    defer { withExtendedLifetime(scratch) {} }
    let script = "\(scratch.path)/\(job.role.rawValue).sbatch"
    try DurableFile.write(Data(job.script(for: self).utf8), to: script)
    // The script opens its log itself, since Slurm interprets `%` and `\` in a log's path and the working directory.
    var arguments = ["--ntasks=1", "--requeue", "--output=/dev/null"] + defaults + job.options
    arguments += ["--parsable", "--job-name=\(name(of: job.role))"] + required + [script]
    let output: String
    do {
      output = try SlurmCommand.start("sbatch", arguments, allowsGPUs: job.role == .workers).wait()
    } catch {
      throw HeatsweepError("cannot submit the \(job.role.rawValue): \(error)")
    }
    // The name of a cluster may follow the ID, and site-specific wrappers of sbatch may print lines of their own.
    guard let id = output.split(separator: "\n").compactMap({ $0.wholeMatch(of: /(\d+)(?:;.*)?/)?.1 }).last else {
      throw HeatsweepError("sbatch: expected the ID of a job, found '\(output.firstLine)'")
    }
    return String(id)
  }
}
