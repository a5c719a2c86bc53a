import Cluster
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal

/// A run of a study on Kubernetes, on the user's machine: submits it, shows its progress, and concludes it when its
/// results are back. The pods only train, and need nothing from this process; see `PodCommand`.
package struct KubernetesSession {
  /// This process has got SIGTERM, as when its machine is shut down. That does not stop the study.
  private struct Terminated: Error {}

  let session: SweepSession
  package let workerCount: Int

  private var directory: URL { session.studyRun.directory }

  private var launch: Launch { session.launch }

  private var settings: LaunchSettings { launch.settings }

  /// Fetches the results of a study whose Jobs have ended while no command followed them, and writes their report.
  package static func fetchIfEnded(_ directory: URL) throws {
    if try KubernetesJobs(directory: directory).fetchIfEnded() { try writeReportIfComplete(directory) }
  }

  static func writeReportIfComplete(_ directory: URL) throws {
    guard try StudyDirectory.status(of: directory).isComplete else { return }
    let datasets = try CacheSettings.ofLastLaunch(in: directory).makeDatasetStore()
    let studyRun = try StudyRun(storedIn: directory, datasets: datasets)
    let session = SweepSession(studyRun: studyRun, launch: try Launch(LaunchSettings()))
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

  /// Returns whether the cluster has this very study, with the same options except for the number of workers.
  package func isRunning() throws -> Bool {
    func fixedOptions(_ settings: LaunchSettings?) -> [String]? {
      settings?.filter { $0.name != .kubernetes }.words
    }

    let jobs = KubernetesJobs(directory: directory)
    do {
      try jobs.fetchIfEnded()
    } catch is KubernetesError {
      // A command that follows the study tries again.
    }
    return try jobs.activeName != nil && session.studyRun.isStored
      && fixedOptions(StoredLaunch.read(in: directory)?.settings) == fixedOptions(launch.settings)
  }

  /// Submits the study unless it is running, and follows it to its report.
  /// - Throws: the `ExitRequest` of the study's state, unless it is complete.
  package func run() throws {
    var followerLock: FileLock?
    do {
      let signals = try SignalPipe([SIGINT, SIGTERM])
      var received: Set<Int32> = []
      // The error is thrown again and again, since some steps ignore errors.
      let checkInterruption = {
        received.formUnion(signals.receiveSignals())
        if received.contains(SIGTERM) { throw Terminated() }
        if received.contains(SIGINT) { throw KubernetesJobs.Interrupted() }
      }
      let isNew = try submitUnlessRunning(checkInterruption)
      let jobs = KubernetesJobs(directory: directory, checkInterruption: checkInterruption)
      followerLock = try jobs.lockAsFollower()
      try startWorkers(of: jobs, isNew: isNew)
      try announcingFailure(if: followerLock != nil) {
        try follow(jobs, isFirst: followerLock != nil, isNew: isNew, checkInterruption)
      }
    } catch is Terminated {
      if try KubernetesJobs(directory: directory).activeName != nil {
        Logger.console.info("the study stays on Kubernetes\n\(session.controlHints)")
      }
      // The signal has its default action again.
      raise(SIGTERM)
      throw ExitRequest(128 + SIGTERM)
    } catch is KubernetesJobs.Interrupted {
      Logger.console.info("stopping, and fetching the results so far (press Ctrl-C again to exit immediately)")
      try KubernetesJobs(directory: directory).cancel()
      guard StudyDirectory.containsStudy(directory) else { throw ExitRequest(StudyState.stopped) }
    }
    try withExtendedLifetime(followerLock) { try conclude(announces: followerLock != nil) }
  }

  /// Returns `false` if the study was on the cluster already.
  private func submitUnlessRunning(_ checkInterruption: @escaping () throws -> Void) throws -> Bool {
    guard try KubernetesJobs(directory: directory).activeName == nil else {
      Logger.console.info("the study is on Kubernetes; following it")
      try launch.store(in: directory)
      return false
    }
    // What can be refused now is refused before the directory is changed.
    let request = try session.studyRun.isComplete() ? nil : request(checkInterruption)
    let makeJobs = { KubernetesJobs(directory: $0, checkInterruption: checkInterruption) }
    try session.submit(makeJobs) { _ in try StudyDirectory.status(of: directory).isComplete ? nil : request }
    return true
  }

  /// A new study fails if its workers cannot start. Any other may have some that are training.
  private func startWorkers(of jobs: KubernetesJobs, isNew: Bool) throws {
    do {
      try jobs.startWorkers(count: workerCount)
    } catch let error as HeatsweepError where isNew {
      try jobs.fail(reason: error.description)
    }
  }

  private func request(_ checkInterruption: @escaping () throws -> Void) throws -> KubernetesJobs.Request {
    let progress = ProgressLine()
    progress.update("Contacting the cluster")
    defer { progress.update(nil) }
    var kubectl = try Kubectl(context: settings.value(.context), namespace: settings.value(.namespace))
    kubectl.checkInterruption = checkInterruption
    try kubectl.requireRights()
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
    func words(_ names: LaunchSettings.Name...) -> [String] {
      settings.filter { names.contains($0.name) }.words
    }

    let device = try settings.device(for: session.studyRun.study.device)
    var manifests = KubernetesManifests(
      directory: directory, image: settings.value(.image) ?? "", workerCount: workerCount)
    manifests.threads = settings.number(.threads)
    manifests.inputBytes = try inputs.values.reduce(StudyCopy(of: directory).size) { $0 + $1.count }
    manifests.patches = settings.paths(.patch)
    manifests.workerOptions = ["--device", device.rawValue] + words(.python, .cacheLimit)
    manifests.coordinatorOptions =
      ["--build", try CurrentExecutable.buildID()] + words(.cacheLimit, .tensorboard, .noSharedFeatures)
    return manifests
  }

  /// Shows the coordinator's messages and the changes of the queue, until the results are here. No fault of the cluster
  /// or of `kubectl` ends it.
  /// - Parameters:
  ///   - isFirst: whether no other command follows the study.
  ///   - isNew: whether this command has submitted it, and so knows if a worker has ever joined.
  private func follow(
    _ jobs: KubernetesJobs, isFirst: Bool, isNew: Bool, _ checkInterruption: () throws -> Void
  ) throws {
    let name = try jobs.activeName
    var display = FollowerDisplay(directory: directory)
    var isDetaching = launch.mode == .detached
    var awaitsFirstWorker = isNew
    defer { display.clear() }
    while name != nil, try jobs.activeName == name {
      let queue = try jobs.queue()
      var interval = jobs.system.queryInterval
      var canLeave = false
      if queue.isEmpty {
        display.clear()
        do {
          if try jobs.fetchIfEnded() {
            // The results are here, so that a failure to delete the volume is only a warning, which was given.
            try? jobs.requireEnded()
            break
          }
        } catch let error as KubernetesError {
          display.show(error)
          // Each attempt may create a Job.
          interval *= 4
          canLeave = !awaitsFirstWorker
        }
      } else {
        let status = queue.error == nil ? try? jobs.progress().status : nil
        display.show(queue, status)
        if status?.workers.isEmpty == false { awaitsFirstWorker = false }
        // Otherwise, Kubernetes would retry workers that cannot join for about twelve minutes.
        if awaitsFirstWorker, status?.isRunning == true, let reason = queue.failure(ofWorkers: workerCount) {
          try jobs.fail(reason: "the job of the workers has failed: \(reason)")
          continue
        }
        canLeave = status?.workers.isEmpty == false || queue.waitsForRoom
      }
      if isDetaching, canLeave {
        display.clear()
        Logger.console.info("the study goes on, also while this machine is off\n\(session.controlHints)")
        guard isFirst else { throw ExitRequest(0) }
        try BackgroundProcess.leaveTerminal(log: jobs.followerLogPath)
        display = FollowerDisplay(directory: directory)
        isDetaching = false
      }
      try KubernetesTiming.pause(for: interval, checkInterruption)
    }
    guard StudyDirectory.containsStudy(directory) else {
      throw HeatsweepError("\(directory.path): was moved or deleted; to find its study, run: heatsweep list")
    }
    // The last messages arrive with the results.
    display.showLog()
  }

  /// Runs `--on-finish` if an error ends the work, since nobody may be reading the messages.
  private func announcingFailure<Value>(if announces: Bool, _ work: () throws -> Value) throws -> Value {
    let before = try StudyDirectory.status(of: directory)
    do {
      return try work()
    } catch {
      guard announces, !(error is ExitRequest || error is Terminated || error is KubernetesJobs.Interrupted) else {
        throw error
      }
      let trials = ((try? StudyDirectory.status(of: directory)) ?? before).trials
      session.announce(StudyEnding(state: .failed, trials: trials, verdict: "\(error)"))
      throw error
    }
  }

  /// - Parameter announces: whether `--on-finish` runs.
  private func conclude(announces: Bool) throws {
    let status = try StatusReader(directory: directory).status()
    guard status.isComplete || status.error != nil else {
      Logger.console.info("stopped; progress is saved. To resume, run: \(Launch.resumeCommand(for: directory))")
      throw ExitRequest(StudyState.stopped)
    }
    let report = try announcingFailure(if: announces) {
      if let error = status.error { throw HeatsweepError(error) }
      return try Self.concluding(directory) { try session.writeReport().report }
    }
    let state = StudyState(endedWith: status.trials)
    let ending = StudyEnding(state: state, trials: status.trials, verdict: report.finding)
    if announces { session.announce(ending) }
    session.explain(ending, try StoredStudy(directory: directory).trials)
    guard state == .complete else { throw ExitRequest(state) }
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
