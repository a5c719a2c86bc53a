import Cluster
import Foundation
import Launchers
import StudyRuns
import Terminal

/// Downloads the results of a study that may be on Kubernetes, and forwards commands to its coordinator there.
package struct KubernetesStudy {
  private let directory: URL

  package init(directory: URL) {
    self.directory = directory
  }

  private var jobs: KubernetesJobs { KubernetesJobs(directory: directory) }

  /// Downloads the results if the Jobs have ended while no command was monitoring them, and writes their report.
  package func finalizeIfEnded() throws {
    if try jobs.finalizeIfEnded() { try finishIfComplete() }
  }

  /// Runs a command in the coordinator's pod, and prints its output.
  /// - Returns: `false` if the study is not on Kubernetes, or has ended and was downloaded instead.
  func forwardIfRunning(_ command: String, _ arguments: [String]) throws -> Bool {
    try finalizeIfEnded()
    guard try jobs.activeSubmissionName != nil else { return false }
    writeOutput(try jobs.execute([command, PodFiles.study.path] + arguments), terminator: "")
    return true
  }

  /// Runs the pending external tests and writes the report, if all trials are finished.
  func finishIfComplete() throws {
    guard try StudyDirectory.status(of: directory).isComplete else { return }
    let cache = try CacheSettings.lastUsed(in: directory)
    try withLocks {
      let datasets = cache.makeDatasetStore()
      let stored = try StudyDirectory.readShowingProgress(at: directory)
      let device = DeviceRequest(stored.study.device == .cpu ? .cpu : .auto)
      let results = try stored.finished(datasets: datasets, cache: cache, device: device)
      try results.completeHeatmaps(datasets: datasets, device: device)
      try results.writeReportShowingProgress()
    }
  }

  /// Runs `work` with the record of the Jobs and the directory locked, so that other commands see a running study.
  func withLocks<Value>(_ work: () throws -> Value) throws -> Value {
    try jobs.withLock { _ in try withExtendedLifetime(StudyStore.lock(directory), work) }
  }
}
