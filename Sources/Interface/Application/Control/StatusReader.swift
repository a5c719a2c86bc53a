import Cluster
import Foundation
import Launchers
import Logging
import StudyRuns

/// Reads the status of a study, including its batch jobs and the command that resumes it.
package struct StatusReader {
  private static let startupTimeout = Duration.seconds(60)
  private static let pollMicroseconds: UInt32 = 200_000

  private let directory: URL
  private let cache: BatchStatusCache

  package init(directory: URL) {
    self.directory = directory
    cache = BatchStatusCache(directory: directory)
  }

  func status() throws -> StudyStatus {
    var status = try cache.status { try StudyDirectory.status(of: directory) }
    let isResumable = FileManager.default.fileExists(atPath: StoredLaunch.file(in: directory).path)
    if isResumable { status.resumeCommand = CommandHints.resumeCommand(for: directory) }
    return status
  }

  /// Returns the status. If the study has ended on Kubernetes and no other process is monitoring it, its results are
  /// downloaded first, and its report is written.
  package func statusAfterFetchingResults() throws -> StudyStatus {
    let current = try status()
    guard current.queue?.isEmpty == true, KubernetesJobs(directory: directory).needsCleanup else { return current }
    do {
      try KubernetesStudy(directory: directory).finalizeIfEnded()
    } catch is KubernetesError {
      // The error is stored, and shown in the status.
    }
    cache.reset()
    return try status()
  }

  /// Returns the status once the study is running or complete, or after a minute: its coordinator may be just starting.
  /// Like `statusAfterFetchingResults()`, this may download results.
  package func waitForStart() throws -> StudyStatus {
    if let status = try statusIfStarted() { return status }
    Logger.console.info("\(directory.path): waiting for a coordinator")
    let deadline = ContinuousClock.now + Self.startupTimeout
    while .now < deadline {
      usleep(Self.pollMicroseconds)
      if let status = try statusIfStarted() { return status }
    }
    return try statusAfterFetchingResults()
  }

  private func statusIfStarted() throws -> StudyStatus? {
    do {
      let status = try statusAfterFetchingResults()
      return status.isRunningOrQueued || status.isComplete ? status : nil
    } catch _ where !StudyDirectory.containsStudy(directory) || StudyStore.isLocked(directory) {
      // The store does not exist yet, or a coordinator is still creating its tables.
      return nil
    }
  }
}
