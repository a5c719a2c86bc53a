import Cluster
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal
import ZeroMQ

extension StudySession {
  /// Runs the trials of a study on a Kubernetes volume. The user's machine writes its report.
  /// - Throws: after SIGTERM, the `ExitRequest` whose code makes Kubernetes restart the pod.
  package func runInPod() throws {
    let noWorkers = try LocalWorkers(count: 0, on: .cpu, launch: launch)
    let coordinator = try makeCoordinator(with: noWorkers, observers: [makeDisplay()], findsCues: false)
    let wasStopped = try coordinator.run() == nil
    if wasStopped, coordinator.keepsExternalWorkers { throw ExitRequest(EX_TEMPFAIL) }
  }

  /// Finds the cues that the directory lacks. Errors are left to `writeReport`, which tries again.
  func findCues(heedStop: () throws -> Void) {
    try? studyRun.study.findProperties(in: directory, datasets: studyRun.datasets, heedStop: heedStop)
    let features = launch.options.cache.makeFeatureCache { Logger.console.warning("\($0)") }
    try? studyRun.study.findConcepts(
      in: directory, datasets: studyRun.datasets, features: features,
      device: DeviceRequest(for: studyRun.study, launch: launch), heedStop: heedStop)
  }

  /// Returns the work that `writeReport` would otherwise do alone, one model after another.
  private func makeFollowUp(findsCues: Bool) -> FollowUp {
    FollowUp { workers in
      // Slurm's jobs would idle during the search. Other workers may leave the features that it needs in the cache.
      if settings.backend == .slurm { findCues(heedStop: workers.heedStop) }
      try workers.waitForTrials()
      guard try StudyDirectory(directory).hasFinalModels else { return }
      if findsCues, settings.backend != .slurm { findCues(heedStop: workers.heedStop) }
      try workers.heedStop()
      try StudyDirectory(directory).runModelTasks(on: workers)
    }
  }

  /// - Parameter findsCues: whether this machine can search for cues.
  func makeCoordinator(
    with workers: LocalWorkers, sshLauncher: SSHLauncher? = nil, observers: [any StudyObserver],
    findsCues: Bool = true
  ) throws -> Coordinator {
    let slurmJobs = settings.backend == .slurm ? SlurmJobs(directory: directory) : nil
    var options = CoordinatorOptions(
      localWorkers: workers.count, workerCommand: workers.plan.command, build: try CurrentExecutable.buildID())
    options.endpoint = launch.endpoint
    options.advertisedAddresses = launch.advertisedAddresses
    options.reservation = workers.plan.reservation
    options.fallbackWorkers = workers.fallback
    options.keyDirectory = slurmJobs?.keys ?? launch.options.keyDirectory
    options.usedTimeFile = slurmJobs?.usedTimeFile
    options.dismissesIdleWorkers = slurmJobs != nil
    // Many tests on edited images follow the trials, and a worker that has left would have to queue again.
    if studyRun.study.experiments.contains(where: \.findsConcepts) { options.timing.dismissalDelay = .seconds(120) }
    // The coordinator itself can use all cores of its machine, but only one GPU.
    if settings.backend != .local || workers.gpuCount > 1 {
      options.followUp = makeFollowUp(findsCues: findsCues)
    }
    let sharesFeatures = !settings.contains(.noSharedFeatures)
    studyRun.configure(&options, maxSharedBytes: sharesFeatures ? launch.options.cache.maxFeatureBytes : nil)
    let tensorBoard = settings.contains(.tensorboard) ? [TensorBoardWriter.observer(of: directory)] : []
    return try Coordinator.make(
      for: studyRun.sweep, in: directory, options: options, observers: observers + tensorBoard,
      launcher: sshLauncher, monitor: slurmJobs.map(SlurmMonitor.init))
  }
}

extension Coordinator {
  /// Creates a coordinator that writes the study and trial logs to `directory`.
  ///
  /// With remote workers and without an endpoint, it listens on all interfaces: on the port of the directory's previous
  /// coordinator, so that running workers can reconnect, or on any free port if that one is taken.
  static func make(
    for sweep: Sweep, in directory: URL, options: CoordinatorOptions, observers: [any StudyObserver],
    launcher: (any Launcher)?, monitor: (any WorkerMonitor)? = nil
  ) throws -> Coordinator {
    let logs: [any StudyObserver] = [
      PlainDisplay(write: StudyLogs(of: directory).appendToStudy), TrialLogWriter(directory: directory),
    ]

    func listen(at endpoint: Endpoint?) throws -> Coordinator {
      var options = options
      options.endpoint = endpoint
      return try Coordinator(
        sweep: sweep, directory: directory, options: options, observers: logs + observers,
        launchers: launcher.map { [$0] } ?? [], monitor: monitor)
    }

    let hasRemoteWorkers = launcher != nil || monitor != nil
    guard hasRemoteWorkers, options.endpoint == nil else { return try listen(at: options.endpoint) }
    do {
      return try listen(at: Endpoint(.tcp(host: "0.0.0.0", port: previousPort(in: directory) ?? 0)))
    } catch let error as ZeroMQError where error.kind == .portInUse {
      return try listen(at: Endpoint(.tcp(host: "0.0.0.0", port: 0)))
    }
  }

  private static func previousPort(in directory: URL) -> Int? {
    guard case .listening(let endpoints)? = try? EndpointFile(directory: directory).read() else { return nil }
    return if case .tcp(_, let port)? = endpoints.last?.transport { port } else { nil }
  }
}
