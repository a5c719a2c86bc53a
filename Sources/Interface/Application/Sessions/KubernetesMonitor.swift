import Cluster
import Coordination
import Files
import Foundation
import Launchers
import Processes
import StudyRuns
import Terminal

/// Shows the log, the states of the pods and the progress of a study on Kubernetes, and downloads its results when it
/// has ended. Transient errors of the cluster or of `kubectl` are retried.
final class KubernetesMonitor {
  enum State {
    /// The study is on the cluster. `canDetach` once a worker has joined, or all workers are unschedulable.
    case active(canDetach: Bool, nextPoll: Duration)

    /// The results have been downloaded, by this command or by another.
    case ended
  }

  private let jobs: KubernetesJobs
  private let directory: URL

  /// The name of the submission that is monitored; `nil` if none was needed, since the study is complete.
  private let submissionName: String?

  /// The number of workers of a new study, until the first one has joined.
  private var expectedWorkerCount: Int?

  private var progress = ProgressLine()
  private var log: LogReader
  private var shownNotices: [String] = []

  init(_ jobs: KubernetesJobs, in directory: URL, expectedWorkerCount: Int?) throws {
    self.jobs = jobs
    self.directory = directory
    self.expectedWorkerCount = expectedWorkerCount
    submissionName = try jobs.activeSubmissionName
    log = LogReader(path: StudyLogs(of: directory).studyPath)
    // The lines of earlier runs are skipped.
    _ = log.readNewBytes()
  }

  func poll() throws -> State {
    // Another command may have downloaded the results, and even submitted the study again.
    guard submissionName != nil, try jobs.activeSubmissionName == submissionName else { return try end() }
    let queue = try jobs.queue()
    return try queue.isEmpty ? fetchResults() : supervise(queue)
  }

  /// Continues in the background, with a log file in place of the terminal.
  func detach() throws {
    try BackgroundProcess.leaveTerminal(log: jobs.monitorLogPath)
    progress = ProgressLine()
    shownNotices = []
  }

  func clearProgress() {
    progress.update(nil)
  }

  /// Shows the progress of active Jobs, and ends a new study whose workers have failed.
  private func supervise(_ queue: BatchQueue) throws -> State {
    // A failed request leaves a gap in the progress until the next poll.
    let status = queue.error == nil ? try? jobs.fetchStatusAndLog().status : nil
    let isRunning = status?.isRunning == true
    let hasWorkers = status?.workers.isEmpty == false
    show(queue.lines)
    showLog()
    progress.update(isRunning ? status?.summaryLine : nil)
    if hasWorkers { expectedWorkerCount = nil }
    // A new study whose workers cannot join fails now, since Kubernetes would retry them for about twelve minutes.
    if isRunning, let expectedWorkerCount, let reason = queue.failure(ofWorkers: expectedWorkerCount) {
      try jobs.fail(reason: "the job of the workers has failed: \(reason)")
      return .active(canDetach: false, nextPoll: .zero)
    }
    return .active(canDetach: hasWorkers || queue.areWorkersUnschedulable, nextPoll: jobs.system.pollInterval)
  }

  private func fetchResults() throws -> State {
    clearProgress()
    do {
      guard try jobs.finalizeIfEnded() else { return .active(canDetach: false, nextPoll: jobs.system.pollInterval) }
    } catch let error as KubernetesError {
      show(["Kubernetes: cannot fetch the results yet: \(error.reason); retrying"])
      // The interval is longer, since each attempt may create a Job.
      return .active(canDetach: expectedWorkerCount == nil, nextPoll: jobs.system.pollInterval * 4)
    }
    // The results are safe, and a failure to delete the volume has been logged as a warning.
    try? jobs.cleanUpPreviousSubmission()
    return try end()
  }

  private func end() throws -> State {
    guard StudyDirectory.containsStudy(directory) else {
      throw HeatsweepError("\(directory.path): was moved or deleted; to find its study, run: heatsweep list")
    }
    // The last messages arrive with the results.
    showLog()
    return .ended
  }

  /// Prints the messages about the cluster that are new since the last call.
  private func show(_ notices: [String]) {
    for notice in notices where !shownNotices.contains(notice) {
      progress.print(notice)
    }
    shownNotices = notices
  }

  /// Prints the new lines of the log without their timestamps.
  private func showLog() {
    for line in String(decoding: log.readNewBytes() ?? Data(), as: UTF8.self).split(separator: "\n") {
      progress.print(String(line.trimmingPrefix(/[\d-]{10} [\d:]{8}\s/)).firstLine)
    }
  }
}

extension BatchQueue {
  /// Whether no worker runs or is starting, and all pending ones have a reason for waiting, such as a lack of nodes.
  fileprivate var areWorkersUnschedulable: Bool {
    let workers = entries.filter { $0.role == .workers }
    let pending = workers.filter { $0.state == "pending" }
    return !workers.contains { $0.state == "running" } && !pending.isEmpty && pending.allSatisfy { $0.reason != nil }
  }
}
