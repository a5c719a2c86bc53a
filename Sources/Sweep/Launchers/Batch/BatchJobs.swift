import Cluster
import Coordination
import Files
import Foundation

/// The jobs of an output directory on a batch system: one for the coordinator, and one with the workers.
package protocol BatchJobs {
  /// The description of the jobs that are to be submitted.
  associatedtype Request

  var system: BatchSystem { get }

  /// The absolute path of the output directory, without symbolic links.
  var directory: URL { get }

  /// Submits both jobs, or none. The directory must be locked and contain the study; see `prepareSubmission`.
  /// - Returns: a line of text that names the jobs, and a function that lets them start once the directory is unlocked.
  func submit(_ request: Request) throws -> (summary: String, release: () throws -> Void)

  /// Queries the batch system for the jobs, and blocks until it answers.
  func queue() throws -> BatchQueue

  /// Returns the status of a coordinator that does not share this file system; `nil` if it does share it.
  func fetchRemoteStatus(in queue: BatchQueue) -> StudyStatus?

  /// Ends the jobs, and waits until their results and last checkpoints have been written to the output directory.
  /// - Returns: whether there were any.
  @discardableResult func cancel() throws -> Bool

  /// Fetches and removes what the previous submission has left on the cluster, so that the study can be launched again.
  /// - Throws: `HeatsweepError` if the coordinator's job has not ended.
  func cleanUpPreviousSubmission() throws
}

extension BatchJobs {
  /// The folder in the output directory for the files of the last submission.
  var folder: URL { directory.appending(path: system.folderName) }

  /// The keys of the coordinator and its workers. Each submission makes new ones, since a directory copied from
  /// someone else has keys that they know.
  package var keys: KeyDirectory { KeyDirectory(folder.appending(path: "keys")) }

  package var workerKeyFile: URL { keys.workerKeyFile(name: system.rawValue) }

  /// The file with the reason why the jobs have failed.
  package var failurePath: String { folder.appending(path: "failure").path }

  /// Whether the study was last launched on this system.
  package var isSubmitted: Bool { FileManager.default.fileExists(atPath: folder.path) }

  /// Whether a process has handled the end of this submission, so that no other one runs `--on-finish` for it.
  package var hasEnded: Bool { FileManager.default.fileExists(atPath: endPath) }

  private var endPath: String { folder.appending(path: "ended").path }

  /// Sets `hasEnded`. The file is empty, so that it needs no space on a full disk.
  package func markEnded() {
    let descriptor = open(endPath, O_WRONLY | O_CREAT | O_CLOEXEC, 0o644)
    if descriptor >= 0 { close(descriptor) }
  }

  /// The reason why the jobs have failed; `nil` unless they have.
  var failureReason: String? {
    let maxBytes = 4096
    guard let bytes = try? FileHandle(forReadingAtPath: failurePath)?.read(upToCount: maxBytes) else { return nil }
    return String(decoding: bytes, as: UTF8.self).firstLine
  }

  /// Removes the folder of the last submission. The directory must be locked.
  package func removeSubmissionFolder() throws {
    do {
      try FileManager.default.removeItem(at: folder)
    } catch {
      throw HeatsweepError(error, at: folder.path)
    }
  }

  /// Creates the folder and the keys of a new submission. The directory must be locked.
  /// - Throws: `HeatsweepError` if the study is in a queue already.
  package func prepareSubmission() throws {
    if let previous = BatchSystem.submittedJobs(of: directory) {
      try previous.cleanUpPreviousSubmission()
      try previous.removeSubmissionFolder()
    } else {
      // A deleted directory at the same path may have left jobs.
      try cancel()
    }
    try folder.makeDirectory(depth: 1)
    try OutputEntry.logs.url(in: directory).makeDirectory(depth: 1)
    // Workers would exit at once if the endpoint file still marked a previous run as complete.
    EndpointFile(directory: directory).remove()
    _ = try keys.makeWorkerKey(name: system.rawValue)
  }

  /// Throws `HeatsweepError` if the coordinator's job is in the queue.
  func requireNoCoordinator(in queue: BatchQueue) throws {
    guard let job = queue.entries.first(where: { $0.role == .coordinator }) else { return }
    throw HeatsweepError(
      """
      \(directory.path): the study is in \(system.name)'s queue already (job \(job.job), \(job.state)); wait until it \
      has finished, or run: heatsweep stop \(directory.path.shellWord)
      """)
  }
}

extension BatchSystem {
  /// The folder of the last submission in an output directory, which exists until the study is launched in another way.
  package var folderName: String { (self == .slurm ? OutputEntry.slurmJobs : .kubernetesJobs).rawValue }

  /// The time between two queries. It is long, since all users of a cluster share the scheduler.
  package var pollInterval: Duration { self == .slurm ? .seconds(10) : KubernetesTiming.pollInterval }

  /// Returns the jobs of a directory's last run; `nil` unless that was on a batch system.
  package static func submittedJobs(of directory: URL) -> (any BatchJobs)? {
    let candidates: [any BatchJobs] = [KubernetesJobs(directory: directory), SlurmJobs(directory: directory)]
    return candidates.first { $0.isSubmitted }
  }
}
