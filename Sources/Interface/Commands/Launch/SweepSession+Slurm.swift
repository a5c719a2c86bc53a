import Cluster
import Coordination
import Dashboard
import Files
import Foundation
import Logging
import Processes
import StudyRuns

extension SweepSession {
  /// Stores the study and its launch, and submits the jobs that run it. See `SlurmCoordinatorCommand`.
  func submit(workerCount: Int) throws {
    // What the coordinator would refuse, perhaps after hours in the queue, is refused now.
    guard SlurmCommand.isInstalled else {
      throw HeatsweepError("--slurm: sbatch is not on the PATH; run this command on a login node of the cluster")
    }
    _ = try options.web.map { try WebAddress($0) }
    let device = try options.device.setting(for: studyRun.study.device)
    guard try !studyRun.isComplete() else {
      let path = studyRun.directory.relativePath.shellWord
      Logger.console.info(
        "the study is complete, so nothing was submitted; for its results, run: heatsweep status \(path)")
      return
    }
    let isFirstRun = try prepareDirectory()
    try studyRun.directory.makeDirectory()
    let jobs = SlurmJobs(directory: studyRun.directory)
    let ids = try withExtendedLifetime(StudyStore.lock(studyRun.directory)) {
      let keyFile = try jobs.prepareSubmission()
      try storeStudy(isFirstRun: isFirstRun)
      try launch.store(in: studyRun.directory)
      return try jobs.submit(
        coordinator: coordinatorJob(in: jobs.directory),
        workers: workerJob(in: jobs.directory, keyFile: keyFile, device: device), count: workerCount)
    }
    try jobs.release(coordinator: ids.coordinator)
    StudyRegistry().add(studyRun.directory)
    let line = "submitted to Slurm; coordinator: job \(ids.coordinator); workers: job \(ids.workers)"
    StudyLogs(of: studyRun.directory).appendToStudy(line)
    Logger.console.info("\(line)\n\(controlHints)")
  }

  private func storeStudy(isFirstRun: Bool) throws {
    var coordinatorOptions = CoordinatorOptions(localWorkers: 0, workerCommand: [], build: "")
    try studyRun.configure(&coordinatorOptions)
    try Coordinator.store(studyRun.sweep, in: studyRun.directory, options: coordinatorOptions)
    let datasets = try studyRun.recordDatasets()
    warnOfDiskSpace()
    if isFirstRun { logDeviceAndWarnings(try options.localWorkers(0, on: .cpu), datasets) }
  }

  private var prologue: SlurmJob.Prologue {
    SlurmJob.Prologue(
      commands: launch.options.slurm.prologue, directory: launch.settings[.prologue]?.directory ?? "/")
  }

  /// The options are part of the script, which Slurm keeps, so that they cannot change while the job is queued.
  private func coordinatorJob(in directory: URL) -> SlurmJob {
    var command = [CurrentExecutable.path, SlurmCoordinatorCommand._commandName, directory.path]
    if let hook = launch.settings[.onFinish] { command += ["--hook-directory", hook.directory] }
    return SlurmJob(
      .coordinator, options: launch.options.slurm.coordinatorOptions, prologue: prologue,
      command: command + launch.settings.words)
  }

  private func workerJob(in directory: URL, keyFile: URL, device: DeviceSetting) -> SlurmJob {
    var command = [CurrentExecutable.path, "worker", "--connect", directory.path, "--key", keyFile.path]
    command += ["--device", device.rawValue]
    command += launch.settings.filter { [.threads, .python, .cache, .cacheLimit].contains($0.name) }.words
    let cores = options.givenThreads.map { ["--cpus-per-task=\($0)"] } ?? []
    return SlurmJob(
      .workers, options: cores + launch.options.slurm.workerOptions, prologue: prologue, command: command)
  }
}
