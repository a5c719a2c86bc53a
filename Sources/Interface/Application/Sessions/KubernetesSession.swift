import Cluster
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal

/// A run of a study on Kubernetes, on the user's machine: submits it, shows its progress, and writes the report when
/// its results have been downloaded. The pods only train, and need nothing from this process; see `PodCommand`.
final class KubernetesSession {
  /// Turns SIGTERM and Ctrl-C into errors, within `withHandlers`.
  private final class Signals {
    /// This process has received SIGTERM, as when its machine is shut down. That does not stop the study.
    struct Terminated: Error {}

    private var pipe: SignalPipe?
    private var received: Set<Int32> = []

    /// Catches the signals while `body` runs, and restores their previous handlers afterwards.
    static func withHandlers<Value>(_ body: (Signals) throws -> Value) throws -> Value {
      let signals = Signals()
      signals.pipe = try SignalPipe([SIGINT, SIGTERM])
      defer { signals.pipe = nil }
      return try body(signals)
    }

    /// Throws on every call after a signal, since some callers ignore errors and continue.
    func check() throws {
      received.formUnion(pipe?.receiveSignals() ?? [])
      if received.contains(SIGTERM) { throw Terminated() }
      if received.contains(SIGINT) { throw KubernetesJobs.Interrupted() }
    }
  }

  private enum MonitorResult {
    /// The study has ended or was stopped, and its results are in the output directory.
    case downloaded

    case failed(StudyOutcome)
  }

  private let session: StudySession

  /// The lock that only the first of several commands that monitor a study gets. That one runs `--on-finish`.
  private var monitorLock: FileLock?

  init(_ session: StudySession) {
    self.session = session
  }

  private var directory: URL { session.directory }
  private var settings: LaunchSettings { session.settings }
  private var workerCount: Int { session.launch.parsed.workerJobCount }
  private var jobs: KubernetesJobs { KubernetesJobs(directory: directory) }
  private var isPrimaryMonitor: Bool { monitorLock != nil }

  /// Submits the study unless it is running, monitors it, and writes its report.
  /// - Throws: the `ExitRequest` of the study's state, unless it is complete.
  func start(retrying retry: TrialRetry?) throws {
    guard session.launch.mode != .dryRun else {
      print(try manifests(inputs: session.studyRun.volumeInputs()).render().text)
      return
    }
    if retry == nil { try fetchResultsIfEnded() }
    if try retry != nil || !isSubmittedUnchanged() { try session.prepareNextRun(retrying: retry) }
    let outcome =
      switch try runUntilEnded() {
      case .downloaded: try writeReport()
      case .failed(let failure): failure
      }
    if isPrimaryMonitor { outcome.logAndRunHook(of: settings) }
    try outcome.requireComplete()
  }

  private func fetchResultsIfEnded() throws {
    do {
      try jobs.fetchIfEnded()
    } catch is KubernetesError {
      // The monitor tries again.
    }
  }

  /// Returns whether the cluster has the same study, with the same options except for the number of workers.
  private func isSubmittedUnchanged() throws -> Bool {
    func optionsExceptWorkerCount(_ settings: LaunchSettings?) -> [String]? {
      settings?.filter { $0.name != .kubernetes }.arguments
    }

    return try jobs.activeSubmissionName != nil && session.studyRun.isStored
      && optionsExceptWorkerCount(StoredLaunch.read(in: directory)?.settings) == optionsExceptWorkerCount(settings)
  }

  /// Submits and monitors the study. Ctrl-C stops the study, whereas SIGTERM ends only this process.
  private func runUntilEnded() throws -> MonitorResult {
    do {
      return try Signals.withHandlers(submitAndMonitor)
    } catch is Signals.Terminated {
      if try jobs.activeSubmissionName != nil {
        Logger.console.info("the study stays on Kubernetes\n\(LaunchConfiguration.usageHints(for: directory))")
      }
      // The handlers have been restored, so the signal now terminates this process.
      raise(SIGTERM)
      throw ExitRequest(128 + SIGTERM)
    } catch is KubernetesJobs.Interrupted {
      Logger.console.info("stopping, and fetching the results so far (press Ctrl-C again to exit immediately)")
      try jobs.cancel()
      guard StudyDirectory.containsStudy(directory) else { throw ExitRequest(StudyState.stopped) }
      return .downloaded
    }
  }

