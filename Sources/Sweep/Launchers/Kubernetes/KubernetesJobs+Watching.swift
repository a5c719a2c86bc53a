import Cluster
import Files
import Foundation
import Processes

/// What a study on Kubernetes is doing, and what it waits for. Nothing here changes the cluster.
extension KubernetesJobs {
  /// The queue has entries only while trials may be trained.
  package func queue() throws -> BatchQueue {
    var queue = BatchQueue(system, tasks: [])
    guard let record = try record() else { return queue }
    do {
      let objects = record.phase == .fetched ? KubernetesObjects([]) : try record.submission.objects()
      if record.phase == .submitted { queue = objects.queue }
      queue.advice = queue.isEmpty ? adviceOnTransfer(record, objects) : adviceOnJobs(objects)
    } catch let error as KubernetesError {
      queue = BatchQueue(system, error: error.reason)
      queue.advice = "waiting for kubectl to reach \(record.submission.kubectl); then run: \(command("status"))"
    }
    return queue
  }

  /// Returns `nil` if trials are being trained, or are about to be.
  private func adviceOnJobs(_ objects: KubernetesObjects) -> String? {
    for component in [KubernetesObjects.Component.coordinator, .workers] {
      guard objects.runningPod(of: component) == nil, let obstacle = objects.obstacle(of: component) else { continue }
      return "waiting for the \(component) to start: \(obstacle.reason); to give up, run: \(command("stop"))"
    }
    guard objects.areWorkersSuspended else { return nil }
    guard let process = FileLock.holder(followerLockPath) else {
      return "the workers are suspended; to start them, run: \(command("run"))"
    }
    return "waiting for process \(process) to start the workers; if it does not, run: \(command("run"))"
  }

  private func adviceOnTransfer(_ record: KubernetesRecord, _ objects: KubernetesObjects) -> String {
    let obstacle = objects.obstacle(of: .transfer).map { "the pod of the transfer cannot start: \($0.reason)" }
    let problem = (obstacle ?? record.problem).map { " (\($0))" } ?? ""
    let place = "\(record.submission.name) in \(record.submission.kubectl)"
    switch (record.phase, FileLock.holder(lockPath)) {
    case (.submitting, let process?):
      return "waiting for process \(process) to copy the study\(problem); to give up, run: \(command("stop"))"
    case (.submitting, nil), (.fetched, _):
      return "\(place) has a copy of the study\(problem); to delete it, run: \(command("stop"))"
    case (_, let process?):
      return "waiting for process \(process) to fetch the results\(problem); to wait, run: \(command("status")) --watch"
    case (_, nil):
      return "the results are in \(place)\(problem); to fetch them, run: \(command("status")) --watch"
    }
  }

  /// Returns the shell command of a subcommand for this directory.
  func command(_ name: String) -> String {
    "heatsweep \(name) \(directory.path.shellWord)"
  }

  /// Without a coordinator that answers, the counts are the last ones that were seen. The study is under way until its
  /// results are here, and `running` only while it can train.
  package func remoteStatus(in queue: BatchQueue) -> StudyStatus? {
    guard let phase = (try? record())?.phase,
      phase.isOnVolume || (phase == .submitting && FileLock.holder(lockPath) != nil)
    else { return nil }
    let hasPod = queue.entries.contains { $0.role == .coordinator && ["running", "succeeded"].contains($0.state) }
    let canTrain = hasPod && queue.advice == nil
    if canTrain, let status = try? progress().status, status.isRunning { return status }
    guard var status = try? StudyStatus(json: Data(contentsOf: statusFile)) else { return nil }
    let state = canTrain || (queue.error != nil && phase == .submitted) ? status.state : .queued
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
    // The directory may have been moved meanwhile, and must not be created again.
    guard !progress.log.isEmpty, isSubmitted else { return progress }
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
    } catch let error as KubernetesError {
      throw KubernetesError(error.reason.replacing("kubectl: \(PodFiles.study.path)", with: directory.path))
    }
  }

  func coordinatorPod() throws -> (Kubectl, String) {
    guard let record = try record(), record.phase == .submitted, let pod = try record.submission.coordinatorPod() else {
      throw HeatsweepError("\(directory.path): the coordinator's pod is not running; see: \(command("status"))")
    }
    return (record.submission.kubectl, pod)
  }
}
