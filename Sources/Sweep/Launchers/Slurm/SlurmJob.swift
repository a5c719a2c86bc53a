import Cluster
import Files
import Foundation

/// A job to submit to Slurm, and its batch script.
package struct SlurmJob {
  /// Shell commands that run before the program, such as `module load`, and their working directory.
  package typealias Prologue = (commands: [String], directory: String)

  let role: BatchQueue.Role

  /// The user's options for `sbatch`.
  let options: [String]

  private let prologue: Prologue

  /// The program and its arguments. It has to exit with `EX_TEMPFAIL` to be requeued.
  private let command: [String]

  package init(_ role: BatchQueue.Role, options: [String], prologue: Prologue, command: [String]) {
    self.role = role
    self.options = options
    self.prologue = prologue
    self.command = command
  }

  /// Returns the batch script: the variables that describe this job, followed by `slurmScriptBody`, which reads them.
  func script(for jobs: SlurmJobs) -> String {
    // Slurm warns of the time limit by SIGTERM. The program then exits with EX_TEMPFAIL, unless it is still starting.
    let requeueCodes = [EX_TEMPFAIL, 128 + SIGTERM]
    let normalEndCodes = [StudyState.complete, .incomplete, .stopped].compactMap(\.exitCode)
    return """
      #!/bin/bash
      heatsweep_is_coordinator=\(role == .coordinator)
      heatsweep_program=(\(command.map(\.shellWord).joined(separator: " ")))
      heatsweep_has_threads_option=\(command.contains("--threads"))
      heatsweep_prologue=(\(prologue.commands.map(\.shellWord).joined(separator: " ")))
      heatsweep_prologue_directory=\(prologue.directory.shellWord)
      heatsweep_log_directory=\(OutputEntry.logs.url(in: jobs.directory).path.shellWord)
      heatsweep_study_log=\(StudyLogs(of: jobs.directory).studyPath.shellWord)
      heatsweep_failure_file=\(jobs.failurePath.shellWord)
      heatsweep_coordinator_job_name=\(jobs.name(of: .coordinator))
      heatsweep_workers_job_name=\(jobs.name(of: .workers))
      heatsweep_requeue_codes='^(\(requeueCodes.map { "\($0)" }.joined(separator: "|")))$'
      heatsweep_normal_end_codes='^(\(normalEndCodes.map { "\($0)" }.joined(separator: "|")))$'
      heatsweep_max_failures=\(RestartPolicy.maxConsecutiveFailures)
      \(slurmScriptBody)

      """
  }
}
