import ArgumentParser
import Cluster
import Coordination
import Datasets
import Files
import Foundation
import Logging
import Processes
import Report
import StudyRuns

/// A run of a study on Kubernetes, on the user's machine: submits it, shows its progress, and concludes it when its
/// results are back. The pods only train, and need nothing from this process; see `PodCommand`.
struct KubernetesSession {
  /// The user has pressed Ctrl-C.
  private struct Interrupted: Error {}

  let session: SweepSession
  let workerCount: Int

  private var directory: URL { session.studyRun.directory }

  private var launch: Launch { session.launch }

  private var options: KubernetesOptions { launch.options.kubernetes }

  /// Fetches the results of a study whose Jobs have ended while no command followed them, and writes their report.
  static func fetchIfEnded(_ directory: URL) throws {
    guard try KubernetesJobs(directory: directory).fetchIfEnded(), try StudyDirectory.status(of: directory).isComplete
    else { return }
    let datasets = try CacheOptions.ofLastLaunch(in: directory).makeDatasetStore()
    let studyRun = try StudyRun(storedIn: directory, datasets: datasets)
    let session = SweepSession(studyRun: studyRun, launch: try Launch(LaunchOptions.parse([])))
    _ = try concluding(directory, session.testAndWriteReport)
  }

  /// The study counts as running until `work` is done.
  private static func concluding<Value>(_ directory: URL, _ work: () throws -> Value) throws -> Value {
    try KubernetesJobs(directory: directory).withLock { _ in try withExtendedLifetime(StudyStore.lock(directory), work)
    }
  }

  func printManifests() throws {
    print(try manifests(inputs: session.studyRun.volumeInputs()).render().text)
  }

  /// Returns whether the cluster is running this very study, with the same options except for the number of workers.
  func isRunning() throws -> Bool {
    func fixedOptions(_ settings: LaunchSettings?) -> [String]? {
      settings?.filter { $0.name != .kubernetes }.words
    }

    let jobs = KubernetesJobs(directory: directory)
    try jobs.fetchIfEnded()
    return try jobs.submission != nil && session.studyRun.isStored
      && fixedOptions(StoredLaunch.read(in: directory)?.settings) == fixedOptions(launch.settings)
  }

  /// Submits the study unless it is running, and follows it to its report.
  /// - Throws: the `ExitCode` of the study's state, unless it is complete.
  func run() throws {
    var followerLock: FileLock?
    var display: FollowerDisplay?
    do {
      // Any other signal ends only this process, as when its machine is shut down.
      let signals = try SignalPipe([SIGINT])
      let checkInterruption = {
        guard signals.receiveSignals().isEmpty else { throw Interrupted() }
      }
      let isNew = try KubernetesJobs(directory: directory).submission == nil
      try start(checkInterruption)
      followerLock = try KubernetesJobs(directory: directory).lockAsFollower()
      display = try follow(isFirst: followerLock != nil, isNew: isNew, checkInterruption)
    } catch is Interrupted {
      Logger.console.info("stopping, and fetching the results so far (press Ctrl-C again to exit immediately)")
      try KubernetesJobs(directory: directory).cancel()
    }
    try KubernetesJobs(directory: directory).fetchIfEnded()
    display?.showLog()
    try withExtendedLifetime(followerLock) { try conclude(announces: followerLock != nil) }
  }

  private func start(_ checkInterruption: @escaping () throws -> Void) throws {
    func makeJobs(_ directory: URL) -> KubernetesJobs {
      KubernetesJobs(directory: directory, checkInterruption: checkInterruption)
    }

    guard try makeJobs(directory).submission == nil else {
      Logger.console.info("the study is running on Kubernetes; following it")
      try launch.store(in: directory)
      return try makeJobs(directory).startWorkers(count: workerCount)
    }
    // What can be refused now is refused before the directory is changed.
    let request = try session.studyRun.isComplete() ? nil : request()
    try session.submit(makeJobs) { _ in try StudyDirectory.status(of: directory).isComplete ? nil : request }
  }

  private func request() throws -> KubernetesJobs.Request {
    let progress = ProgressLine()
    progress.update("Contacting the cluster")
    defer { progress.update(nil) }
    let kubectl = try Kubectl(context: options.context, namespace: options.namespace)
    try kubectl.requireRights()
    progress.update("Preparing images and weights")
    let inputs = try session.studyRun.volumeInputs()
    return KubernetesJobs.Request(
      kubectl: kubectl, manifests: try manifests(inputs: inputs),
      inputs: inputs.map { path, contents in FileStream.File(path: path) { contents } })
  }

