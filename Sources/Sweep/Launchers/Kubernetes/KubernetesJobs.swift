import Cluster
import Coordination
import Files
import Foundation
import Logging
import Processes
import Terminal

/// The Kubernetes Jobs of an output directory.
///
/// The cluster does not share the directory. So the study moves to a volume before the Jobs start, and back when they
/// have ended. At any time, one of the two holds the study, and a `KubernetesRecord` says which.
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

  /// The user has asked to stop the study.
  package struct Interrupted: Error {
    package init() {}
  }

  typealias Progress = KubernetesSubmission.Progress

  package let system = BatchSystem.kubernetes
  package let directory: URL
  private let checkInterruption: () throws -> Void

  /// - Parameter checkInterruption: called during long steps, which its errors stop.
  package init(directory: URL, checkInterruption: @escaping () throws -> Void = {}) {
    self.directory = directory.absoluteURL.resolvingSymlinksInPath()
    self.checkInterruption = checkInterruption
  }

  /// The name of the submission whose volume holds the study; `nil` if the directory does.
  package var activeName: String? {
    get throws { try record().flatMap { $0.phase.isOnVolume ? $0.submission.name : nil } }
  }

  /// The submission of which the cluster may have objects; `nil` if there is none.
  package var submission: KubernetesSubmission? {
    get throws { try record()?.submission }
  }

  // MARK: Submitting

  /// The workers stay suspended until `startWorkers`, which any later command can call as well.
  package func submit(_ request: Request) throws -> (line: String, release: () throws -> Void) {
    let submission = KubernetesSubmission(kubectl: request.kubectl, name: request.manifests.name)
    var record = KubernetesRecord(submission, in: directory)
    try withLock { show in
      func progress(_ line: String) throws {
        // This process has the directory's lock, so that `heatsweep stop` takes it for the coordinator.
        if StudyControl(directory: directory).receive().contains(where: { $0.request == .stop }) { throw Interrupted() }
        try show(line)
      }

      var status = try StudyStatus(directory: directory) { _ in nil }
      status.state = .queued
      try DurableFile.write(status.json(), to: statusFile.path)
      try record.write(in: directory)
      let manifests: KubernetesManifests.Rendered
      do {
        manifests = try checkedManifests(of: request)
      } catch {
        KubernetesRecord.remove(in: directory)
        throw error
      }
      do {
        try create(manifests, of: request, as: submission, progress)
      } catch {
        if (try? remove(record)) == nil, !(error is Interrupted) {
          Logger.console.warning("\(submission.name) is left on the cluster; to delete it, run: \(command("stop"))")
        }
        throw error
      }
      try enter(.submitted, &record)
    }
    return ("submitted to Kubernetes as \(submission.name), in \(request.kubectl)", {})
  }

  /// Finds an invalid patch before the images are copied.
  private func checkedManifests(of request: Request) throws -> KubernetesManifests.Rendered {
    let manifests = request.manifests
    let keyFiles = [
      "coordinator.key": keys.coordinatorKeyPath, "allowed": keys.allowListPath, "worker.key": workerKeyFile.path,
    ]
    let rendered = try manifests.render(keys: keyFiles.compactMapValues(SecretFile.read))
    do {
      try request.kubectl.create(rendered.jobs, options: ["--dry-run=server"])
    } catch let error as KubernetesError where error.isRefusal && !manifests.patches.isEmpty {
      let files = manifests.patches.joined(separator: ", ")
      throw HeatsweepError("\(error); check --patch \(files), in which the container is called `heatsweep`")
    }
    return try manifests.addingTransfer(to: rendered)
  }

  private func create(
    _ manifests: KubernetesManifests.Rendered, of request: Request, as submission: KubernetesSubmission,
    _ progress: Progress
  ) throws {
    KubernetesInventory().add(submission)
    // The Service is the first object and the last one, so that `list` need not read Secrets to find the others.
    for manifest in manifests.resources.reversed() {
      try retrying(progress) { try request.kubectl.createIfMissing(manifest) }
    }
    try retrying(progress) {
      try upload(request, to: submission.transferPod(waitsForRoom: true, progress: progress), progress)
    }
    try retrying(progress) { try submission.deleteJobs([.transfer], progress: progress) }
    for manifest in manifests.jobs {
      try retrying(progress) { try request.kubectl.createIfMissing(manifest) }
    }
  }

  private func upload(_ request: Request, to pod: String, _ progress: Progress) throws {
    let version = try request.kubectl.execute(["--version"], in: pod).firstLine
    guard !version.isEmpty else { throw KubernetesError("kubectl: the pod \(pod) did not answer") }
    let build = try CurrentExecutable.buildID().prefix(12)
    guard version.hasSuffix(" \(build)") else {
      throw HeatsweepError(
        """
        --image \(request.manifests.image): has \(version), and this program is build \(build); make both from the \
        same package, and give the image a new tag
        """)
    }
    try request.kubectl.execute(["pod", "receive"], in: pod) { stream in
      try StudyCopy(of: directory).send(through: stream) { try progress(Self.copyLine("the study", $0, $1)) }
      try stream.send(request.inputs) { try progress(Self.copyLine("images and weights", $0, $1)) }
    }
  }

  /// Starts the workers or changes their number, and repeats that until the cluster has answered.
  /// - Throws: `HeatsweepError` if no worker can start.
  package func startWorkers(count: Int) throws {
    try withProgress { progress in
      try retrying(progress, isPersistent: true) {
        guard let record = try record(), record.phase == .submitted else { return }
        try record.submission.startWorkers(count: count, progress: progress)
      }
    }
  }

  // MARK: Files

  /// The last status that the coordinator has answered with.
  var statusFile: URL { folder.appending(path: "status.json") }

  /// The file that a command locks while it moves or concludes the study.
  var lockPath: String { directory.appending(path: ".kubernetes.lock").path }

  var followerLockPath: String { folder.appending(path: "follower.lock").path }

  /// The log of the command that follows the study in the background.
  package var followerLogPath: String { folder.appending(path: "follower.log").path }

  /// Returns a lock that only one of the commands that follow a submission gets; `nil` for the others.
  package func lockAsFollower() throws -> FileLock? {
    try FileLock.acquire(followerLockPath)
  }

  func record() throws -> KubernetesRecord? {
    var record = try KubernetesRecord.read(in: directory)
    record?.submission.kubectl.checkInterruption = checkInterruption
    return record
  }

  func enter(_ phase: KubernetesRecord.Phase, _ record: inout KubernetesRecord) throws {
    record.phase = phase
    record.problem = nil
    try record.write(in: directory)
  }

  /// Calls `body` once no other command moves or concludes the study.
  package func withLock<Value>(_ body: (_ progress: (String) throws -> Void) throws -> Value) throws -> Value {
    let lock = try withProgress { progress in
      while true {
        if let lock = try FileLock.acquire(lockPath) { return lock }
        try progress("Waiting for another command that copies the study")
        usleep(200_000)
      }
    }
    defer { withExtendedLifetime(lock) {} }
    return try withProgress(body)
  }

  // MARK: Steps

  func withProgress<Value>(_ body: (_ progress: Progress) throws -> Value) throws -> Value {
    let line = ProgressLine()
    defer { line.update(nil) }
    return try body { text in
      try checkInterruption()
      line.update(text)
    }
  }

  /// Repeats a step that throws `KubernetesError`, for two minutes unless the cluster has refused it.
  /// - Parameter isPersistent: whether it is repeated in any case, and without a limit.
  func retrying(_ progress: Progress, isPersistent: Bool = false, _ step: () throws -> Void) throws {
    let delays = KubernetesTiming.retryDelays
    for attempt in 0... {
      do {
        return try step()
      } catch let error as KubernetesError where isPersistent || (!error.isRefusal && attempt < delays.count) {
        try KubernetesTiming.pause(for: delays[min(attempt, delays.count - 1)]) {
          try progress("\(error.reason); retrying")
        }
      }
    }
  }

  static func copyLine(_ subject: String, _ copied: Int, _ total: Int) -> String {
    String(format: "Copying \(subject): %.1f of %.1f MB", Double(copied) / 1e6, Double(total) / 1e6)
  }
}
