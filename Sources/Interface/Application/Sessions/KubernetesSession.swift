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
  /// Turns SIGTERM and Ctrl-C into errors, until it is released.
  private final class Signals {
    /// This process has received SIGTERM, as when its machine is shut down. That does not stop the study.
    struct Terminated: Error {}

    private let pipe: SignalPipe
    private var received: Set<Int32> = []

    init() throws {
      pipe = try SignalPipe([SIGINT, SIGTERM])
    }

    /// Throws on every call after a signal, since some callers ignore errors and continue.
    func check() throws {
      received.formUnion(pipe.receiveSignals())
      if received.contains(SIGTERM) { throw Terminated() }
      if received.contains(SIGINT) { throw KubernetesJobs.Interrupted() }
    }
  }

  private let session: SweepSession

  /// The lock that only the first of several commands that monitor a study gets. That one runs `--on-finish`.
  private var monitorLock: FileLock?

  init(_ session: SweepSession) {
    self.session = session
  }

  private var directory: URL { session.directory }

  private var settings: LaunchSettings { session.settings }

  /// Submits the study unless it is running, monitors it, and writes its report.
  /// - Throws: the `ExitRequest` of the study's state, unless it is complete.
  func start(retrying retry: TrialRetry?) throws {
    guard session.launch.mode != .dryRun else {
      print(try manifests(inputs: session.studyRun.volumeInputs()).render().text)
      return
    }
    if try retry != nil || !isSubmittedUnchanged() { try session.prepareNextRun(retrying: retry) }
    let ending = try runUntilEnded() ?? writeReport()
    if monitorLock != nil { ending.logAndRunHook(of: settings) }
    try ending.requireComplete()
  }

  /// Returns whether the cluster has the same study, with the same options except for the number of workers. The
  /// results of a study that has ended are downloaded first.
  private func isSubmittedUnchanged() throws -> Bool {
    func optionsExceptWorkerCount(_ settings: LaunchSettings?) -> [String]? {
      settings?.filter { $0.name != .kubernetes }.arguments
    }

    let jobs = KubernetesJobs(directory: directory)
    do {
      try jobs.fetchIfEnded()
    } catch is KubernetesError {
      // The monitor tries again.
    }
    return try jobs.activeName != nil && session.studyRun.isStored
      && optionsExceptWorkerCount(StoredLaunch.read(in: directory)?.settings) == optionsExceptWorkerCount(settings)
  }

  /// Returns the failed outcome if monitoring has thrown an error, and `nil` if the results have been downloaded.
  private func runUntilEnded() throws -> StudyEnding? {
    do {
      return try submitAndMonitor(Signals())
    } catch is Signals.Terminated {
      if try KubernetesJobs(directory: directory).activeName != nil {
        Logger.console.info("the study stays on Kubernetes\n\(Launch.usageHints(for: directory))")
      }
      // `Signals` has been released, so the signal now terminates this process.
      raise(SIGTERM)
      throw ExitRequest(128 + SIGTERM)
    } catch is KubernetesJobs.Interrupted {
      Logger.console.info("stopping, and fetching the results so far (press Ctrl-C again to exit immediately)")
      try KubernetesJobs(directory: directory).cancel()
      guard StudyDirectory.containsStudy(directory) else { throw ExitRequest(StudyState.stopped) }
      return nil
    }
  }

  private func submitAndMonitor(_ signals: Signals) throws -> StudyEnding? {
    let isNew = try KubernetesJobs(directory: directory).activeName == nil
    if isNew {
      try submit(signals)
    } else {
      Logger.console.info("the study is on Kubernetes; following it")
      try session.launch.store(in: directory)
    }
    let jobs = KubernetesJobs(directory: directory, checkInterruption: signals.check)
    monitorLock = try FileLock.acquire(jobs.monitorLockPath)
    do {
      try jobs.startWorkers(count: settings.workerJobCount)
    } catch let error as HeatsweepError where isNew {
      // The error is fatal only for a new study, since a running one may still have workers.
      try jobs.fail(reason: error.description)
    }
    let lastKnownStatus = try StudyDirectory.status(of: directory)
    do {
      try poll(KubernetesMonitor(jobs, in: directory, awaitedWorkers: isNew ? settings.workerJobCount : nil), signals)
      return nil
    } catch let error where !(error is ExitRequest) {
      // If a signal has caused the error, this throws, so that the study is not reported as failed.
      try signals.check()
      let status = (try? StudyDirectory.status(of: directory)) ?? lastKnownStatus
      return StudyEnding(directory: directory, status: status, result: .failure(error))
    }
  }

  private func submit(_ signals: Signals) throws {
    // The cluster and the inputs are checked before the directory is changed.
    let request = try session.studyRun.isComplete() ? nil : makeRequest(signals)
    try session.createDirectory()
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
      inputs: inputs.map { path, contents in FileStream.File(path: path) { contents } })
  }

  private func manifests(inputs: [String: Data]) throws -> KubernetesManifests {
    var manifests = KubernetesManifests(
      directory: directory, image: settings.value(.image) ?? "", workerCount: settings.workerJobCount)
    manifests.threads = settings.number(.threads)
    manifests.inputBytes = try inputs.values.reduce(StudyCopy(of: directory).size) { $0 + $1.count }
    manifests.patches = settings.paths(.patch)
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
        Logger.console.info("the study goes on, also while this machine is off\n\(Launch.usageHints(for: directory))")
        // Another command is monitoring the study already.
        guard monitorLock != nil else { throw ExitRequest(0) }
        try monitor.detach()
        isDetaching = false
      }
      try KubernetesTiming.pause(for: interval, signals.check)
    }
  }

  /// Writes the report of a study whose results have been downloaded.
  private func writeReport() throws -> StudyEnding {
    let status = try StatusReader(directory: directory).statusAfterFetchingResults()
    guard status.isComplete || status.error != nil else {
      throw ExitRequest.stopped(resumingWith: Launch.resumeCommand(for: directory))
    }
    let result = Result {
      if let error = status.error { throw HeatsweepError(error) }
      return try KubernetesResults(directory: directory).withLocks { try session.writeReport().report.finding }
    }
    let trials = try StoredStudy(directory: directory).trials
    return StudyEnding(directory: directory, status: status, result: result, trials: trials)
  }
}
