import Cluster
import Files
import Foundation
import Processes

/// Queries the state of a study on Kubernetes, from the cluster and from the locally stored `KubernetesRecord`.
extension KubernetesJobs {
  /// Returns the states of the pods, which are listed only while the Jobs are active, and advice if no trials run.
  package func queue() throws -> BatchQueue {
    var queue = BatchQueue(system, tasks: [])
    guard let record = try readRecord() else { return queue }
    do {
      let objects = record.phase == .fetched ? SubmissionObjects([]) : try makeSubmission(for: record).objects()
      if record.phase == .submitted { queue = objects.queue }
      queue.advice = queue.isEmpty ? transferAdvice(for: record, objects: objects) : jobAdvice(for: objects)
    } catch let error as KubernetesError {
      queue = BatchQueue(system, error: error.reason)
      queue.advice = "waiting for kubectl to reach \(record.submission.kubectl); then run: \(command("status"))"
    }
    return queue
  }

  /// Returns the reason why no trials are trained, and the suggested command; `nil` if they are being trained.
  private func jobAdvice(for objects: SubmissionObjects) -> String? {
    if let (component, reason) = objects.blockedJob {
      return "waiting for the \(component) to start: \(reason.message); to give up, run: \(command("stop"))"
    }
    guard objects.areWorkersSuspended else { return nil }
    guard let pid = FileLock.holder(monitorLockPath) else {
      return "the workers are suspended; to start them, run: \(command("run"))"
    }
    return "waiting for process \(pid) to start the workers; if it does not, run: \(command("run"))"
  }

  /// Returns the location of the study's files while no Jobs are active, and the suggested command.
  private func transferAdvice(for record: KubernetesRecord, objects: SubmissionObjects) -> String {
    let reason = objects.pendingReason(of: .transfer).map { "the file-transfer pod cannot start: \($0.message)" }
    let problem = (reason ?? record.problem).map { " (\($0))" } ?? ""
    let location = "\(record.submission.name) in \(record.submission.kubectl)"
    switch (record.phase, FileLock.holder(lockPath)) {
    case (.submitting, let pid?):
      return "waiting for process \(pid) to copy the study\(problem); to give up, run: \(command("stop"))"
    case (.submitting, nil), (.fetched, _):
      return "\(location) has a copy of the study\(problem); to delete it, run: \(command("stop"))"
    case (.submitted, let pid?), (.stopping, let pid?), (.ended, let pid?):
      return "waiting for process \(pid) to fetch the results\(problem); to wait, run: \(command("status")) --watch"
    case (.submitted, nil), (.stopping, nil), (.ended, nil):
      return "the results are in \(location)\(problem); to fetch them, run: \(command("status")) --watch"
    }
  }

  /// Returns the coordinator's status, or the cached one if it is unreachable; `nil` if the local directory is up to
  /// date, or the record or the cache is unreadable. A study without a running coordinator and workers is `queued`.
  package func fetchRemoteStatus(in queue: BatchQueue) -> StudyStatus? {
    guard let phase = try? readRecord()?.phase else { return nil }
    let isUploading = phase == .submitting && FileLock.holder(lockPath) != nil
    guard phase.mayHaveUnfetchedResults || isUploading else { return nil }
    if queue.canTrain, let status = try? fetchStatusAndLog().status, status.isRunning { return status }
    // If the cluster is unreachable, submitted Jobs are assumed to be still training.
    return cachedStatus(mayBeTraining: queue.canTrain || (phase == .submitted && queue.error != nil))
  }

  private func cachedStatus(mayBeTraining: Bool) -> StudyStatus? {
    guard var status = try? StudyStatus(json: Data(contentsOf: statusFile)) else { return nil }
    if mayBeTraining, status.isRunning {
      status.clearLiveData()
    } else {
      // No trial is running.
      status.end()
      status.state = .queued
    }
    return status
  }

  /// Gets the status from the coordinator's pod and caches it, and appends the new lines of a log to its local copy.
  /// - Parameter trial: the ID of the log's trial; `nil` for the study's log.
  package func fetchStatusAndLog(trial: String? = nil) throws -> PodProgress {
    let logs = StudyLogs(of: directory)
    let path = trial.map(logs.path(ofTrial:)) ?? logs.studyPath
    let offset = LogTail.size(of: path)
    let output = try execute(["pod", "progress", "--offset=\(offset)"] + (trial.map { ["--trial=\($0)"] } ?? []))
    let progress = try PodProgress(json: Data(output.utf8))
    if progress.status.isRunning { try? DurableFile.write(progress.status.json(), to: statusFile.path) }
    // The directory may have been moved meanwhile, and must not be created again.
    if isSubmitted { try progress.writeLog(to: path, at: offset) }
    return progress
  }
}
