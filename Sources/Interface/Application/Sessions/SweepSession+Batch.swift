import Cluster
import Files
import Foundation
import Launchers
import Logging
import StudyRuns
import Terminal

extension SweepSession {
  /// Stores the study and its launch, and submits the jobs that run it.
  /// - Parameter request: called when the directory is ready; returns `nil` if no jobs are needed.
  func submit<Jobs: BatchJobs>(_ makeJobs: (URL) -> Jobs, request: (Jobs) throws -> Jobs.Request?) throws {
    typealias Submitted = (line: String, release: () throws -> Void)

    let isFirstRun = try prepareDirectory()
    try studyRun.directory.makeDirectory()
    let jobs = makeJobs(studyRun.directory)
    let submitted = try withExtendedLifetime(StudyStore.lock(studyRun.directory)) { () -> Submitted? in
      try jobs.prepareSubmission()
      try storeStudy(isFirstRun: isFirstRun)
      try launch.store(in: studyRun.directory)
      guard let request = try request(jobs) else { return nil }
      // A submission may take long, or be interrupted.
      StudyRegistry().add(studyRun.directory)
      return try jobs.submit(request)
    }
    guard let submitted else { return }
    Logger.console.info("\(submitted.line)")
    try submitted.release()
  }

  private func storeStudy(isFirstRun: Bool) throws {
    var coordinatorOptions = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: "")
    try studyRun.configure(&coordinatorOptions)
    try Coordinator.store(studyRun.sweep, in: studyRun.directory, options: coordinatorOptions)
    let datasets = try studyRun.recordDatasets()
    warnOfDiskSpace()
    if isFirstRun { logDeviceAndWarnings(try LocalWorkers(count: 0, on: .cpu, settings), datasets) }
  }
}
