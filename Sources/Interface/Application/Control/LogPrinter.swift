import Cluster
import Files
import Foundation
import Launchers
import Logging
import Studies
import StudyRuns
import Terminal

/// Prints the log of a study or of one of its trials, wherever the study runs.
package struct LogPrinter {
  private static let localPollInterval = 0.5
  private static let remotePollInterval = 2.0

  private let directory: URL
  private let trial: Trial?
  private let store: StudyReader
  private let statusReader: StatusReader
  private var log: LogReader
  private var hasFoundLog = false

  /// Finds the log, after downloading it if the study has ended on Kubernetes.
  /// - Parameter trial: the ID or number of a trial; `nil` for the whole study.
  package init(directory: URL, trial: String?) throws {
    let study = try StudyDirectory.readShowingProgress(at: directory)
    let logs = StudyLogs(of: directory)
    self.directory = directory
    self.trial = try trial.map { try study.trial($0).trial }
    store = StudyReader(directory: directory)
    statusReader = StatusReader(directory: directory)
    log = LogReader(path: self.trial.map { logs.path(ofTrial: $0.id) } ?? logs.studyPath)
    do {
      try KubernetesStudy(directory: directory).finalizeIfEnded()
    } catch let error as KubernetesError {
      Logger.console.warning("the log may lack its last lines: \(error)")
    }
  }

  /// Prints the log as it is now.
  /// - Throws: `HeatsweepError` if there is none.
  package mutating func printCurrent() throws {
    try fetchAndPrintNewLines()
    guard !hasFoundLog else { return }
    let path = directory.relativePath
    guard try KubernetesJobs(directory: directory).activeSubmissionName != nil else {
      throw HeatsweepError("\(path): \(trial?.id ?? "the study") has no log, since it has not started")
    }
    Logger.console.info("no log output has been received from Kubernetes yet; see: heatsweep status \(path.shellWord)")
  }

  /// Prints new lines until the trial or the study ends.
  package mutating func follow() throws {
    var isFinished = false
    while !isFinished {
      let remote = try fetchAndPrintNewLines()
      isFinished = try hasEnded() || remote?.hasTrialEnded == true
      Thread.sleep(forTimeInterval: remote == nil ? Self.localPollInterval : Self.remotePollInterval)
    }
    // The last lines are logged after the final state has been stored.
    try printCurrent()
  }

  /// - Returns: the status from the coordinator's pod; `nil` unless the study has a reachable one on Kubernetes.
  @discardableResult private mutating func fetchAndPrintNewLines() throws -> PodProgress? {
    _ = try StudyLogs(of: directory).checked(log.path)
    // This appends the new lines of the pod's log to the local file. After an error, the next call catches up.
    let remote = try? KubernetesJobs(directory: directory).fetchStatusAndLog(trial: trial?.id)
    if let bytes = log.readNewBytes() {
      hasFoundLog = true
      writeOutput(String(decoding: bytes, as: UTF8.self), terminator: "")
    }
    return remote
  }

  /// Returns whether the trial or the study has ended. Results on Kubernetes are then downloaded.
  private func hasEnded() throws -> Bool {
    if let trial, try store.changedTrials().contains(where: { $0.number == trial.number && $0.state.isFinal }) {
      return true
    }
    // A running coordinator holds the lock.
    if StudyStore.isLocked(directory) { return false }
    // Without a coordinator on this machine, only the jobs of a cluster can still be running.
    guard BatchSystem.submittedJobs(of: directory) != nil else { return true }
    return try !statusReader.statusAfterFetchingResults().isRunningOrQueued
  }
}
