import Cluster
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal

extension StudySession {
  /// Stores the study and its launch options, and submits the jobs that run it to Slurm or Kubernetes.
  /// - Parameter makeRequest: called once the study is stored; returns `nil` if no jobs are needed.
  func submit<Jobs: BatchJobs>(to jobs: Jobs, makeRequest: () throws -> Jobs.Request?) throws {
    let submission = try withExtendedLifetime(StudyStore.lock(directory)) {
      try jobs.prepareSubmission()
      try storeStudy()
      return try makeRequest().map { request in
        // The study is registered for `heatsweep list` first, since a submission may take long, or be interrupted.
        StudyRegistry.add(directory)
        return try jobs.submit(request)
      }
    }
    // The jobs were submitted on hold, and start only now, since their coordinator needs the lock.
    guard let (message, startJobs) = submission else { return }
    Logger.console.info("\(message)")
    try startJobs()
  }

  private func storeStudy() throws {
    let isFirstRun = !StudyDirectory.containsStudy(directory)
    // This process starts no workers; the options only describe the study.
    var options = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: try CurrentExecutable.buildID())
    try studyRun.configure(&options)
    try Coordinator.store(studyRun.sweep, in: directory, options: options)
    let datasets = try studyRun.recordDatasets()
    warnOfDiskSpace()
    if isFirstRun { logWarnings(about: datasets) }
    try StoredLaunch.write(launch, to: directory)
  }
}
