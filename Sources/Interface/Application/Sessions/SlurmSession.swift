import Cluster
import Files
import Foundation
import Launchers
import Logging
import Processes
import StudyRuns
import Terminal

/// A run of a study on Slurm: its submission on the login node, and the job of its coordinator.
package struct SlurmSession {
  let session: StudySession

  private var settings: LaunchSettings { session.settings }

  /// Runs a stored study as the coordinator's job.
  package static func runJob(in directory: URL, launch: LaunchConfiguration, allowsMixedTrainingVersions: Bool) throws {
    let outcome: StudyOutcome
    do {
      let studyRun = try StudyRun(resuming: directory, datasets: launch.options.cache.makeDatasetStore())
      let session = try StudySession(
        studyRun: studyRun, launch: launch, allowsMixedTrainingVersions: allowsMixedTrainingVersions)
      // The program may have been upgraded while the job was queued, to a version that trains differently.
      try session.checkTrainingVersion()
      outcome = try CoordinatorSession(session: session).run()
    } catch let error where !(error is ExitRequest) {
      // Jobs start unattended, so `--on-finish` also gets these errors, unless another coordinator runs the study.
      guard !StudyStore.isLocked(directory), let status = try? StudyDirectory.status(of: directory) else { throw error }
      outcome = StudyOutcome(directory: directory, status: status, result: .failure(error))
    }
    outcome.logAndRunHook(of: launch.settings)
    try outcome.requireComplete()
  }

  static func requireSbatch() throws {
    guard SlurmCommand.isInstalled else {
      throw HeatsweepError(
        "--slurm: sbatch is not on the PATH; run this command on a login node of the cluster, or resume with --local")
    }
  }

  /// Submits the study's jobs, without waiting for them.
  func submit() throws {
    guard try !session.studyRun.isComplete() else {
      let path = session.directory.relativePath.shellWord
      Logger.console.info(
        "the study is complete, so nothing was submitted; for its results, run: heatsweep status \(path)")
      return
    }
    try session.applyStudyEdits()
    try session.directory.makeDirectory()
    let jobs = SlurmJobs(directory: session.directory)
    let workerCount = session.launch.options.workerJobCount
    try session.submit(to: jobs) { (coordinatorJob(of: jobs), workerJob(of: jobs), workerCount) }
    Logger.console.info("\(CommandHints.backgroundCommands(for: session.directory))")
  }

  private var prologue: SlurmJob.Prologue {
    // Without `--prologue`, there are no commands, and any existing directory will do.
    SlurmJob.Prologue(commands: settings.values(.prologue), directory: settings[.prologue]?.directory ?? "/")
  }

  /// Returns the job with the launch options in its batch script, so that they cannot change while it is queued.
  private func coordinatorJob(of jobs: SlurmJobs) -> SlurmJob {
    var command = [CurrentExecutable.path, "slurm-coordinator", jobs.directory.path]
    if let hook = settings[.onFinish] { command += ["--hook-directory", hook.directory] }
    if session.allowsMixedTrainingVersions { command.append("--mix-training-versions") }
    return SlurmJob(
      .coordinator, options: settings.values(.coordinatorOption), prologue: prologue,
      command: command + settings.arguments)
  }

  private func workerJob(of jobs: SlurmJobs) -> SlurmJob {
    var command = [CurrentExecutable.path, "worker", "--connect", jobs.directory.path]
    command += ["--key", jobs.workerKeyFile.path, "--device", session.device.rawValue]
    command += settings.arguments(for: .threads, .python, .cache, .cacheLimit)
    let cores = session.launch.options.threads.map { ["--cpus-per-task=\($0)"] } ?? []
    return SlurmJob(.workers, options: cores + settings.values(.sbatch), prologue: prologue, command: command)
  }
}
