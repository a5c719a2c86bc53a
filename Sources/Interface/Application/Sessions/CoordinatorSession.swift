import Cluster
import Coordination
import Dashboard
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal
import Training

/// A run of a study whose coordinator is this process.
struct CoordinatorSession {
  private let session: StudySession
  private let isFirstRun: Bool
  private let localWorkers: LocalWorkers
  private let sshLauncher: SSHLauncher?
  private let dashboard: DashboardObserver?
  private let coordinator: Coordinator

  private var studyRun: StudyRun { session.studyRun }

  private var directory: URL { session.directory }

  /// Prepares the output directory, and creates the coordinator, which keeps it locked until this value is released.
  init(session: StudySession, releasing claim: DirectoryClaim? = nil) throws {
    defer { claim?.release() }
    let launch = session.launch
    let directory = session.directory
    self.session = session
    let memory = WorkerMemory(
      of: session.studyRun.study, like: session.studyRun.trials, maxFeatureBytes: launch.options.cache.maxFeatureBytes)
    // A missing GPU is found before the directory is changed.
    localWorkers = try LocalWorkers(count: launch.localWorkers, on: session.device, memory: memory, launch: launch)
    try session.applyStudyEdits()
    isFirstRun = !StudyDirectory.containsStudy(directory)
    sshLauncher = try launch.hostFile.map {
      try SSHLauncher(
        hostFile: $0, device: session.device, cacheLimit: launch.options.cache.explicitLimit, memory: memory,
        directory: directory,
        keys: launch.options.keyDirectory)
    }
    dashboard = try launch.webAddress.flatMap { try Self.makeDashboard(at: $0, for: directory) }
    var observers: [any StudyObserver] = [
      launch.mode == .detached ? DetachingDisplay(directory: directory, launcher: sshLauncher) : makeDisplay(),
      InterimReportWriter.observer(of: session.studyRun),
    ]
    if let dashboard { observers.append(dashboard) }
    do {
      coordinator = try session.makeCoordinator(with: localWorkers, sshLauncher: sshLauncher, observers: observers)
    } catch {
      dashboard?.page.close()
      throw error
    }
  }

  /// Runs the trials, and writes the report.
  /// - Throws: `ExitRequest` if the study is stopped, or an error of `begin()`. Others are returned in the outcome.
  func run() throws -> StudyOutcome {
    defer { dashboard?.page.close() }
    try begin()
    return try CoordinatorWatchdog.guarding(session) {
      do {
        return try trainAndReport()
      } catch let error where !(error is ExitRequest) {
        dashboard?.finish(.failed)
        return StudyOutcome(directory: directory, status: coordinator.status, result: .failure(error))
      }
    }
  }

  /// Stores the launch options and dataset records, opens the dashboard, logs warnings, and registers the study.
  private func begin() throws {
    // The launch options of a Slurm job were stored when it was submitted.
    if session.settings.backend != .slurm {
      try session.storeLaunch()
      try BatchSystem.submittedJobs(of: directory)?.removeSubmissionFolder()
    }
    if session.launch.endpoint != nil { Logger.console.info("listening on \(coordinator.endpoint)") }
    if let link = try dashboard?.open() { Logger.console.info("dashboard: \(link.stderrText)") }
    if let subset = studyRun.study.subset {
      session.logStart(of: subset, localWorkers: localWorkers.count)
    } else {
      session.warnIfDiskSpaceIsLow()
    }
    let datasets = try studyRun.writeDatasetMetadata()
    if localWorkers.count > 0, isFirstRun || localWorkers.hasUnusableGPU {
      Logger.console.info("\(localWorkers.deviceDescription)")
    }
    if isFirstRun {
      session.logWarnings(about: datasets)
    } else if let warning = studyRun.buildMismatchWarning(current: try CurrentExecutable.buildID()) {
      Logger.console.notice("\(warning)")
    }
    if let note = localWorkers.memoryNote { Logger.console.notice("\(note)") }
    if let warning = session.launch.options.cache.warning(for: studyRun.study, like: studyRun.trials) {
      Logger.console.warning("\(warning)")
    }
    StudyRegistry.add(directory)
  }

  private func trainAndReport() throws -> StudyOutcome {
    let start = ContinuousClock.now
    let trials = try train()
    // The report does not wait for hosts that cannot be reached.
    defer { cleanUpHosts() }
    studyRun.removeLeftovers(of: trials)
    guard let (report, conclusion) = try coordinator.conclude(session.writeReport) else { throw endStopped() }
    dashboard?.finish(coordinator.status.state, conclusion)
    if studyRun.study.subset != nil { session.logEndOfSubset(after: .now - start, localWorkers: localWorkers.count) }
    return StudyOutcome(
      directory: directory, status: coordinator.status, result: .success(report.finding), trials: trials)
  }

  private func cleanUpHosts() {
    let warnings = HostCleanup.removeFiles(in: directory) + HostCleanup.removeFilesOfTests(in: directory)
    Logger.console.log(level: .warning, lines: warnings)
  }

  /// Returns the trials when all are finished. Throws an `ExitRequest` if the study was stopped.
  private func train() throws -> [StoredTrial] {
    let trials = try coordinator.run()
    Logger.console.log(level: .info, lines: sshLauncher?.summary ?? [])
    guard let trials else { throw endStopped() }
    return trials
  }

  private func endStopped() -> ExitRequest {
    dashboard?.finish(.stopped)
    // `keepsExternalWorkers` is set only by SIGTERM, with which Slurm preempts or cancels a job.
    if session.settings.backend == .slurm, coordinator.keepsExternalWorkers {
      Logger.console.info("stopped by Slurm; progress is saved. Unless the job was cancelled, it is requeued")
      return ExitRequest(EX_TEMPFAIL)
    }
    Logger.console.info("\(StudyOverview.dashboardHint(directory: directory.relativePath))")
    return ExitRequest.logStopped(resumeCommand: CommandHints.resumeCommand(for: directory))
  }

  /// Returns `nil` if `heatsweep status --web` already serves the dashboard at this address.
  private static func makeDashboard(at address: WebAddress, for directory: URL) throws -> DashboardObserver? {
    if let link = try WebServerState.existing(for: .study(directory))?.localServerLink(at: address) {
      Logger.console.info("dashboard: \(link.stderrText) (served by 'heatsweep status --web')")
      return nil
    }
    return try DashboardObserver(at: address, directory: directory)
  }
}
