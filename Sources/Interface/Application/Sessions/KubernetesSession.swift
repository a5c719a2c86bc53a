import Cluster
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns

/// The client side of a run on Kubernetes: submits the study, shows its progress, and writes the report when its
/// results have been downloaded. The pods need nothing from this process; see `PodCommand`.
final class KubernetesSession {
  private enum Ending {
    /// The study has ended or was stopped, and its results are in the output directory.
    case downloaded

    /// With `--detach`: the study has started, and another process is monitoring it already.
    case leftToOtherMonitor

    case failed(StudyOutcome)
  }

  private let session: StudySession
  private let signals = StopSignals()

  /// The lock that only the first of several processes that monitor a study gets. That one runs `--on-finish`.
  private var monitorLock: FileLock?

  init(session: StudySession) {
    self.session = session
  }

  private var directory: URL { session.directory }
  private var workerCount: Int { session.launch.options.workerJobCount }
  private var jobs: KubernetesJobs { KubernetesJobs(directory: directory, checkCancellation: signals.check) }
  private var isPrimaryMonitor: Bool { monitorLock != nil }

  /// Returns whether the cluster is running this study with the same options, except for the number of workers.
  /// If the study has ended there, its results are downloaded.
  func canAttach() throws -> Bool {
    do {
      try jobs.finalizeIfEnded()
    } catch is KubernetesError {
      // The monitor tries again.
    }
    guard try jobs.activeSubmissionName != nil, session.studyRun.isStored else { return false }
    // `--kubernetes N` is the number of workers.
    let isCompared = { (option: LaunchSettings.Option) in option.name != .kubernetes }
    let stored = try StoredLaunch.read(in: directory)?.settings
    return stored?.filter(isCompared).arguments == session.settings.filter(isCompared).arguments
  }

  /// Submits the study unless it is running, monitors it, and writes its report.
  /// - Throws: an `ExitRequest` with the exit code for the study's state, if it ends without being complete.
  func run() throws {
    // An ended study may still await `--on-finish`, since the commands that only fetch its results do not run it.
    let hadEnded = try session.studyRun.hasEnded() && (jobs.hasEnded || !jobs.isSubmitted)
    // A closed output, as in `heatsweep run | head`, must not kill the process that fetches the results.
    signal(SIGPIPE, SIG_IGN)
    let outcome: StudyOutcome
    switch try submitAndMonitor() {
    case .leftToOtherMonitor: return
    case .downloaded: outcome = try writeReport()
    case .failed(let failure): outcome = failure
    }
    if isPrimaryMonitor {
      if outcome.state != .failed { jobs.markEnded() }
      if !hadEnded || outcome.state == .failed { outcome.logAndRunHook(of: session.settings) }
    }
    try outcome.requireComplete()
  }

  /// Returns when this process has nothing left to monitor. Ctrl-C stops the study; SIGTERM ends only this process.
  private func submitAndMonitor() throws -> Ending {
    do {
      return try signals.catching {
        let isNew = try submitOrAttach()
        monitorLock = try FileLock.acquire(jobs.monitorLockPath)
        try startWorkers(ofNewStudy: isNew)
        return try monitor(expectedWorkerCount: isNew ? workerCount : nil)
      }
    } catch is KubernetesJobs.Interrupted {
      Logger.console.info("stopping, and fetching the results so far (press Ctrl-C again to exit immediately)")
      try jobs.cancel()
      guard StudyDirectory.containsStudy(directory) else { throw ExitRequest(StudyState.stopped) }
      return .downloaded
    } catch is StopSignals.Terminated {
      if try jobs.activeSubmissionName != nil {
        Logger.console.info("the study stays on Kubernetes\n\(CommandHints.backgroundCommands(for: directory))")
      }
      // The handlers have been restored, so the signal now terminates this process.
      raise(SIGTERM)
      throw ExitRequest(128 + SIGTERM)
    }
  }

