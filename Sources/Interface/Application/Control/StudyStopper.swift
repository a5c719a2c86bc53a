import Cluster
import Files
import Foundation
import Launchers
import StudyRuns
import Terminal

/// Stops a study that another process runs, so that it can be resumed, and prints the result.
package struct StudyStopper {
  private let directory: URL

  /// Whether the study was submitted to Kubernetes. This is read before stopping, since a command that is still
  /// submitting the study deletes the submission record when it is stopped.
  private let wasOnKubernetes: Bool

  /// - Throws: `HeatsweepError` if the directory contains no study.
  package init(directory: URL) throws {
    // Reading the status fails for a directory without a study. One that looks for concepts is not stored yet.
    if !StudyStore.isLocked(directory) { _ = try StudyDirectory.status(of: directory) }
    self.directory = directory
    wasOnKubernetes = try KubernetesJobs(directory: directory).submission != nil
  }

  /// Stops the study now, and waits until its checkpoints are saved.
  package func stop() throws {
    guard try StudyControl(directory: directory).send(.stop) else { return try stopWithoutCoordinator() }
    while StudyStore.isLocked(directory) {
      usleep(50_000)
    }
    guard StudyDirectory.containsStudy(directory) else { return writeOutput("stopped before the first trial") }
    try BatchSystem.submittedJobs(of: directory)?.cancel()
    writeOutput(try StudyDirectory.status(of: directory).summaryLine)
  }

  /// Asks the coordinator to stop when the running trials are finished, and returns at once.
  package func stopAfterRunningTrials() throws {
    let wasForwarded = try KubernetesStudy(directory: directory).forwardIfRunning("stop", ["--after-running"])
    if wasForwarded { return }
    guard try StudyControl(directory: directory).send(.stopAfterRunningTrials) else {
      return try stopWithoutCoordinator()
    }
    writeOutput("the study stops when the running trials are finished")
  }

  /// Stops what runs without a coordinator on this machine: the jobs of a cluster, and orphaned workers.
  private func stopWithoutCoordinator() throws {
    let hadJobs = try cancelJobs()
    let status = try StatusReader(directory: directory).statusAfterFetchingResults()
    let mayHaveOrphanedWorkers = status.state == .died || status.mayHaveWorkers
    guard hadJobs || wasOnKubernetes || mayHaveOrphanedWorkers else {
      throw HeatsweepError(
        "\(directory.relativePath): the study is not running (\(status.state.rawValue)); see 'heatsweep list'")
    }
    let failures = try StudyStore.stopWithoutCoordinator(in: directory)
    writeOutput(try StudyDirectory.status(of: directory).summaryLine)
    guard failures.isEmpty else {
      throw HeatsweepError(
        "cannot stop the workers of \(failures.joined(separator: "; ")); try again, or let them exit within ten minutes"
      )
    }
  }

  /// Cancels the study's Slurm or Kubernetes jobs, and returns whether it had any.
  private func cancelJobs() throws -> Bool {
    // This is read first, since cancelling downloads the results.
    let hadUnfetchedResults = try KubernetesJobs(directory: directory).activeSubmissionName != nil
    let hadJobs = try BatchSystem.submittedJobs(of: directory)?.cancel() ?? false
    if hadUnfetchedResults { try KubernetesStudy(directory: directory).finishIfComplete() }
    return hadJobs
  }
}
