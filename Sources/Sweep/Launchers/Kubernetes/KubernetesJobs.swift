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
/// have ended. A `KubernetesRecord` stores whether the directory or the volume has the latest results.
package struct KubernetesJobs: BatchJobs {
  /// `inputs` are the images and the pretrained weights, with paths on the volume.
  package typealias Request = (kubectl: Kubectl, manifests: KubernetesManifests, inputs: [FileTransferChannel.File])

  /// The user has asked to stop the study.
  package struct Interrupted: Error {
    package init() {}
  }

  package let system = BatchSystem.kubernetes
  package let directory: URL
  private let checkCancellation: () throws -> Void

  /// - Parameter checkCancellation: called repeatedly during long operations; it throws to cancel them.
  package init(directory: URL, checkCancellation: @escaping () throws -> Void = {}) {
    self.directory = directory.absoluteURL.resolvingSymlinksInPath()
    self.checkCancellation = checkCancellation
  }

  /// The name of the submission whose volume holds the study; `nil` if the directory does.
  package var activeSubmissionName: String? {
    get throws { try readRecord().flatMap { $0.phase.mayHaveUnfetchedResults ? $0.submission.name : nil } }
  }

  /// The submission that may still have Jobs, a volume or other objects on the cluster; `nil` if there is none.
  package var submission: KubernetesSubmission? {
    get throws { try readRecord().map(makeSubmission) }
  }

  /// Uploads the study and creates the Jobs, or rolls back. The workers stay suspended until `startWorkers`,
  /// and no pod needs the lock of this directory, so `release` has nothing to do.
  package func submit(_ request: Request) throws -> (summary: String, release: () throws -> Void) {
    let submission = KubernetesSubmission(kubectl: request.kubectl, name: request.manifests.name)
    var record = KubernetesRecord(submission, in: directory)
    try withLock { progress in
      let manifests = try validatedManifests(of: request)
      var status = try StudyStatus(directory: directory, subset: { _ in nil })
      status.state = .queued
      try DurableFile.write(status.json(), to: statusFile.path)
      try record.write(phase: .submitting, in: directory)
      KubernetesInventory().add(record.submission)
      do {
        try create(manifests, of: request, as: submission, handlingStopRequests(progress))
      } catch {
        let isRolledBack = (try? deleteObjects(of: record)) != nil
        // After an interruption, the caller cancels the submission, which repeats the rollback.
        if !isRolledBack, !(error is Interrupted) {
          Logger.console.warning("\(submission.name) is left on the cluster; to delete it, run: \(command("stop"))")
        }
        throw error
      }
      try record.write(phase: .submitted, in: directory)
    }
    return ("submitted to Kubernetes as \(submission.name), in \(request.kubectl)", {})
  }

  /// Starts the workers or changes their number, and repeats that until the cluster has answered.
  /// - Throws: `HeatsweepError` if no worker can start, and a `KubernetesError` only if it is permanent.
  package func startWorkers(count: Int) throws {
    try withProgress { progress in
      try progress.retrying(maxRetries: .max) {
        guard let record = try readRecord(), record.phase == .submitted else { return }
        try makeSubmission(for: record).startWorkers(count: count, progress)
      }
    }
  }

  /// Makes `heatsweep stop` interrupt the submission. The stop request goes to this process, which locks the directory.
  private func handlingStopRequests(_ progress: StepProgress) -> StepProgress {
    StepProgress(line: progress.line) {
      if StudyControl(directory: directory).receive().contains(where: { $0.request == .stop }) { throw Interrupted() }
      try progress.checkCancellation()
    }
  }

  /// Renders the manifests. A dry run of the Jobs finds an invalid patch before anything is created.
  private func validatedManifests(of request: Request) throws -> KubernetesManifests.Rendered {
    let keyFiles = [
      "coordinator.key": keys.coordinatorKeyPath, "allowed": keys.allowListPath, "worker.key": workerKeyFile.path,
    ]
    var rendered = try request.manifests.render(keys: keyFiles.compactMapValues(SecretFile.read))
    do {
      try Kubectl.withFilenameOption(for: rendered.jobs) {
        _ = try request.kubectl.run(["create", $0, "--dry-run=server"])
      }
    } catch let error as KubernetesError where error.isPermanent && !request.manifests.patches.isEmpty {
      let files = request.manifests.patches.joined(separator: ", ")
      throw HeatsweepError("\(error); check --patch \(files), in which the container is called `heatsweep`")
    }
    rendered.claim = try request.manifests.claimWithTransferJob(of: rendered)
    return rendered
  }

  private func create(
    _ manifests: KubernetesManifests.Rendered, of request: Request, as submission: KubernetesSubmission,
    _ progress: StepProgress
  ) throws {
    // The Service is created first and deleted last, so that `heatsweep list` need not read Secrets.
    for manifest in [manifests.service, manifests.secret, manifests.claim] {
      try progress.retrying { try request.kubectl.createIfMissing(manifest) }
    }
    try progress.retrying {
      try upload(request, to: submission.transferPod(waitsUntilScheduled: true, progress), progress)
    }
    try progress.retrying { try submission.deleteJobs([.transfer], progress) }
    for manifest in manifests.jobs {
      try progress.retrying { try request.kubectl.createIfMissing(manifest) }
    }
  }

  private func upload(_ request: Request, to pod: String, _ progress: StepProgress) throws {
    let version = try request.kubectl.execute(["--version"], in: pod).firstLine
    guard !version.isEmpty else { throw KubernetesError("kubectl: the pod \(pod) did not answer") }
    let build = try CurrentExecutable.buildID().prefix(12)
    guard version.hasSuffix(" \(build)") else {
      throw HeatsweepError(
        """
        --image \(request.manifests.image): has \(version), and this program is build \(build); build the image \
        and this program from the same source, and give the image a new tag
        """)
    }
    try request.kubectl.execute(["pod", "receive"], in: pod) { channel in
      try StudyTransfer(of: directory).send(through: channel, progress: progress.copyProgressHandler(for: "the study"))
      try channel.send(request.inputs, progress: progress.copyProgressHandler(for: "images and weights"))
    }
  }

  /// Runs a command of heatsweep in the coordinator's pod, and returns its output.
  package func execute(_ arguments: [String]) throws -> String {
    let (kubectl, pod) = try coordinatorPod()
    do {
      return try kubectl.execute(arguments, in: pod)
    } catch let error as KubernetesError {
      // The command's errors name the study's path in the pod, which means nothing to the user.
      let reason = error.reason.replacing("kubectl: \(PodFiles.study.path)", with: directory.path)
      throw KubernetesError(reason, isPermanent: error.isPermanent, recoverySuggestion: error.recoverySuggestion)
    }
  }

  func coordinatorPod() throws -> (kubectl: Kubectl, pod: String) {
    if let record = try readRecord(), record.phase == .submitted {
      let submission = makeSubmission(for: record)
      let pods = SubmissionObjects(try submission.kubectl.list(["pods", submission.selector]))
      if let pod = pods.runningPod(of: .coordinator) { return (submission.kubectl, pod) }
    }
    throw HeatsweepError("\(directory.path): the coordinator's pod is not running; see: \(command("status"))")
  }

  /// Returns the command line that runs a subcommand of heatsweep on this directory, for messages.
  func command(_ name: String) -> String {
    "heatsweep \(name) \(directory.path.shellWord)"
  }

  /// The last status that the coordinator has reported.
  var statusFile: URL { folder.appending(path: "status.json") }

  /// The file that a command locks while it transfers the study or writes its report.
  var lockPath: String { OutputEntry.kubernetesLock.url(in: directory).path }

  /// The file that the study's monitor locks: the `heatsweep run` that shows its progress and fetches its results.
  package var monitorLockPath: String { folder.appending(path: "monitor.lock").path }

  /// The log of a monitor that runs in the background.
  package var monitorLogPath: String { folder.appending(path: "monitor.log").path }

  /// Returns the stored state of the submission; `nil` if the study has no objects on the cluster.
  func readRecord() throws -> KubernetesRecord? {
    try KubernetesRecord.read(in: directory)
  }

  /// Returns the submission of a record, with calls to the cluster that the user can interrupt.
  func makeSubmission(for record: KubernetesRecord) -> KubernetesSubmission {
    let kubectl = Kubectl(target: record.submission.kubectl, checkCancellation: checkCancellation)
    return KubernetesSubmission(kubectl: kubectl, name: record.submission.name)
  }

  /// Calls `body` once no other command transfers the study or writes its report.
  package func withLock<Value>(_ body: (StepProgress) throws -> Value) throws -> Value {
    let lock = try withProgress { progress in
      while true {
        if let lock = try FileLock.acquire(lockPath) { return lock }
        try progress.show("Waiting for another command that copies the study", for: .milliseconds(200))
      }
    }
    defer { withExtendedLifetime(lock) {} }
    return try withProgress(body)
  }

  /// Calls `body`, and then clears the line that it has displayed.
  func withProgress<Value>(_ body: (StepProgress) throws -> Value) throws -> Value {
    let line = ProgressLine()
    defer { line.update(nil) }
    return try body(StepProgress(line: line, checkCancellation: checkCancellation))
  }
}