  /// Returns `false` if the study was on the cluster already.
  private func submitOrAttach() throws -> Bool {
    if try jobs.activeSubmissionName != nil {
      Logger.console.info("the study is on Kubernetes; following it")
      try session.storeLaunch()
      return false
    }
    // An ended study needs no request, and thus no cluster. Others check the cluster before the directory is changed.
    let hasEnded = try session.studyRun.hasEnded()
    let request = hasEnded ? nil : try session.makeKubernetesRequest(checkCancellation: signals.check)
    try session.applyStudyEdits()
    try directory.makeDirectory()
    try session.submit(to: jobs) {
      // Only now that the edited study is stored is it known whether the edit has added any trial.
      guard try !StudyDirectory.status(of: directory).isComplete else { return nil }
      // The workers paste the concepts, and the coordinator's pod is too small to find them.
      session.findCues(heedStop: signals.check)
      try signals.check()
      return request
    }
    return true
  }

  private func startWorkers(ofNewStudy isNew: Bool) throws {
    do {
      try jobs.startWorkers(count: workerCount)
    } catch let error as HeatsweepError where isNew {
      // This only records the failure, after which the monitor deletes the Jobs and downloads the results. A study that
      // was running already may still have workers, so the error then ends only this command.
      try jobs.fail(reason: error.description)
    }
  }

  /// Monitors the study, and returns an error as a failed outcome, which `--on-finish` receives.
  private func monitor(expectedWorkerCount: Int?) throws -> Ending {
    let initialStatus = try StudyDirectory.status(of: directory)
    do {
      return try poll(KubernetesMonitor(jobs, in: directory, expectedWorkerCount: expectedWorkerCount))
    } catch {
      // After a signal, its error is thrown in place of this one, since the study has not failed.
      try signals.check()
      let status = (try? StudyDirectory.status(of: directory)) ?? initialStatus
      return .failed(StudyOutcome(directory: directory, status: status, result: .failure(error)))
    }
  }

  /// Polls until the results have been downloaded. With `--detach`, the process detaches once the study has started.
  private func poll(_ monitor: KubernetesMonitor) throws -> Ending {
    var shouldDetach = session.launch.mode == .detached
    defer { monitor.clearProgress() }
    while case .active(let canDetach, let interval) = try monitor.poll() {
      if shouldDetach, canDetach {
        monitor.clearProgress()
        Logger.console.info(
          "the study keeps running, even with this machine off\n\(CommandHints.backgroundCommands(for: directory))")
        guard isPrimaryMonitor else { return .leftToOtherMonitor }
        try monitor.detach()
        shouldDetach = false
      }
      try interruptibleSleep(for: interval, signals.check)
    }
    return .downloaded
  }

  /// Writes the report of a study whose results have been downloaded.
  private func writeReport() throws -> StudyOutcome {
    let status = try StatusReader(directory: directory).statusAfterFetchingResults()
    guard status.isComplete || status.error != nil else {
      throw ExitRequest.logStopped(resumeCommand: CommandHints.resumeCommand(for: directory))
    }
    let result = Result {
      if let error = status.error { throw HeatsweepError(error) }
      return try KubernetesStudy(directory: directory).withLocks { try session.writeReport().report.finding }
    }
    let trials = try StoredStudy(directory: directory).trials
    return StudyOutcome(directory: directory, status: status, result: result, trials: trials)
  }
}

/// Turns SIGTERM and Ctrl-C into errors, within `catching`.
private final class StopSignals {
  /// This process has received SIGTERM, as when its machine is shut down.
  struct Terminated: Error {}

  private var pipe: SignalPipe?
  private var received: Set<Int32> = []

  /// Catches the signals while `body` runs, and restores their previous handlers afterwards.
  func catching<Value>(_ body: () throws -> Value) throws -> Value {
    pipe = try SignalPipe([SIGINT, SIGTERM])
    defer { pipe = nil }
    return try body()
  }

  /// Throws on every call after a signal until `catching` returns, since some callers ignore errors and continue.
  func check() throws {
    guard let pipe else { return }
    received.formUnion(pipe.receiveSignals())
    if received.contains(SIGTERM) { throw Terminated() }
    if received.contains(SIGINT) { throw KubernetesJobs.Interrupted() }
  }
}
