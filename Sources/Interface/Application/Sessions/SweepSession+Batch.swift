import Cluster
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal

extension SweepSession {
  /// Stores the study and its launch, and submits the jobs that run it.
  /// - Parameters:
  ///   - makeJobs: called once the directory exists.
  ///   - request: called once the study is stored; returns `nil` if no jobs are needed.
  func submit<Jobs: BatchJobs>(_ makeJobs: (URL) -> Jobs, request: (Jobs) throws -> Jobs.Request?) throws {
    try prepareDirectory()
    try directory.makeDirectory()
    let jobs = makeJobs(directory)
    let submitted = try withExtendedLifetime(StudyStore.lock(directory)) {
      try jobs.prepareSubmission()
      try storeStudy()
      return try request(jobs).map { request in
        // The study is registered first, since a submission may take long, or be interrupted.
        StudyRegistry.add(directory)
        return try jobs.submit(request)
      }
    }
    guard let submitted else { return }
    Logger.console.info("\(submitted.line)")
    try submitted.release()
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