  private func submitAndMonitor(_ signals: Signals) throws -> MonitorResult {
    // A closed output, as in `heatsweep run | head`, must not kill the process that fetches the results.
    signal(SIGPIPE, SIG_IGN)
    let isNew = try jobs.activeSubmissionName == nil
    if isNew {
      try submit(signals)
    } else {
      Logger.console.info("the study is on Kubernetes; following it")
      try StoredLaunch.write(session.launch, to: directory)
    }
    let interruptibleJobs = KubernetesJobs(directory: directory, checkInterruption: signals.check)
    monitorLock = try FileLock.acquire(interruptibleJobs.monitorLockPath)
    do {
      try interruptibleJobs.startWorkers(count: workerCount)
    } catch let error as HeatsweepError where isNew {
      // Only a new study is marked as failed. A running one may still have workers, so only this command fails.
      try interruptibleJobs.fail(reason: error.description)
    }
    let lastKnownStatus = try StudyDirectory.status(of: directory)
    do {
      let monitor = try KubernetesMonitor(
        interruptibleJobs, in: directory, expectedWorkerCount: isNew ? workerCount : nil)
      try poll(monitor, signals)
      return .downloaded
    } catch let error where !(error is ExitRequest) {
      // If a signal has caused the error, this throws, so that the study is not reported as failed.
      try signals.check()
      let status = (try? StudyDirectory.status(of: directory)) ?? lastKnownStatus
      return .failed(StudyOutcome(directory: directory, status: status, result: .failure(error)))
    }
  }

  private func submit(_ signals: Signals) throws {
    // The cluster and the inputs are checked before the directory is changed.
    let request = try session.studyRun.isComplete() ? nil : makeRequest(signals)
    try session.applyStudyEdits()
    try directory.makeDirectory()
    try session.submit(to: KubernetesJobs(directory: directory, checkInterruption: signals.check)) {
      // An edit of the study file may not have added any trial.
      try StudyDirectory.status(of: directory).isComplete ? nil : request
    }
  }

  private func makeRequest(_ signals: Signals) throws -> KubernetesJobs.Request {
    let progress = ProgressLine()
    progress.update("Contacting the cluster")
    defer { progress.update(nil) }
    var kubectl = try Kubectl(context: settings.value(.context), namespace: settings.value(.namespace))
    kubectl.checkInterruption = signals.check
    try kubectl.requirePermissions()
    let owner = try kubectl.user()
    progress.update("Preparing images and weights")
    let inputs = try session.studyRun.volumeInputs()
    var manifests = try manifests(inputs: inputs)
    manifests.owner = owner
    return KubernetesJobs.Request(
      kubectl: kubectl, manifests: manifests,
      inputs: inputs.map { path, contents in FileTransferChannel.File(path: path) { contents } })
  }

  private func manifests(inputs: [String: Data]) throws -> KubernetesManifests {
    var manifests = KubernetesManifests(
      directory: directory, image: settings.value(.image) ?? "", workerCount: workerCount)
    manifests.threads = session.launch.parsed.threads
    manifests.inputBytes = try inputs.values.reduce(StudyCopy(of: directory).size) { $0 + $1.count }
    manifests.patches = settings.values(.patch).map(URL.currentDirectory().abbreviating)
    manifests.workerOptions = ["--device", session.device.rawValue] + settings.arguments(for: .python, .cacheLimit)
    manifests.coordinatorOptions =
      ["--build", try CurrentExecutable.buildID()]
      + settings.arguments(for: .cacheLimit, .tensorboard, .noSharedFeatures)
    return manifests
  }

  /// Polls until the results have been downloaded. With `--detach`, the process detaches once the study has started.
  private func poll(_ monitor: KubernetesMonitor, _ signals: Signals) throws {
    var isDetaching = session.launch.mode == .detached
    defer { monitor.clearProgress() }
    while case .active(let canDetach, let interval) = try monitor.poll() {
      if isDetaching, canDetach {
        monitor.clearProgress()
        Logger.console.info(
          "the study keeps running, even with this machine off\n\(LaunchConfiguration.usageHints(for: directory))")
        // Another command is monitoring the study already.
        guard isPrimaryMonitor else { throw ExitRequest(0) }
        try monitor.detach()
        isDetaching = false
      }
      try interruptibleSleep(for: interval, signals.check)
    }
  }

  /// Writes the report of a study whose results have been downloaded.
  private func writeReport() throws -> StudyOutcome {
    let status = try StatusReader(directory: directory).statusAfterFetchingResults()
    guard status.isComplete || status.error != nil else {
      throw ExitRequest.stopped(resumingWith: LaunchConfiguration.resumeCommand(for: directory))
    }
    let result = Result {
      if let error = status.error { throw HeatsweepError(error) }
      return try KubernetesStudy(directory: directory).withLocks { try session.writeReport().report.finding }
    }
    let trials = try StoredStudy(directory: directory).trials
    return StudyOutcome(directory: directory, status: status, result: result, trials: trials)
  }
}
