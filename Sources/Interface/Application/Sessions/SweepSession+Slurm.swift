import Coordination
import Dashboard
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal

extension SweepSession {
  /// Runs a stored study as the coordinator's job that `submitToSlurm` has submitted.
  package static func runSlurmJob(in directory: URL, launch: Launch, mixesTrainingVersions: Bool) throws {
    let ending: StudyEnding
    do {
      let studyRun = try StudyRun(resuming: directory, datasets: launch.settings.cache.makeDatasetStore())
      let session = SweepSession(studyRun: studyRun, launch: launch, mixesTrainingVersions: mixesTrainingVersions)
      // The program may have been upgraded while the job was queued.
      try session.checkTrainingVersion()
      ending = try CoordinatorSession(session).run()
    } catch let error where !(error is ExitRequest) {
      // Nobody watches a job start, so `--on-finish` also gets these errors, such as files that its node lacks.
      guard let status = try? StudyDirectory.status(of: directory) else { throw error }
      ending = StudyEnding(directory: directory, status: status, result: .failure(error))
    }
    ending.publish(launch.settings)
    try ending.requireComplete()
  }

  /// Submits the study, and returns.
  func submitToSlurm(workerCount: Int) throws {
    // The options are validated now, so that errors do not show only after hours in the queue.
    guard SlurmCommand.isInstalled else {
      throw HeatsweepError("--slurm: sbatch is not on the PATH; run this command on a login node of the cluster")
    }
    _ = try settings.value(.web).map { try WebAddress($0) }
    let device = try settings.device(for: studyRun.study.device)
    guard try !studyRun.isComplete() else {
      let path = directory.relativePath.shellWord
      Logger.console.info(
        "the study is complete, so nothing was submitted; for its results, run: heatsweep status \(path)")
      return
    }
    try submit(SlurmJobs.init) { jobs in
      let workers = workerJob(in: jobs.directory, keyFile: jobs.workerKeyFile, device: device)
      return (coordinatorJob(in: jobs.directory), workers, workerCount)
    }
    Logger.console.info("\(usageHints)")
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
      command: command + settings.arguments)
  }

  private func workerJob(in directory: URL, keyFile: URL, device: DeviceSetting) -> SlurmJob {
    var command = [CurrentExecutable.path, "worker", "--connect", directory.path, "--key", keyFile.path]
    command += ["--device", device.rawValue]
    command += settings.arguments(for: .threads, .python, .cache, .cacheLimit)
    let cores = settings.number(.threads).map { ["--cpus-per-task=\($0)"] } ?? []
    return SlurmJob(
      .workers, options: cores + settings.values(.sbatch), prologue: prologue, command: command)
  }
}