  private func manifests(inputs: [String: Data]) throws -> KubernetesManifests {
    func words(_ names: LaunchSettings.Name...) -> [String] {
      launch.settings.filter { names.contains($0.name) }.words
    }

    let device = try session.options.device.setting(for: session.studyRun.study.device)
    var manifests = KubernetesManifests(directory: directory, image: options.image ?? "", workerCount: workerCount)
    manifests.threads = session.options.givenThreads
    manifests.inputBytes = try inputs.values.reduce(StudyCopy(of: directory).size) { $0 + $1.count }
    manifests.patches = options.patches
    manifests.workerOptions = ["--device", device.rawValue] + words(.python, .cacheLimit)
    manifests.coordinatorOptions =
      ["--build", try CurrentExecutable.buildID()] + words(.cacheLimit, .tensorboard, .noSharedFeatures)
    return manifests
  }

  /// Shows the coordinator's messages and the changes of the queue, until the Jobs have ended.
  /// - Parameters:
  ///   - isFirst: whether no other command follows the study.
  ///   - isNew: whether this command has submitted it, and so knows if a worker has ever joined.
  /// - Returns: the display, for the last messages, which arrive with the results.
  private func follow(isFirst: Bool, isNew: Bool, _ checkInterruption: () throws -> Void) throws -> FollowerDisplay {
    let jobs = KubernetesJobs(directory: directory)
    let submission = try jobs.submission
    var display = FollowerDisplay(directory: directory)
    var isDetaching = launch.options.unattended.detach
    var awaitsFirstWorker = isNew
    defer { display.clear() }
    while try jobs.submission == submission {
      // The study goes on while the cluster cannot be reached.
      let queue = jobs.queueOrError()
      guard !queue.isEmpty else { break }
      let status = queue.error == nil ? try? jobs.progress().status : nil
      display.show(queue, status)
      if status?.workers.isEmpty == false { awaitsFirstWorker = false }
      // Otherwise, Kubernetes would retry workers that cannot join for about twelve minutes.
      if awaitsFirstWorker, status?.isRunning == true, let reason = queue.failure(ofWorkers: workerCount) {
        display.clear()
        try jobs.fail(reason: "the job of the workers has failed: \(reason)")
        break
      }
      let areWorkersStarting = status?.workers.isEmpty != false && !queue.waitsForRoom
      if isDetaching, !areWorkersStarting {
        display.clear()
        Logger.console.info("the study goes on, also while this machine is off\n\(session.controlHints)")
        guard isFirst else { throw ExitCode.success }
        try BackgroundProcess.leaveTerminal(log: jobs.followerLogPath)
        display = FollowerDisplay(directory: directory)
        isDetaching = false
      }
      let next = ContinuousClock.now + jobs.system.queryInterval
      while .now < next {
        try checkInterruption()
        usleep(100_000)
      }
    }
    return display
  }

  /// - Parameter announces: whether `--on-finish` runs.
  private func conclude(announces: Bool) throws {
    let status = try StatusReader(directory: directory).status()
    guard status.isComplete || status.error != nil else {
      Logger.console.info("stopped; progress is saved. To resume, run: \(Launch.resumeCommand(for: directory))")
      throw ExitCode(StudyState.stopped)
    }
    let report: StudyReport
    do {
      if let error = status.error { throw HeatsweepError(error) }
      report = try Self.concluding(directory) { try session.writeReport().report }
    } catch {
      if announces { session.announce(StudyEnding(state: .failed, trials: status.trials, verdict: "\(error)")) }
      throw error
    }
    let state = StudyState(endedWith: status.trials)
    let ending = StudyEnding(state: state, trials: status.trials, verdict: report.finding)
    if announces { session.announce(ending) }
    session.explain(ending, try StoredStudy(directory: directory).trials)
    guard state == .complete else { throw ExitCode(state) }
  }
}

extension BatchQueue {
  /// Whether no worker runs or is starting, and one is pending for a known reason.
  fileprivate var waitsForRoom: Bool {
    let workers = entries.filter { $0.role == .workers }
    let pending = workers.filter { $0.state == "pending" }
    return !workers.contains { $0.state == "running" } && !pending.isEmpty && pending.allSatisfy { $0.reason != nil }
  }
}
