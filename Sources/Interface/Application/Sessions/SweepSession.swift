import Cluster
import Coordination
import Dashboard
import Datasets
import Documents
import Files
import Foundation
import Launchers
import Logging
import Processes
import Report
import Studies
import StudyRuns
import Terminal
import Training
import TrialResults
import ZeroMQ

/// A run of a study from coordinator to report, shared by all commands that train models.
package struct SweepSession {
  let studyRun: StudyRun
  package let launch: Launch

  /// Whether results of other images or settings are moved to another directory instead of causing an error. This
  /// suits the study of a folder, to which users add images.
  private let movesOldResults: Bool

  /// Whether the user accepts a `TrainingChange`.
  let mixesTrainingVersions: Bool

  package init(studyRun: StudyRun, launch: Launch, movesOldResults: Bool = false, mixesTrainingVersions: Bool = false) {
    self.mixesTrainingVersions = mixesTrainingVersions
    self.studyRun = studyRun
    self.launch = launch
    self.movesOldResults = movesOldResults
  }

  private var study: Study { studyRun.study }

  private var directory: URL { studyRun.directory }

  private var logs: StudyLogs { StudyLogs(of: directory) }

  package var settings: LaunchSettings { launch.settings }

  private var endpoint: Endpoint? { launch.endpoint }

  private var hostFile: HostFile? { launch.hostFile }

  private var isDetached: Bool { launch.mode == .detached }

  private var resumeCommand: String { Launch.resumeCommand(for: directory) }

  /// The commands for a study that runs without this terminal, as indented lines.
  var controlHints: String {
    let path = directory.relativePath.shellWord
    return """
        progress: heatsweep status \(path) --watch
        messages: heatsweep logs \(path)
        to stop:  heatsweep stop \(path)
      """
  }

  /// Runs the study and writes the report.
  /// - Throws: the `ExitRequest` of the study's state, unless it is complete.
  package func run() throws {
    let (ending, trials) = try runToReport()
    // The directory is no longer locked, so that the user's command can run the study again.
    announce(ending)
    explain(ending, trials)
    guard ending.state == .complete else { throw ExitRequest(ending.state) }
  }

  /// Runs the trials of a stored study, whose report another machine writes.
  /// - Throws: the `ExitRequest` that asks for a restart after SIGTERM.
  package func runWithoutReport() throws {
    let coordinator = try makeCoordinator(
      LocalWorkers(count: 0, on: .cpu, settings), nil, nil, build: CurrentExecutable.buildID(), writesReports: false)
    if try coordinator.run() == nil, coordinator.keepsExternalWorkers { throw ExitRequest(EX_TEMPFAIL) }
  }

  private func runToReport() throws -> (ending: StudyEnding, trials: [StoredTrial]) {
    let build = try CurrentExecutable.buildID()
    let webAddress = try settings.value(.web).map { try WebAddress($0) }
    let isFirstRun = try prepareDirectory()
    let device = try settings.device(for: study.device)
    let localWorkers = try LocalWorkers(count: launch.localWorkers, on: device, settings)
    let launcher = try hostFile.map {
      try SSHLauncher(
        hostFile: $0, device: device, cacheLimit: settings.cache.givenLimit, directory: directory,
        keys: settings.keys)
    }
    let dashboard = try webAddress.flatMap(makeDashboard)
    defer { dashboard?.close() }
    let coordinator = try makeCoordinator(localWorkers, launcher, dashboard, build: build)
    // Keeps the directory locked until the report is written.
    defer { withExtendedLifetime(coordinator) {} }
    // The launch of a Slurm job was stored when it was submitted.
    if !launch.usesSlurm {
      try launch.store(in: directory)
      try BatchSystem.submittedJobs(of: directory)?.forget()
    }
    if endpoint != nil { Logger.console.info("listening on \(coordinator.endpoint)") }
    if let link = try dashboard?.open() { Logger.console.info("dashboard: \(link.logText)") }
    logSubset(workers: localWorkers.count)
    if study.subset == nil { warnOfDiskSpace() }
    let datasets = try studyRun.recordDatasets()
    if isFirstRun { logDeviceAndWarnings(localWorkers, datasets) }
    if !isFirstRun, let line = studyRun.noticeOfOtherBuilds(than: build) { Logger.console.notice("\(line)") }
    StudyRegistry().add(directory)
    let start = ContinuousClock.now
    let trials: [StoredTrial]
    let report: StudyReport
    do {
      trials = try waitForTrials(coordinator, launcher, dashboard)
      studyRun.removeLeftoverCheckpoints(of: trials)
      report = try writeReport(coordinator, dashboard)
    } catch let error where !(error is ExitRequest) {
      dashboard?.finish(.failed)
      announce(StudyEnding(state: .failed, trials: coordinator.status.trials, verdict: "\(error)"))
      throw error
    }
    logSubset(workers: localWorkers.count, seconds: (ContinuousClock.now - start) / .seconds(1))
    if trials.contains(where: { $0.state == .otherShard }) {
      let command = "heatsweep merge \(directory.relativePath.shellWord) OTHER... --output DIRECTORY"
      Logger.console.info("this shard is finished; to combine it with the others, run: \(command)")
    }
    let ending = StudyEnding(
      state: coordinator.status.state, trials: coordinator.status.trials, verdict: report.finding)
    return (ending, trials)
  }

  /// Returns `nil` if `heatsweep status --web` serves the dashboard at this address, since that follows the study.
  private func makeDashboard(at address: WebAddress) throws -> DashboardObserver? {
    guard let link = try PageFiles.existing(for: .study(directory))?.servedLink(at: address) else {
      return try DashboardObserver(at: address, directory: directory)
    }
    Logger.console.info("dashboard: \(link.logText) (served by 'heatsweep status --web')")
    return nil
  }

  private func logDashboardAdvice() {
    Logger.console.info("\(StudyOverview.dashboardAdvice(directory: directory.relativePath))")
  }

  private func leaveTerminal() throws {
    Logger.console.info("running in the background as process \(getpid())\n\(controlHints)")
    try BackgroundProcess.leaveTerminal(log: logs.studyPath)
  }

  package func announce(_ ending: StudyEnding) {
    logs.appendToStudy(ending.logLine)
    guard let command = settings.value(.onFinish) else { return }
    ending.run(command, in: launch.hookDirectory, study: study.name, directory: directory)
  }

  /// Adapts the output directory if the study file was edited since the last run. Returns whether this is the first
  /// run.
  func prepareDirectory() throws -> Bool {
    try StudyDirectory.checkForUnrelatedFiles(in: directory)
    guard StudyDirectory.containsStudy(directory) else { return true }
    let lock = try StudyStore.lock(directory)
    defer { withExtendedLifetime(lock) {} }
    do {
      let changes = try ProgressLine.showing("Checking the stored trials", during: studyRun.adaptDirectory)
      if let changes { Logger.console.info("\(changes)") }
      return false
    } catch let conflict as StudyEdit.Conflict {
      guard movesOldResults else { throw HeatsweepError("\(directory.path): \(conflict.message)") }
      try moveOldResults(changes: conflict.changes)
      return true
    }
  }

  private func moveOldResults(changes: [String]) throws {
    func target(_ number: Int) -> URL {
      directory.deletingLastPathComponent().appending(path: "\(directory.lastPathComponent).\(number)")
    }

    let number = (1...).first { !FileManager.default.fileExists(atPath: target($0).path) } ?? 1
    try FileManager.default.moveItem(at: directory, to: target(number))
    Logger.console.info(
      """
      since the last run, the images or settings have changed (\(changes.joined(separator: ", "))); training new \
      models. The earlier results are now in \(target(number).relativePath)
      """)
  }

  private func makeCoordinator(
    _ workers: LocalWorkers, _ launcher: SSHLauncher?, _ dashboard: DashboardObserver?, build: String,
    writesReports: Bool = true
  ) throws -> Coordinator {
    var coordinatorOptions = CoordinatorOptions(
      localWorkers: workers.count, workerCommand: workers.command, build: build)
    coordinatorOptions.advertisedAddresses = launch.advertisedAddresses
    coordinatorOptions.machineShare = workers.share
    let jobs = launch.usesSlurm ? SlurmJobs(directory: directory) : nil
    coordinatorOptions.keyDirectory = jobs?.keys ?? settings.keys
    let remoteLauncher: (any Launcher)? = launcher ?? jobs.map(SlurmLauncher.init)
    try studyRun.configure(&coordinatorOptions)
    if !settings.contains(.noSharedFeatures) {
      coordinatorOptions.fileSharing = studyRun.featureSharing(maxBytes: settings.cache.maxFeatureBytes)
    }
    var observers: [any StudyObserver] = [
      PlainDisplay(write: logs.appendToStudy), TrialLogWriter(directory: directory),
    ]
    observers.append(isDetached ? DetachingDisplay(launcher: launcher, leaveTerminal: leaveTerminal) : makeDisplay())
    if writesReports { observers.append(InterimReportWriter(studyRun)) }
    if let dashboard { observers.append(dashboard) }
    if settings.contains(.tensorboard) { observers.append(TensorBoardObserver(directory: directory)) }

    func makeCoordinator(at endpoint: Endpoint?) throws -> Coordinator {
      coordinatorOptions.endpoint = endpoint
      return try Coordinator(
        sweep: studyRun.sweep, directory: directory, options: coordinatorOptions, observers: observers,
        launchers: remoteLauncher.map { [$0] } ?? [])
    }

    guard remoteLauncher != nil else { return try makeCoordinator(at: endpoint) }
    return try Coordinator.listening(at: endpoint, for: directory, makeCoordinator)
  }

  /// Logs the size of the subset and how long the full study would take. Does nothing if the whole study is run.
  /// - Parameter seconds: the duration of the run; `nil` before it.
  private func logSubset(workers: Int, seconds: Double? = nil) {
    guard let subset = study.subset else { return }
    let trialCounts = "\(studyRun.sweep.trials.count) of \(study.fullTrialCount) trials"
    let estimate = (try? StudyDirectory(directory))?.fullStudyEstimate(workers: workers).map {
      "\($0), and \(fullStudyBytes.formattedBytes) of disk space"
    }
    if let seconds {
      let result = estimate ?? "no estimate for the full study, since an arm has no trained model"
      Logger.console.info("subset finished: \(trialCounts) in \(seconds.formattedDuration); \(result)")
      warnOfDiskSpace()
    } else {
      let suffix = estimate.map { "; \($0)" } ?? ""
      Logger.console.info("running a subset of the study: \(subset.description); \(trialCounts)\(suffix)")
    }
  }

  private var fullStudyBytes: Double { study.fullStudyBytes(like: studyRun.trials) }

  func warnOfDiskSpace() {
    guard let warning = DiskSpace(directory: directory).warning(forStudyOf: fullStudyBytes) else { return }
    Logger.console.warning("\(warning)")
  }

  func logDeviceAndWarnings(_ workers: LocalWorkers, _ datasets: [DatasetRecord]) {
    var lines: [String] = []
    if let description = workers.deviceDescription { lines.append(description) }
    if let warning = study.powerWarning { lines.append(warning) }
    lines += study.foldNotes
    lines += study.modelWarnings.map { "warning: \($0)" }
    lines += study.lines(for: datasets.warnings, in: studyRun.file)
    for line in lines {
      Logger.console.info("\(line)")
    }
  }

  /// Returns the trials when all are finished. Throws an `ExitRequest` if the study was stopped.
  private func waitForTrials(
    _ coordinator: Coordinator, _ launcher: SSHLauncher?, _ dashboard: DashboardObserver?
  ) throws -> [StoredTrial] {
    let trials = try coordinator.run()
    for line in launcher?.summary ?? [] {
      Logger.console.info("\(line)")
    }
    if let trials { return trials }
    dashboard?.finish(.stopped)
    if launch.usesSlurm, coordinator.keepsExternalWorkers {
      Logger.console.info("stopped by Slurm; progress is saved. Unless the job was cancelled, it is requeued")
      throw ExitRequest(EX_TEMPFAIL)
    }
    logDashboardAdvice()
    Logger.console.info("stopped; progress is saved. To resume, run: \(resumeCommand)")
    throw ExitRequest(StudyState.stopped)
  }

  private func writeReport(_ coordinator: Coordinator, _ dashboard: DashboardObserver?) throws -> StudyReport {
    let (report, conclusion) = try coordinator.conclude(writeReport)
    dashboard?.finish(coordinator.status.state, conclusion)
    return report
  }

  /// Runs the external tests that are due, and writes the report.
  func testAndWriteReport() throws -> (report: StudyReport, file: URL) {
    let results = try StudyDirectory(showingProgress: directory)
    for dataset in results.dueExternalTests {
      // The study is complete without these tests, which can be repeated.
      do {
        try test(results, on: dataset)
      } catch is HostTest.Stopped {
        Logger.console.warning("\(dataset.path): the test was stopped; to resume it, run: \(resumeCommand)")
        break
      } catch {
        Logger.console.warning("\(error)")
      }
    }
    let (report, file, warnings) = try results.writeReportShowingProgress()
    for warning in warnings {
      Logger.console.warning("\(warning)")
    }
    return (report, file)
  }

  /// Also logs the findings.
  func writeReport() throws -> (report: StudyReport, conclusion: DashboardConclusion) {
    let (report, file) = try testAndWriteReport()
    logDashboardAdvice()
    for line in [""] + report.summary(directory: directory.relativePath, studyFile: studyRun.file) + [""] {
      Logger.console.info("\(line)")
    }
    Logger.console.info("report: \(file.path)")
    return (report, try DashboardConclusion(report.findings, report: file))
  }

  /// Tests the models where they were trained.
  private func test(_ results: StudyDirectory, on dataset: ExternalDataset) throws {
    guard let hostFile else {
      try results.test(on: dataset, datasets: studyRun.datasets, warn: { Logger.console.warning("\($0)") })
      return
    }
    // It may have been edited during the study.
    var current = hostFile
    do {
      try current.reload()
    } catch {
      Logger.console.warning("\(error); testing on the hosts that the study began with")
    }
    // A port that the user has chosen is still in use, and a firewall may block all others. Workers reach a loopback
    // address through ssh.
    let loopback = endpoint.map { _ in Endpoint(.tcp(host: "127.0.0.1", port: 0)) }
    let test = HostTest(
      hostFile: current, endpoint: loopback, keys: settings.keys, cacheLimit: settings.cache.givenLimit)
    try test.run(of: results, on: dataset, datasets: studyRun.datasets)
  }

  /// Logs which trials have no result, and how to get one.
  func explain(_ ending: StudyEnding, _ trials: [StoredTrial]) {
    guard let line = ending.lossLine else { return }
    Logger.console.info("\(line)")
    for trial in trials where trial.state == .failed {
      Logger.console.info("\(trial.id) failed: \(trial.failureReason?.firstLine ?? "unknown reason")")
    }
    if ending.state == .failed { Logger.console.info("to retry failed trials, run: \(resumeCommand)") }
  }
}

