import Coordination
import Files
import Foundation
import Logging
import Processes

/// The Kubernetes Jobs of an output directory.
///
/// The cluster does not share the directory. So the study moves to a volume before the Jobs start, and back when they
/// have ended. At any time, one of the two holds the study, and a record in the directory says which.
package struct KubernetesJobs: BatchJobs {
  package struct Request {
    let kubectl: Kubectl
    let manifests: KubernetesManifests

    /// The images and the pretrained weights, with paths on the volume.
    let inputs: [FileStream.File]

    package init(kubectl: Kubectl, manifests: KubernetesManifests, inputs: [FileStream.File]) {
      self.kubectl = kubectl
      self.manifests = manifests
      self.inputs = inputs
    }
  }

  /// The file exists as long as the cluster may have objects of the study.
  private struct Record: Codable {
    let submission: KubernetesSubmission

    /// The path and the inode of the directory. A moved directory keeps one of them, and a copy neither.
    let path: String

    let inode: UInt64

    /// Whether the volume may have results that the directory lacks.
    var isOnVolume = false
  }

  /// The failure that the volume has until a coordinator ends in an orderly way, or knows a better one.
  private static let unexplainedEnd =
    "the jobs have ended before the study: they were deleted, or their pods have failed; a new run shows why"

  package let system = BatchSystem.kubernetes
  package let directory: URL
  private let checkInterruption: () throws -> Void

  /// - Parameter checkInterruption: called during long steps, which its errors stop.
  package init(directory: URL, checkInterruption: @escaping () throws -> Void = {}) {
    self.directory = directory.absoluteURL.resolvingSymlinksInPath()
    self.checkInterruption = checkInterruption
  }

  /// The submission whose volume holds the study; `nil` if the directory does.
  package var submission: KubernetesSubmission? {
    get throws { try record().flatMap { $0.isOnVolume ? $0.submission : nil } }
  }

  // MARK: Submitting

  package func submit(_ request: Request) throws -> (line: String, release: () throws -> Void) {
    let manifests = request.manifests
    let submission = KubernetesSubmission(kubectl: request.kubectl, name: manifests.name)
    let keyFiles = [
      "coordinator.key": keys.coordinatorKeyPath, "allowed": keys.allowListPath, "worker.key": workerKeyFile.path,
    ]
    let rendered = try manifests.render(keys: keyFiles.compactMapValues(SecretFile.read))
    // An invalid patch is found before the images are copied.
    do {
      try request.kubectl.create(rendered.jobs, options: ["--dry-run=server"])
    } catch let error as HeatsweepError where !manifests.patches.isEmpty {
      let files = manifests.patches.joined(separator: ", ")
      throw HeatsweepError("\(error); check --patch \(files), in which the container is called `heatsweep`")
    }
    var record = Record(submission: submission, path: directory.path, inode: inode)
    try withLock { progress in
      try write(record)
      do {
        try request.kubectl.create(manifests.resourcesWithTransfer(of: rendered))
        try submission.withTransferPod(progress: progress) { try upload(request, to: $0, progress) }
        record.isOnVolume = true
        try write(record)
        try request.kubectl.create(rendered.jobs)
      } catch {
        // The workers are suspended, so that the volume has nothing new.
        try? remove(record)
        throw error
      }
    }
    let line = "submitted to Kubernetes as \(submission.name), in \(request.kubectl)"
    return (line, { try release(workerCount: manifests.workerCount) })
  }

  private func release(workerCount: Int) throws {
    do {
      try startWorkers(count: workerCount)
    } catch let error as HeatsweepError {
      try? fail(reason: error.description)
      throw error
    }
  }

  private func upload(_ request: Request, to pod: String, _ progress: (String) throws -> Void) throws {
    let version = try request.kubectl.execute(["--version"], in: pod).firstLine
    let build = try CurrentExecutable.buildID().prefix(12)
    guard version.hasSuffix(" \(build)") else {
      throw HeatsweepError(
        """
        --image \(request.manifests.image): has \(version), and this program is build \(build); make both from the \
        same package, and give the image a new tag
        """)
    }
    var status = try StudyStatus(directory: directory) { _ in nil }
    status.state = .queued
    try DurableFile.write(status.json(), to: statusFile.path)
    try DurableFile.write(Data(Self.unexplainedEnd.utf8), to: failurePath)
    defer { unlink(failurePath) }
    try request.kubectl.execute(["pod", "receive"], in: pod) { stream in
      try StudyCopy(of: directory).send(through: stream) { try progress(Self.copyLine("the study", $0, $1)) }
      try stream.send(request.inputs) { try progress(Self.copyLine("images and weights", $0, $1)) }
    }
  }

  /// Starts the workers, or changes their number. Throws `HeatsweepError` if no worker can start.
  package func startWorkers(count: Int) throws {
    try withProgress { try submission?.startWorkers(count: count, progress: $0) }
  }

  // MARK: Watching

  package func queue() throws -> BatchQueue {
    try submission?.objects().queue ?? BatchQueue(system, tasks: [])
  }

  /// Without a coordinator that answers, the counts are the last ones that were seen. The study is under way until its
  /// results are here.
  package func remoteStatus(in queue: BatchQueue) -> StudyStatus? {
    guard (try? submission) != nil else { return nil }
    let hasPod = queue.entries.contains { $0.role == .coordinator && ["running", "succeeded"].contains($0.state) }
    if hasPod, let status = try? progress().status, status.isRunning { return status }
    guard var status = try? StudyStatus(json: Data(contentsOf: statusFile)) else { return nil }
    let state = queue.contains(.coordinator) && !hasPod ? .queued : status.state
    status.end()
    status.state = state
    return status
  }

  /// Asks the coordinator's pod for its status, and appends the new lines of a log to the directory's copy.
  /// - Parameter trial: the ID of the log's trial; `nil` for the study's log.
  @discardableResult package func progress(trial: String? = nil) throws -> PodProgress {
    let logs = StudyLogs(of: directory)
    let path = trial.map(logs.path) ?? logs.studyPath
    let offset = (try? FileHandle(forReadingAtPath: path)?.seekToEnd()) ?? 0
    let answer = try execute(["pod", "progress", "--offset=\(offset)"] + (trial.map { ["--trial=\($0)"] } ?? []))
    let progress = try PodProgress(json: Data(answer.utf8))
    if progress.status.isRunning { try? DurableFile.write(progress.status.json(), to: statusFile.path) }
    guard !progress.log.isEmpty else { return progress }
    try URL(filePath: path).deletingLastPathComponent().makeDirectory()
    let descriptor = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o644)
    guard descriptor >= 0 else { throw FileError(path: path, action: "open", code: errno) }
    // Commands that do this at the same time write the same bytes to the same place.
    let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    try file.seek(toOffset: offset)
    try file.write(contentsOf: progress.log)
    return progress
  }

  /// Runs a command of heatsweep in the coordinator's pod, and returns its output.
  package func execute(_ arguments: [String]) throws -> String {
    let (kubectl, pod) = try coordinatorPod()
    do {
      return try kubectl.execute(arguments, in: pod)
    } catch let error as HeatsweepError {
      throw HeatsweepError(error.description.replacing("kubectl: \(PodFiles.study.path)", with: directory.path))
    }
  }

  private func coordinatorPod() throws -> (Kubectl, String) {
    guard let submission = try submission, let pod = try submission.coordinatorPod() else {
      throw HeatsweepError("\(directory.path): the coordinator's pod is not running; see 'heatsweep status'")
    }
    return (submission.kubectl, pod)
  }

  /// The log of the command that follows the study in the background.
  package var followerLogPath: String { folder.appending(path: "follower.log").path }

  /// Returns a lock that only one of the commands that follow a submission gets; `nil` for the others.
  package func lockAsFollower() throws -> FileLock? {
    try FileLock.acquire(folder.appending(path: "follower.lock").path)
  }

  // MARK: Ending

  /// Copies the results so far from the running coordinator.
  package func fetchSnapshot() throws {
    try withLock { progress in
      let (kubectl, pod) = try coordinatorPod()
      try download(from: pod, kubectl, progress)
    }
  }

  /// Moves the study back into the directory if its Jobs have ended. Returns whether this call has done so.
  @discardableResult package func fetchIfEnded() throws -> Bool {
    guard try submission != nil else { return false }
    return try withLock { progress in
      guard let record = try record(), record.isOnVolume else { return false }
      let objects = try record.submission.objects()
      guard objects.hasEnded else { return false }
      try fetch(record, objects, progress)
      if let reason = objects.failure(of: .coordinator) ?? objects.failure(of: .workers) {
        try DurableFile.write(Data(reason.utf8), to: failurePath)
      }
      do {
        try remove(record)
      } catch let error as HeatsweepError {
        Logger.console.warning(
          "\(error); the results are here. To delete the volume, run: heatsweep stop \(directory.path.shellWord)")
      }
      return true
    }
  }

  @discardableResult package func cancel() throws -> Bool {
    guard try record() != nil else { return false }
    return try withLock { progress in
      guard let record = try record() else { return true }
      if record.isOnVolume {
        let objects = try record.submission.objects()
        guard objects.hasEnded || isOriginal(of: record) else {
          throw HeatsweepError("\(directory.path): is a copy; stop the study in \(record.path.firstLine)")
        }
        if !objects.hasEnded { try record.submission.stopWorkers(progress: progress) }
        try fetch(record, objects, progress)
      }
      unlink(failurePath)
      try remove(record)
      return true
    }
  }

  /// Cancels the Jobs, and keeps the reason for `status`.
  package func fail(reason: String) throws {
    try cancel()
    try DurableFile.write(Data(reason.sanitized(maxLength: 1000).utf8), to: failurePath)
  }

  package func requireEnded() throws {
    try fetchIfEnded()
    try withLock { _ in
      guard let record = try record() else { return }
      guard record.isOnVolume else { return try remove(record) }
      try requireNoCoordinator(in: queue())
      throw HeatsweepError("\(directory.path): the study has just ended on Kubernetes; run the command again")
    }
  }

  private func fetch(_ record: Record, _ objects: KubernetesObjects, _ progress: (String) throws -> Void) throws {
    let submission = record.submission
    guard objects.claim != nil else {
      throw HeatsweepError(
        """
        \(directory.path): its volume \(submission.name)-volume is not in \(submission.kubectl); if it was deleted, \
        remove \(folder.path) to go on with the results that are here
        """)
    }
    do {
      try submission.deleteJobs(progress: progress)
      try submission.withTransferPod(progress: progress) { try download(from: $0, submission.kubectl, progress) }
    } catch let error where error is HeatsweepError || error is FileError {
      throw HeatsweepError(
        "\(error); the volume keeps the results. To fetch them, run: heatsweep status \(directory.path.shellWord)")
    }
  }

  private func download(from pod: String, _ kubectl: Kubectl, _ progress: (String) throws -> Void) throws {
    try progress("Listing the results")
    try kubectl.execute(["pod", "send"], in: pod) { stream in
      try StudyCopy(of: directory).receive(from: stream) { try progress(Self.copyLine("the results", $0, $1)) }
    }
  }

  /// Deletes all objects. The directory must have all results.
  private func remove(_ record: Record) throws {
    var record = record
    record.isOnVolume = false
    try write(record)
    if isOriginal(of: record) {
      try record.submission.deleteAll()
    } else {
      Logger.console.notice(
        "this is a copy of \(record.path.firstLine), for which the volume \(record.submission.name)-volume is kept")
    }
    unlink(recordFile.path)
  }

  // MARK: Files

  private var recordFile: URL { folder.appending(path: "submission.json") }

  /// The last status that the coordinator has answered with.
  private var statusFile: URL { folder.appending(path: "status.json") }

  private var inode: UInt64 {
    var status = stat()
    stat(directory.path, &status)
    return UInt64(status.st_ino)
  }

  private func isOriginal(of record: Record) -> Bool {
    record.path == directory.path || record.inode == inode
  }

  private func record() throws -> Record? {
    let fix = "restore it, or remove it to go on with the results that are here"
    guard let record = try JSONDecoder().decodeIfPresent(Record.self, at: recordFile, fix: fix) else { return nil }
    // A directory from someone else must not name other objects of the user.
    guard record.submission.name.wholeMatch(of: /heatsweep-[0-9a-f]{8}/) != nil else {
      throw HeatsweepError("\(recordFile.path): the file is damaged; \(fix)")
    }
    return record
  }

  private func write(_ record: Record) throws {
    try DurableFile.write(JSONEncoder.pretty.encode(record), to: recordFile.path)
  }

  /// Calls `body` once no other command moves or concludes the study.
  package func withLock<Value>(_ body: (_ progress: (String) throws -> Void) throws -> Value) throws -> Value {
    let lock = try withProgress { progress in
      while true {
        if let lock = try FileLock.acquire(directory.appending(path: ".kubernetes.lock").path) { return lock }
        try progress("Waiting for another command that copies the study")
        usleep(200_000)
      }
    }
    defer { withExtendedLifetime(lock) {} }
    return try withProgress(body)
  }

  private func withProgress<Value>(_ body: (_ progress: (String) throws -> Void) throws -> Value) throws -> Value {
    let line = ProgressLine()
    defer { line.update(nil) }
    return try body { text in
      try checkInterruption()
      line.update(text)
    }
  }

  private static func copyLine(_ subject: String, _ copied: Int, _ total: Int) -> String {
    String(format: "Copying \(subject): %.1f of %.1f MB", Double(copied) / 1e6, Double(total) / 1e6)
  }
}
