import Cluster
import Conclusions
import Files
import Foundation
import Launchers
import Logging
import Processes
import Report
import StudyRuns
import Terminal

/// A run of a study on Slurm: its submission on the login node, and the job of its coordinator.
package struct SlurmSession {
  let session: StudySession

  private var settings: LaunchSettings { session.settings }

  /// Runs a stored study as the coordinator's job.
  package static func runJob(in directory: URL, launch: LaunchConfiguration, allowsMixedTrainingVersions: Bool) throws {
    let jobs = SlurmJobs(directory: directory)
    if let reason = ProcessInfo.processInfo.environment[SlurmJobs.failureVariable] {
      // Jobs that the command of `--on-finish` submits must not inherit the variable.
      unsetenv(SlurmJobs.failureVariable)
      return try reportFailure(of: jobs, reason: reason, settings: launch.settings)
    }
    waitForLock(of: directory)
    guard !jobs.hasEnded else { return Logger.console.info("the previous coordinator has ended the study") }
    let outcome: StudyOutcome
    do {
      let studyRun = try StudyRun(resuming: directory, datasets: launch.options.cache.makeDatasetStore())
      let session = try StudySession(
        studyRun: studyRun, launch: launch, allowsMixedTrainingVersions: allowsMixedTrainingVersions)
      // The program may have been upgraded while the job was queued, to a version that trains differently.
      try session.checkTrainingVersion()
      outcome = try run(CoordinatorSession(session: session), of: jobs)
    } catch let error where !(error is ExitRequest) {
      // Jobs start unattended, so `--on-finish` also gets these errors, unless another coordinator runs the study.
      guard !StudyStore.isLocked(directory), let status = try? StudyDirectory.status(of: directory) else { throw error }
      jobs.markEnded()
      outcome = StudyOutcome(directory: directory, status: status, result: .failure(error))
    }
    outcome.logAndRunHook(of: launch.settings)
    try outcome.requireComplete()
  }

  /// Runs the coordinator. Unless its job is to be requeued, the end is recorded before the directory is unlocked.
  private static func run(_ coordinator: CoordinatorSession, of jobs: SlurmJobs) throws -> StudyOutcome {
    defer { withExtendedLifetime(coordinator) {} }
    do {
      let outcome = try coordinator.run()
      jobs.markEnded()
      return outcome
    } catch let exit as ExitRequest where exit.code != EX_TEMPFAIL {
      jobs.markEnded()
      throw exit
    }
  }

  /// Waits for the previous coordinator, which may still be running if Slurm has only lost contact with its node.
  private static func waitForLock(of directory: URL) {
    guard StudyStore.isLocked(directory) else { return }
    let message = "another process still holds the lock of the study; the coordinator's job waits until it has ended"
    Logger.console.info("\(message)")
    StudyLogs(of: directory).appendToStudy(message)
    while StudyStore.isLocked(directory) {
      sleep(1)
    }
  }

  /// Runs `--on-finish` for a job whose coordinator could not: it was killed, has crashed, or was never started.
  private static func reportFailure(of jobs: SlurmJobs, reason: String, settings: LaunchSettings) throws {
    guard !jobs.hasEnded, !StudyStore.isLocked(jobs.directory) else { return }
    jobs.markEnded()
    let status = try StudyDirectory.status(of: jobs.directory)
    var outcome = StudyOutcome(directory: jobs.directory, status: status, result: .failure(HeatsweepError(reason)))
    outcome.hasDied = status.state == .died
    outcome.runHook(of: settings)
  }

  static func requireSbatch() throws {
    guard SlurmCommand.isInstalled else {
      throw HeatsweepError(
        "--slurm: sbatch is not on the PATH; run this command on a login node of the cluster, or resume with --local")
    }
  }

  /// Submits the study's jobs, without waiting for them.
  func submit() throws {
    guard try !session.studyRun.hasEnded() else {
      let path = session.directory.relativePath.shellWord
      let conclusions = try StudyDirectory(session.directory).report().conclusions
      if lacksConcepts || conclusions.contains(where: { !$0.missingTests.isEmpty }) {
        Logger.console.notice("to add the missing tests to its report, run: heatsweep run \(path) --local")
      }
      Logger.console.info(
        "no trial is left to train, so nothing was submitted; for its results, run: heatsweep status \(path)")
      return
    }
    try session.applyStudyEdits()
    // Nodes often cannot reach the Hub. If this machine cannot either, the coordinator says so.
    if lacksConcepts { try? WeightsDownload.fetchConceptNetwork() }
    try session.directory.makeDirectory()
    let jobs = SlurmJobs(directory: session.directory)
    let workerCount = session.launch.options.workerJobCount
    try session.submit(to: jobs) { (coordinatorJob(of: jobs), workerJob(of: jobs), workerCount) }
    Logger.console.info("\(CommandHints.backgroundCommands(for: session.directory))")
  }

  private var lacksConcepts: Bool {
    let study = session.studyRun.study
    return study.storedCues(in: session.directory).values.contains { $0.concepts == nil }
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
