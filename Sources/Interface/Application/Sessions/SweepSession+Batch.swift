import Cluster
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal

extension SweepSession {
  /// Prepares the output directory for a submission, and creates it if necessary.
  func createDirectory() throws {
    try prepareDirectory()
    try directory.makeDirectory()
  }

  /// Stores the study and its launch options, and submits the jobs that run it.
  /// - Parameter makeRequest: called once the study is stored; returns `nil` if no jobs are needed.
  func submit<Jobs: BatchJobs>(to jobs: Jobs, makeRequest: () throws -> Jobs.Request?) throws {
    var lock: FileLock? = try StudyStore.lock(directory)
    try jobs.prepareSubmission()
    try storeStudy()
    guard let request = try makeRequest() else { return }
    // The study is registered for `heatsweep list` first, since a submission may take long, or be interrupted.
    StudyRegistry.add(directory)
    let (message, startJobs) = try jobs.submit(request)
    // The jobs were submitted on hold, and start only after the lock is released, since their coordinator needs it.
    withExtendedLifetime(lock) {}
    lock = nil
    Logger.console.info("\(message)")
    try startJobs()
  }

  private func storeStudy() throws {
    let isFirstRun = !StudyDirectory.containsStudy(directory)
    var options = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: try CurrentExecutable.buildID())
    try studyRun.configure(&options)
    try Coordinator.store(studyRun.sweep, in: directory, options: options)
    let datasets = try studyRun.recordDatasets()
    warnOfDiskSpace()
    if isFirstRun { logWarnings(about: datasets) }
    try launch.store(in: directory)
  }
}
