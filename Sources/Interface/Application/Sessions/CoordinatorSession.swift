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
  private let session: SweepSession
  private let isFirstRun: Bool
  private let localWorkers: LocalWorkers
  private let sshLauncher: SSHLauncher?
  private let dashboard: DashboardObserver?
  private let coordinator: Coordinator

  private var studyRun: StudyRun { session.studyRun }

  private var directory: URL { session.directory }

  /// Prepares the output directory, and creates the coordinator, which keeps it locked until this value is released.
  init(_ session: SweepSession) throws {
    let settings = session.settings
    let directory = session.directory
    let webAddress = try settings.value(.web).map { try WebAddress($0) }
    try session.prepareDirectory()
    let device = try settings.device(for: session.studyRun.study.device)
    self.session = session
    isFirstRun = !StudyDirectory.containsStudy(directory)
    localWorkers = try LocalWorkers(count: session.launch.localWorkers, on: device, settings)
    sshLauncher = try session.launch.hostFile.map {
      try SSHLauncher(
        hostFile: $0, device: device, cacheLimit: settings.cache.explicitLimit, directory: directory,
        keys: settings.keys)
    }
    dashboard = try webAddress.flatMap { try Self.makeDashboard(at: $0, for: directory) }
    var observers: [any StudyObserver] = [
      session.launch.mode == .detached ? DetachingDisplay(of: session, launcher: sshLauncher) : makeDisplay(),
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
  /// - Throws: `ExitRequest` if the study is stopped, and errors before the first trial. The ending has later ones.
  func run() throws -> StudyEnding {
    defer { dashboard?.page.close() }
    try begin()
    do {
      return try trainAndReport()
    } catch let error where !(error is ExitRequest) {
      dashboard?.finish(.failed)
      return StudyEnding(directory: directory, status: coordinator.status, result: .failure(error))
    }
  }

  /// Stores the launch, opens the dashboard, and logs what the user should know before the training.
  private func begin() throws {
    // The launch of a Slurm job was stored when it was submitted.
    if session.settings.backend != .slurm {
      try session.launch.store(in: directory)
      try BatchSystem.submittedJobs(of: directory)?.removeSubmissionFolder()
    }
    if session.launch.endpoint != nil { Logger.console.info("listening on \(coordinator.endpoint)") }
    if let link = try dashboard?.open() { Logger.console.info("dashboard: \(link.logText)") }
    if let subset = studyRun.study.subset {
      let estimate = fullStudyEstimate().map { "; \($0)" } ?? ""
      Logger.console.info("running a subset of the study: \(subset.description); \(subsetSize)\(estimate)")
    } else {
      session.warnOfDiskSpace()
    }
    let datasets = try studyRun.recordDatasets()
    if isFirstRun {
      if localWorkers.count > 0 { Logger.console.info("\(localWorkers.deviceDescription)") }
      session.logWarnings(about: datasets)
    } else if let warning = studyRun.buildMismatchWarning(current: try CurrentExecutable.buildID()) {
      Logger.console.notice("\(warning)")
    }
    StudyRegistry.add(directory)
  }

  private func trainAndReport() throws -> StudyEnding {
    let start = ContinuousClock.now
    let trials = try train()
    removeLeftoverCheckpoints(of: trials)
    let (report, conclusion) = try coordinator.conclude(session.writeReport)
    dashboard?.finish(coordinator.status.state, conclusion)
    if studyRun.study.subset != nil {
      let duration = ((ContinuousClock.now - start) / .seconds(1)).formattedDuration
      let estimate = fullStudyEstimate() ?? "no estimate for the full study, since an arm has no trained model"
      Logger.console.info("subset finished: \(subsetSize) in \(duration); \(estimate)")
      session.warnOfDiskSpace()
    }
    if trials.contains(where: { $0.state == .otherShard }) {
      let command = "heatsweep merge \(directory.relativePath.shellWord) OTHER... --output DIRECTORY"
      Logger.console.info("this shard is finished; to combine it with the others, run: \(command)")
    }
    return StudyEnding(
      directory: directory, status: coordinator.status, result: .success(report.finding), trials: trials)
  }

  /// Returns the trials when all are finished. Throws an `ExitRequest` if the study was stopped.
  private func train() throws -> [StoredTrial] {
    let trials = try coordinator.run()
    for line in sshLauncher?.summary ?? [] {
      Logger.console.info("\(line)")
    }
    if let trials { return trials }
    dashboard?.finish(.stopped)
    if session.settings.backend == .slurm, coordinator.keepsExternalWorkers {
      Logger.console.info("stopped by Slurm; progress is saved. Unless the job was cancelled, it is requeued")
      throw ExitRequest(EX_TEMPFAIL)
    }
    Logger.console.info("\(StudyOverview.dashboardAdvice(directory: directory.relativePath))")
    throw ExitRequest.stopped(resumingWith: Launch.resumeCommand(for: directory))
  }

  /// Removes the checkpoints of finished trials, which remain if a process is killed just after a result is stored.
  private func removeLeftoverCheckpoints(of trials: [StoredTrial]) {
    for trial in trials where trial.state == .done {
      for checkpoint in Checkpoints(directory: StudyDirectory.modelDirectory(ofTrial: trial.id, in: directory)).all {
        try? FileManager.default.removeItem(at: checkpoint.url)
      }
    }
  }

  private var subsetSize: String { "\(studyRun.trials.count) of \(studyRun.study.fullTrialCount) trials" }

  /// Describes the time and disk space of the full study; `nil` if an arm has no trained model to estimate from.
  private func fullStudyEstimate() -> String? {
    guard let results = try? StudyDirectory(directory),
      let seconds = results.study.fullStudySeconds(from: results.records)
    else { return nil }
    // Workers on other machines count once they have returned a result.
    let knownWorkers = max(localWorkers.count, Set(results.records.compactMap(\.worker)).count, 1)
    let workers = min(knownWorkers, results.study.fullTrialCount)
    return """
      the full study would take about \((seconds / Double(workers)).formattedDuration) with \
      \(workers.counted("worker")), and \(session.estimatedBytes.formattedBytes) of disk space
      """
  }

  /// Returns `nil` if `heatsweep status --web` already serves the dashboard at this address.
  private static func makeDashboard(at address: WebAddress, for directory: URL) throws -> DashboardObserver? {
    guard let link = try PageFiles.existing(for: .study(directory))?.servedLink(at: address) else {
      return try DashboardObserver(at: address, directory: directory)
    }
    Logger.console.info("dashboard: \(link.logText) (served by 'heatsweep status --web')")
    return nil
  }
}
