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
  /// This process has received SIGTERM, as when its machine is shut down. That does not stop the study.
  private struct Terminated: Error {}

  private let session: SweepSession
  private let workerCount: Int

  /// The lock that only the first of several commands that monitor a study holds. That one runs `--on-finish`.
  private var monitorLock: FileLock?

  init(session: SweepSession, workerCount: Int) {
    self.session = session
    self.workerCount = workerCount
  }

  private var directory: URL { session.directory }

  private var settings: LaunchSettings { session.settings }

  func printManifests() throws {
    print(try manifests(inputs: session.studyRun.volumeInputs()).render().text)
  }

  /// Returns whether the cluster has the same study, with the same options except for the number of workers.
  func isRunning() throws -> Bool {
    func immutableOptions(_ settings: LaunchSettings?) -> [String]? {
      settings?.filter { $0.name != .kubernetes }.arguments
    }

    let jobs = KubernetesJobs(directory: directory)
    do {
      try jobs.fetchIfEnded()
    } catch is KubernetesError {
      // The monitor tries again.
    }
    return try jobs.activeName != nil && session.studyRun.isStored
      && immutableOptions(StoredLaunch.read(in: directory)?.settings) == immutableOptions(settings)
  }

  /// Submits the study unless it is running, monitors it, and writes its report.
  /// - Throws: the `ExitRequest` of the study's state, unless it is complete.
  func run() throws {
    do {
      try submitAndMonitor()
    } catch is Terminated {
      if try KubernetesJobs(directory: directory).activeName != nil {
        Logger.console.info("the study stays on Kubernetes\n\(session.usageHints)")
      }
      // The signal has its default action again.
      raise(SIGTERM)
      throw ExitRequest(128 + SIGTERM)
    } catch is KubernetesJobs.Interrupted {
      Logger.console.info("stopping, and fetching the results so far (press Ctrl-C again to exit immediately)")
      try KubernetesJobs(directory: directory).cancel()
      guard StudyDirectory.containsStudy(directory) else { throw ExitRequest(StudyState.stopped) }
    }
    try finish(makeEnding())
  }

  /// - Throws: `Terminated` after SIGTERM, and `KubernetesJobs.Interrupted` after Ctrl-C.
  private func submitAndMonitor() throws {
    let signals = try SignalPipe([SIGINT, SIGTERM])
    var received: Set<Int32> = []
    // The error is rethrown on every check, since some steps ignore errors.
    let checkInterruption = {
      received.formUnion(signals.receiveSignals())
      if received.contains(SIGTERM) { throw Terminated() }
      if received.contains(SIGINT) { throw KubernetesJobs.Interrupted() }
    }
    let isNew = try KubernetesJobs(directory: directory).activeName == nil
    if isNew {
      try submit(checkInterruption)
    } else {
      Logger.console.info("the study is on Kubernetes; following it")
      try session.launch.store(in: directory)
    }
    let jobs = KubernetesJobs(directory: directory, checkInterruption: checkInterruption)
    monitorLock = try FileLock.acquire(jobs.monitorLockPath)
    do {
      try jobs.startWorkers(count: workerCount)
    } catch let error as HeatsweepError where isNew {
      // Only a new study fails for this, since a running one may still have workers.
      try jobs.fail(reason: error.description)
    }
    let lastKnownStatus = try StudyDirectory.status(of: directory)
    do {
      try follow(KubernetesMonitor(jobs, in: directory, awaitedWorkers: isNew ? workerCount : nil), checkInterruption)
    } catch let error where !(error is ExitRequest || error is Terminated || error is KubernetesJobs.Interrupted) {
      let status = (try? StudyDirectory.status(of: directory)) ?? lastKnownStatus
      try finish(StudyEnding(directory: directory, status: status, result: .failure(error)))
    }
  }

  private func submit(_ checkInterruption: @escaping () throws -> Void) throws {
    // The request is validated before the directory is changed.
    let request = try session.studyRun.isComplete() ? nil : request(checkInterruption)
    let makeJobs = { KubernetesJobs(directory: $0, checkInterruption: checkInterruption) }
    try session.submit(makeJobs) { _ in try StudyDirectory.status(of: directory).isComplete ? nil : request }
  }

  private func request(_ checkInterruption: @escaping () throws -> Void) throws -> KubernetesJobs.Request {
    let progress = ProgressLine()
    progress.update("Contacting the cluster")
    defer { progress.update(nil) }
    var kubectl = try Kubectl(context: settings.value(.context), namespace: settings.value(.namespace))
    kubectl.checkInterruption = checkInterruption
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
    let device = try settings.device(for: session.studyRun.study.device)
    var manifests = KubernetesManifests(
      directory: directory, image: settings.value(.image) ?? "", workerCount: workerCount)
    manifests.threads = settings.number(.threads)
    manifests.inputBytes = try inputs.values.reduce(StudyCopy(of: directory).size) { $0 + $1.count }
    manifests.patches = settings.paths(.patch)
    manifests.workerOptions = ["--device", device.rawValue] + settings.arguments(for: .python, .cacheLimit)
    manifests.coordinatorOptions =
      ["--build", try CurrentExecutable.buildID()]
      + settings.arguments(for: .cacheLimit, .tensorboard, .noSharedFeatures)
    return manifests
  }

  /// Polls until the results have been downloaded. With `--detach`, the process moves to the background on the way.
  private func follow(_ monitor: KubernetesMonitor, _ checkInterruption: () throws -> Void) throws {
    var isDetaching = session.launch.mode == .detached
    defer { monitor.clearProgress() }
    while case .active(let canDetach, let interval) = try monitor.poll() {
      if isDetaching, canDetach {
        monitor.clearProgress()
        Logger.console.info("the study goes on, also while this machine is off\n\(session.usageHints)")
        // Another command is monitoring the study already.
        guard monitorLock != nil else { throw ExitRequest(0) }
        try monitor.detach()
        isDetaching = false
      }
      try KubernetesTiming.pause(for: interval, checkInterruption)
    }
  }

  /// Writes the report of a study whose results have been downloaded.
  private func makeEnding() throws -> StudyEnding {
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

  private func finish(_ ending: StudyEnding) throws {
    if monitorLock != nil { ending.publish(settings) }
    try ending.requireComplete()
  }
}
