import ArgumentParser
import Cluster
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
      SIGTERM or Ctrl-C, saves a checkpoint and returns the trial to the coordinator.

      Exit codes: 0 study finished, or stopped by a signal; 1 error; 75 no contact with the coordinator for ten minutes.
      """)

  @Option(
    help: ArgumentHelp(
      """
      Address of the coordinator: tcp://HOST:PORT, ipc://PATH, or the study's output directory on a shared file system.
      """, valueName: "endpoint"))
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

  // Launchers pass this option and the next one; see `WorkerOptions`.
  @Option(help: .hidden) var identity: String?

  @Flag(help: .hidden) var supervised = false

  // A batch script of `run --slurm` passes its `WorkerOptions.trialMarker`. After SIGTERM, the exit code then tells it
  // to requeue the job.
  @Option(help: .hidden) var batchJob: String?

  // The worker is a pod of `run --kubernetes`, which is replaced if its exit code says so.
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
    RemoteShell.restoreLibraryPath()
    var options = WorkerOptions(endpoint: connect, build: try CurrentExecutable.buildID())
    let podKeys = isPod ? try PodFiles.copyKeys() : nil
    defer { withExtendedLifetime(podKeys) {} }
    if isPod { options.timing.coordinatorTimeout = KubernetesManifests.coordinatorTimeout }
    options.keyFile = podKeys?.workerKeyFile ?? key.map { URL(filePath: $0) }
    options.directory = directory.map { URL(filePath: $0) }
    options.name = name
    options.identity = identity
    options.threads = threads
    options.isSupervised = supervised
    options.trialMarker = batchJob.map { URL(filePath: $0) }
    Threads.setCount(threads)
    let log = Logger(label: "heatsweep") { StreamLogHandler.standardError(label: $0) }
    let warnings = MachineWarnings()
    var remark: String?
    let device = try TrainingDevice(device.device, python: device.python) { remark = $0 }
    options.gpu = device.gpu
    let runner = StudyTrialRunner(
      datasets: cache.settings.makeDatasetStore(warn: warnings.warn),
      features: cache.settings.makeFeatureCache(warn: warnings.warn),
      device: device, build: options.build, warnings: warnings)
    let worker = try Worker(options: options, runner: runner, log: log)
    // Not before the options have been checked, so that errors remain a single line.
    if let remark { log.info("\(remark)") }
    switch try worker.run() {
    case .drained: if batchJob != nil || isPod, worker.wasTerminated { throw ExitCode(EX_TEMPFAIL) }
    case .rejected(let reason): throw HeatsweepError("rejected by \(connect): \(reason)")
    case .coordinatorLost where isPod && !worker.hasJoined:
      Logger.console.error("\(connect): no answer; check that network policies allow this port and DNS")
      // The Job counts this exit code, and does not replace the pod for ever.
      throw ExitCode(EX_UNAVAILABLE)
    case .coordinatorLost:
      Logger.console.error("\(connect): lost contact with the coordinator")
      // This exit code tells batch systems to retry, since the coordinator may still be waiting in their queue.
      throw ExitCode(EX_TEMPFAIL)
    case .fault(let reason): throw HeatsweepError(reason)
    }
  }
}
