import Application
import ArgumentParser
import Cluster
import Coordination
import Files
import Foundation
import Kernels
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal

struct WorkerCommand: ParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "worker", abstract: "Run trials assigned by a coordinator.",
    discussion: """
      Waits up to ten minutes for the coordinator and its output directory. Exits when the study is finished. On \
      SIGTERM or Ctrl-C, saves a checkpoint and returns the trial to the coordinator. The last worker of a study \
      that uses a cache removes what the workers have added to it.

      Exit codes: 0 study finished, or stopped by a signal; 1 error; 69 its GPU has failed; 75 no contact with the \
      coordinator for ten minutes.
      """)

  @Option(
    help: .value(
      "endpoint",
      "Address of the coordinator: tcp://HOST:PORT, ipc://PATH, or the output directory on a shared file system."))
  var connect: String

  @Option(
    help: .value(
      "file", "Key file, created by 'heatsweep keys make' on the coordinator's machine. Required for tcp://."))
  var key: String?

  @Option(help: .value("n", "Number of threads.")) var threads = 1

  @Option(help: .value("name", "Worker name (default: host name and process ID).")) var name: String?

  @Option(help: .value("directory", "Directory for checkpoints (default: the output directory, if it is accessible)."))
  var directory: String?

  @OptionGroup var device: DeviceOptions

  @OptionGroup var cache: CacheOptions

  // A launcher passes an ID for the worker, and --supervised if the worker must exit when the launcher exits.
  @Option(help: .hidden) var identity: String?

  @Flag(help: .hidden) var supervised = false

  @Option(help: .hidden) var agentLock: String?

  // The batch script of `run --slurm` passes a file that the worker creates when it gets a trial.
  @Option(name: .customLong("batch-job"), help: .hidden) var trialStartedFile: String?

  // The worker is a pod of `run --kubernetes`.
  @Flag(name: .customLong("pod"), help: .hidden) var isPod = false

  func validate() throws {
    try requireOption("--threads", threads, in: 1...1024)
    if let name {
      let isPrintable = name.unicodeScalars.allSatisfy { $0.properties.generalCategory != .control }
      guard isPrintable, (1...64).contains(name.utf8.count) else {
        throw ValidationError("--name: expected 1 to 64 bytes without control characters")
      }
    }
  }

  func run() throws {
    CurrentExecutable.restoreProcessName()
    RemoteScript.restoreLibraryPath()
    Threads.setCount(threads)
    // A launcher starts no workers during a pause.
    if identity == nil { waitForEndOfPause() }
    // A launcher removes the files of its workers, and those of a pod go with it.
    let own = identity == nil && !isPod ? cache.settings.forWorkers(ofCoordinatorAt: connect) : nil
    defer { own?.folder.leave() }
    let (exit, signal) = try work(cache: own?.settings ?? cache.settings)
    // By now, the worker is released, so that its socket has sent the last message.
    if let signal {
      // A launcher recognizes by the signal that the coordinator still needs the worker.
      if identity != nil { raise(signal) }
    } else if exit == Worker.pausedExit {
      guard identity == nil else { throw ExitCode(WorkerEnding.yieldedCode) }
      // Only a new process frees all memory, also that of a GPU, for the owner of the machine.
      execv("/proc/self/exe", CommandLine.unsafeArgv)
      throw HeatsweepError("the worker cannot start again: \(String(cString: strerror(errno)))")
    }
  }

  private func waitForEndOfPause() {
    guard let pause = HostPause.current else { return }
    Logger.console.notice("this machine is \(pause); waiting")
    while HostPause.current != nil {
      sleep(1)
    }
  }

  /// Runs a worker. Throws an exit code for its launcher if the worker has failed or should be restarted.
  /// - Returns: why the worker has ended, and the signal that has stopped it, if any.
  private func work(cache: CacheSettings) throws -> (exit: WorkerExit, signal: Int32?) {
    let podKeys = isPod ? try PodFiles.copyKeys() : nil
    // The copies of the keys are deleted when `podKeys` is released.
    defer { withExtendedLifetime(podKeys) {} }
    let worker = try makeWorker(keyFile: podKeys?.workerKeyFile ?? key.map { URL(filePath: $0) }, cache: cache)
    let exit = try worker.run()
    switch exit {
    case .drained:
      // With this exit code, Slurm and Kubernetes restart a worker that they have preempted.
      let isPreemptible = trialStartedFile != nil || isPod
      if isPreemptible, worker.stopSignal == SIGTERM { throw ExitCode(EX_TEMPFAIL) }
      return (exit, worker.stopSignal)
    case .yielded: throw ExitCode(WorkerEnding.yieldedCode)
    case .fault(let reason) where identity != nil && worker.isDiskFull:
      Logger.console.error("\(reason)")
      throw ExitCode(WorkerEnding.diskFullCode)
    case .fault(let reason) where isPod:
      Logger.console.error("\(reason)")
      throw ExitCode(WorkerEnding.faultCode)
    case .coordinatorLost where isPod && !worker.hasJoined:
      Logger.console.error("\(connect): no answer; check that network policies allow this port and DNS")
      // This exit code counts toward the Job's `backoffLimit`, so that the pod is not replaced forever.
      throw ExitCode(EX_UNAVAILABLE)
    case .coordinatorLost:
      Logger.console.error("\(connect): lost contact with the coordinator")
      // Batch systems restart the worker, since the coordinator may still be waiting in their queue.
      throw ExitCode(EX_TEMPFAIL)
    case .rejected(let reason): throw HeatsweepError("rejected by \(connect): \(reason)")
    case .fault(let reason): throw HeatsweepError(reason)
    }
  }

  private func makeWorker(keyFile: URL?, cache: CacheSettings) throws -> Worker {
    let python = device.python.path ?? TrainingDevice.defaultPython
    let (trainingDevice, fallbackReason) = try TrainingDevice.acquire(device.setting ?? .auto, python: python)
    let warnings = MachineWarningForwarder()
    var options = WorkerOptions(endpoint: connect, build: try CurrentExecutable.buildID())
    options.keyFile = keyFile
    options.gpu = trainingDevice.gpu
    options.hasBFloat16 = trainingDevice.hasBFloat16
    options.directory = directory.map { URL(filePath: $0) }
    options.name = name
    options.identity = identity
    options.threads = threads
    options.isSupervised = supervised
    options.agentLock = agentLock
    options.trialMarker = trialStartedFile.map { URL(filePath: $0) }
    if isPod { options.timing.coordinatorTimeout = KubernetesManifests.coordinatorTimeout }
    options.cache = cache.folder(for: .data, warn: warnings.warn)
    let runner = StudyTrialRunner(
      datasets: cache.makeDatasetStore(warn: warnings.warn),
      features: cache.makeFeatureCache(warn: warnings.warn), device: trainingDevice, build: options.build,
      warnings: warnings)
    let log = Logger(label: "heatsweep") { StreamLogHandler.standardError(label: $0) }
    let worker = try Worker(options: options, runner: runner, log: log)
    // This is logged after the worker has validated its options, so that an error is the only output.
    if let fallbackReason { log.info("training on the CPU: \(fallbackReason)") }
    return worker
  }
}
