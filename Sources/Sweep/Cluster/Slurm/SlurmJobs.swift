import Coordination
import Files
import Foundation

/// The Slurm jobs of an output directory: one for the coordinator, and an array of workers.
///
/// Their names are made from the directory's path. So no file has to list them, which could be outdated, be copied
/// with the directory, or name jobs that have nothing to do with the study.
package struct SlurmJobs {
  /// The folder of the last submission, which exists until the study is launched in another way.
  package static let folderName = "slurm-jobs"

  /// The absolute path of the output directory, without symbolic links.
  package let directory: URL

  package init(directory: URL) {
    self.directory = directory.absoluteURL.resolvingSymlinksInPath()
  }

  private var folder: URL { directory.appending(path: Self.folderName) }

  /// The keys of the coordinator and its workers. Each submission makes new ones, since others may know those of a
  /// directory that came from them.
  package var keys: KeyDirectory { KeyDirectory(folder.appending(path: "keys")) }

  /// The file in which the coordinator's job says why it has failed.
  var failurePath: String { folder.appending(path: "failure").path }

  /// Whether the study was last launched on Slurm.
  package var isSubmitted: Bool { FileManager.default.fileExists(atPath: folder.path) }

  /// The reason why the coordinator's job has failed; `nil` unless it has.
  var failure: String? {
    guard let bytes = try? FileHandle(forReadingAtPath: failurePath)?.read(upToCount: 4096) else { return nil }
    return String(decoding: bytes, as: UTF8.self).firstLine
  }

  /// The user who has submitted the jobs.
  private var user: uid_t {
    var status = stat()
    return stat(folder.path, &status) == 0 ? status.st_uid : geteuid()
  }

  func name(of role: SlurmQueue.Role) -> String {
    "heatsweep-\(sha256(Data(directory.path.utf8)).prefix(12))-\(role.rawValue)"
  }

  /// Starts `squeue`, whose output is a `SlurmQueue`.
  func startQuery() throws -> SlurmCommand {
    let names = SlurmQueue.Role.allCases.map(name).joined(separator: ",")
    return try SlurmCommand(
      "squeue",
      ["--all", "--noheader", "--array", "--user=\(user)", "--name=\(names)", "--format=\(SlurmQueue.format)"]
    )
  }

  package func queue() throws -> SlurmQueue {
    SlurmQueue(squeueOutput: try startQuery().wait())
  }

  /// Prepares another launch of the study: cancels workers that have outlived their coordinator.
  /// - Throws: `HeatsweepError` if the coordinator's job is still in the queue.
  package func requireEnded() throws {
    // A machine without Slurm has a copy of the directory, or at least no way to find out.
    guard isSubmitted, SlurmCommand.isInstalled else { return }
    let queue = try queue()
    if let job = queue.entries.first(where: { $0.role == .coordinator }) {
      throw HeatsweepError(
        """
        \(directory.path): the study is in Slurm's queue already (job \(job.job), \(job.state)); wait until it has \
        finished, or run: heatsweep stop \(directory.path.shellWord)
        """)
    }
    if queue.contains(.workers), user == geteuid() { try cancel() }
  }

  /// Cancels the jobs, and waits until they have left the queue. Workers save checkpoints before they exit.
  /// - Returns: whether there were any.
  @discardableResult package func cancel() throws -> Bool {
    let deadline = ContinuousClock.now + .seconds(180)
    var queue = try queue()
    let hadJobs = !queue.entries.isEmpty
    while !queue.entries.isEmpty {
      guard user == geteuid() else {
        throw HeatsweepError("\(directory.path): another user has submitted the study; only they can cancel its jobs")
      }
      guard ContinuousClock.now < deadline else {
        throw HeatsweepError("\(directory.path): its jobs do not end; \(queue.lines.joined(separator: "; "))")
      }
      // Workers go first, since those that wait for the coordinator's start would begin when it is cancelled.
      for role in [SlurmQueue.Role.workers, .coordinator]
      where queue.entries.contains(where: { $0.role == role && $0.state != "completing" }) {
        // This fails for a job that has just ended. The queue says whether it has worked.
        _ = try? SlurmCommand("scancel", ["--user=\(user)", "--name=\(name(of: role))"]).wait()
      }
      usleep(500_000)
      queue = try self.queue()
    }
    return hadJobs
  }

  /// Removes the folder of the last submission. The directory must be locked.
  package func forget() throws {
    guard isSubmitted else { return }
    do {
      try FileManager.default.removeItem(at: folder)
    } catch {
      throw HeatsweepError(error, at: folder.path)
    }
  }

  /// Creates the folder of a new submission. The directory must be locked.
  /// - Returns: the key file of the workers.
  /// - Throws: `HeatsweepError` if the study is in the queue already.
  package func prepareSubmission() throws -> URL {
    if isSubmitted {
      try requireEnded()
    } else {
      // These are the jobs of a directory that was at this path, and was removed.
      try cancel()
    }
    try forget()
    try folder.makeDirectory()
    try directory.appending(path: "logs").makeDirectory()
    // Workers would exit at once if it still said that an earlier run is complete.
    EndpointFile(directory: directory).remove()
    return try keys.makeWorkerKey(name: "slurm")
  }

  /// Submits both jobs, or none. The coordinator is held until `release`, since it needs the directory's lock.
  /// - Returns: the IDs of the jobs.
  package func submit(
    coordinator: SlurmJob, workers: SlurmJob, count: Int
  ) throws -> (coordinator: String, workers: String) {
    do {
      let first = try submit(coordinator, defaults: ["--signal=TERM@60"], required: ["--hold"])
      let array = try submit(
        workers, defaults: ["--signal=TERM@120", "--dependency=after:\(first)"], required: ["--array=1-\(count)"])
      return (first, array)
    } catch {
      _ = try? cancel()
      throw error
    }
  }

  package func release(coordinator job: String) throws {
    try SlurmCommand("scontrol", ["release", job]).wait()
  }

  /// - Parameters:
  ///   - defaults: options of `sbatch` that those of the job override.
  ///   - required: options that override those of the job.
  private func submit(_ job: SlurmJob, defaults: [String], required: [String]) throws -> String {
    // Slurm keeps a copy of the script. Until then, other users must not be able to change it.
    let scratch = try PrivateDirectory()
    defer { withExtendedLifetime(scratch) {} }
    let script = "\(scratch.path)/\(job.role.rawValue).sbatch"
    try DurableFile.write(Data(job.script(of: self).utf8), to: script)
    // The script opens its log itself, since Slurm interprets `%` and `\` in the path of a log, even in that of the
    // working directory.
    var arguments = ["--ntasks=1", "--requeue", "--output=/dev/null"] + defaults + job.options
    arguments += ["--parsable", "--job-name=\(name(of: job.role))"] + required + [script]
    let output: String
    do {
      output = try SlurmCommand("sbatch", arguments).wait()
    } catch {
      throw HeatsweepError("cannot submit the \(job.role.rawValue): \(error)")
    }
    // The name of a cluster may follow the ID, and sites may print lines of their own.
    guard let id = output.split(separator: "\n").compactMap({ $0.wholeMatch(of: /(\d+)(?:;.*)?/)?.1 }).last else {
      throw HeatsweepError("sbatch: expected the ID of a job, found '\(output.firstLine)'")
    }
    return String(id)
  }
}
