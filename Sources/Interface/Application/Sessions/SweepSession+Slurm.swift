import Coordination
import Dashboard
import Files
import Foundation
import Launchers
import Logging
import Processes
import Terminal

extension SweepSession {
  /// Submits the study, and returns. See `SlurmCoordinatorCommand`.
  func submitToSlurm(workerCount: Int) throws {
    // What the coordinator would refuse, perhaps after hours in the queue, is refused now.
    guard SlurmCommand.isInstalled else {
      throw HeatsweepError("--slurm: sbatch is not on the PATH; run this command on a login node of the cluster")
    }
    _ = try settings.value(.web).map { try WebAddress($0) }
    let device = try settings.device(for: studyRun.study.device)
    guard try !studyRun.isComplete() else {
      let path = studyRun.directory.relativePath.shellWord
      Logger.console.info(
        "the study is complete, so nothing was submitted; for its results, run: heatsweep status \(path)")
      return
    }
    try submit(SlurmJobs.init) { jobs in
      let workers = workerJob(in: jobs.directory, keyFile: jobs.workerKeyFile, device: device)
      return (coordinatorJob(in: jobs.directory), workers, workerCount)
    }
    Logger.console.info("\(controlHints)")
  }

  private var prologue: SlurmJob.Prologue {
    SlurmJob.Prologue(
      commands: settings.values(.prologue), directory: settings[.prologue]?.directory ?? "/")
  }

  /// The options are part of the script, which Slurm keeps, so that they cannot change while the job is queued.
  private func coordinatorJob(in directory: URL) -> SlurmJob {
    var command = [CurrentExecutable.path, "slurm-coordinator", directory.path]
    if let hook = settings[.onFinish] { command += ["--hook-directory", hook.directory] }
    if mixesTrainingVersions { command.append("--mix-training-versions") }
    return SlurmJob(
      .coordinator, options: settings.values(.coordinatorOption), prologue: prologue,
      command: command + settings.words)
  }

  private func workerJob(in directory: URL, keyFile: URL, device: DeviceSetting) -> SlurmJob {
    var command = [CurrentExecutable.path, "worker", "--connect", directory.path, "--key", keyFile.path]
    command += ["--device", device.rawValue]
    command += settings.filter { [.threads, .python, .cache, .cacheLimit].contains($0.name) }.words
    let cores = settings.number(.threads).map { ["--cpus-per-task=\($0)"] } ?? []
    return SlurmJob(
      .workers, options: cores + settings.values(.sbatch), prologue: prologue, command: command)
  }
}