extension Coordinator {
  /// Creates a coordinator for launched workers.
  /// - Parameter endpoint: `nil` for the port of the directory's last coordinator if it is free, so that running
  ///   workers can reconnect, and otherwise for any port.
  static func listening(
    at endpoint: Endpoint?, for directory: URL, _ make: (Endpoint) throws -> Coordinator
  ) throws -> Coordinator {
    if let endpoint { return try make(endpoint) }
    // 0 selects any free port.
    var port = 0
    if case .listening(let last)? = try? EndpointFile(directory: directory).read(),
      case .tcp(_, let lastPort)? = last.last?.transport
    {
      port = lastPort
    }
    do {
      return try make(Endpoint(.tcp(host: "0.0.0.0", port: port)))
    } catch let error as ZeroMQError where error.kind == .portInUse {
      return try make(Endpoint(.tcp(host: "0.0.0.0", port: 0)))
    }
  }
}

extension SweepSession {
  /// Runs or submits the study where the launch says.
  /// - Parameter retry: the finished trials to train again.
  package func start(retrying retry: TrialRetry?) throws {
    let kubernetes = settings.number(.kubernetes).map { KubernetesSession(session: self, workerCount: $0) }
    if let kubernetes {
      if launch.mode == .dryRun { return try kubernetes.printManifests() }
      if retry == nil, try kubernetes.isRunning() { return try kubernetes.run() }
    }
    try BatchSystem.submittedJobs(of: directory)?.requireEnded()
    try checkTrainingVersion(retrying: retry)
    try retry?.requeue(in: directory)
    if launch.isResumed { Logger.console.info("\(launch.resumptionLine)") }
    if let kubernetes {
      try kubernetes.run()
    } else if let count = settings.number(.slurm) {
      try submitToSlurm(workerCount: count)
    } else {
      try run()
    }
  }

  /// Throws `HeatsweepError` for a `TrainingChange` that the user has not accepted. Call it before anything is written,
  /// so that the heatsweep that began the study can still finish it.
  package func checkTrainingVersion(retrying retry: TrialRetry?) throws {
    let retried = try retry?.selectedTrials(of: StudyDirectory(directory)).map(\.number) ?? []
    guard let change = TrainingChange(in: studyRun, retried: Set(retried)) else { return }
    guard mixesTrainingVersions else {
      throw HeatsweepError(
        """
        \(directory.path): \(change). Finish the study with that heatsweep, run its study file with another --output, \
        or add --mix-training-versions to continue anyway
        """)
    }
    Logger.console.warning("\(change)")
  }
}
