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

  /// Returns the batch script: the variables that describe the job, the functions of both roles, and the role's script.
  /// All names in it have a prefix, since the user's prologue runs in the same shell.
  package func script(of jobs: SlurmJobs) -> String {
    let restartCodes = [EX_TEMPFAIL, 128 + SIGTERM]
    let normalEndCodes = [StudyState.complete, .incomplete, .stopped].compactMap(\.exitCode)
    return #"""
      #!/bin/bash
      heatsweep_program=(\#(command.map(\.shellWord).joined(separator: " ")))
      heatsweep_logs=\#(OutputEntry.logs.url(in: jobs.directory).path.shellWord)
      heatsweep_failure=\#(jobs.failurePath.shellWord)
      heatsweep_study_log=\#(StudyLogs(of: jobs.directory).studyPath.shellWord)
      heatsweep_coordinator=\#(jobs.name(of: .coordinator))
      heatsweep_workers=\#(jobs.name(of: .workers))
      # Slurm warns of the time limit by SIGTERM. The program then exits with EX_TEMPFAIL, unless it is still starting.
      heatsweep_restart_codes='^(\#(restartCodes.map { "\($0)" }.joined(separator: "|")))$'
      heatsweep_normal_end_codes='^(\#(normalEndCodes.map { "\($0)" }.joined(separator: "|")))$'
      \#(Self.sharedFunctions)
      \#(role == .coordinator ? coordinatorScript : workerScript)

      """#
  }

  private static let sharedFunctions = #"""
    # Prints "running", "requeued" or "ending". Slurm knows this before its signals reach the script.
    heatsweep_state() {
      local job=$SLURM_JOB_ID state restarts
      [[ -z $SLURM_ARRAY_JOB_ID ]] || job=${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID
      read -r state restarts < <(squeue --all --noheader --states=all --jobs="$job" --Format=State,RestartCnt)
      if ((restarts > ${SLURM_RESTART_COUNT:-0})); then
        echo requeued
      elif [[ ${state:-RUNNING} == RUNNING ]]; then
        echo running
      else
        echo ending
      fi
    }

    heatsweep_cancel_workers() { scancel --user="$UID" --name="$heatsweep_workers"; }

    # Runs the program as a job step, since only steps get a signal before a time limit or a preemption.
    heatsweep_run() {
      # If the job is cancelled or requeued, the script waits until the program has saved its progress.
      trap : TERM
      srun --nodes=1 --ntasks=1 --export=ALL ${SLURM_CPUS_PER_TASK:+"--cpus-per-task=$SLURM_CPUS_PER_TASK"} \
        "${heatsweep_program[@]}" "$@"
    }
    """#

  private var coordinatorScript: String {
    #"""
    heatsweep_log=$heatsweep_logs/coordinator-$SLURM_JOB_ID.log

    # Runs however the script ends. Workers keep their jobs only if the coordinator is requeued.
    heatsweep_finish() {
      local code=$? state reason
      trap '' TERM
      state=$(heatsweep_state)
      if [[ $state == requeued ]]; then return; fi
      if [[ $state == running && $code =~ $heatsweep_restart_codes ]] && scontrol requeue "$SLURM_JOB_ID"; then
        return
      fi
      if [[ $state == running && ! $code =~ $heatsweep_normal_end_codes ]]; then
        # The program and the prologue begin their error messages with "Error: ".
        reason=$(sed -n 's/^Error: /: /p' "$heatsweep_log" | tail -n 1)
        reason="job $SLURM_JOB_ID of the coordinator ended with exit code $code$reason; see $heatsweep_log"
        echo "$reason" >"$heatsweep_failure"
        echo "$(date '+%F %T') $reason" >>"$heatsweep_study_log"
      fi
      heatsweep_cancel_workers
    }
    trap heatsweep_finish EXIT

    # The log is private, since it has the address of the dashboard, with its token.
    (umask 077 && : >>"$heatsweep_log") || exit 1
    exec >>"$heatsweep_log" 2>&1 || exit 1
    \#(prologueScript)
    heatsweep_run
    """#
  }

  private var workerScript: String {
    let threadsOption = command.contains("--threads") ? "" : #"--threads "${SLURM_CPUS_PER_TASK:-1}""#
    return #"""
      exec >>"$heatsweep_logs/worker-$SLURM_ARRAY_JOB_ID-$SLURM_ARRAY_TASK_ID.log" 2>&1 || exit 1

      # The coordinator's job cannot cancel the workers if it is cancelled before its start, or if its node fails.
      heatsweep_require_coordinator() {
        local job
        job=$(squeue --all --noheader --user="$UID" --name="$heatsweep_coordinator" --format=%i) || return
        [[ -z $job ]] || return
        echo "the coordinator's job has ended; cancelling the workers"
        heatsweep_cancel_workers
        exit 0
      }
      heatsweep_require_coordinator
      \#(prologueScript)

      # A worker that has crashed or was killed is started again. It creates this file when it gets a trial.
      heatsweep_trial_started=$heatsweep_logs/.trial-$SLURM_ARRAY_JOB_ID-$SLURM_ARRAY_TASK_ID
      heatsweep_failures=0
      while true; do
        heatsweep_run \#(threadsOption) --batch-job "$heatsweep_trial_started"
        heatsweep_code=$?
        if rm "$heatsweep_trial_started" 2>/dev/null; then heatsweep_failures=0; fi
        if [[ $heatsweep_code == 0 || $(heatsweep_state) != running ]]; then break; fi
        if [[ $heatsweep_code =~ $heatsweep_restart_codes ]]; then
          heatsweep_require_coordinator
          scontrol requeue "${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID"
          break
        fi
        # Only a worker that was ended by a signal is restarted.
        if ((heatsweep_code <= 128)); then break; fi
        if ((++heatsweep_failures >= \#(WorkerSlot.maxConsecutiveFailures))); then
          echo "Error: the worker has ended $heatsweep_failures times in a row without getting another trial"
          break
        fi
      done
      exit "$heatsweep_code"
      """#
  }

  /// Runs the user's commands. It is not a shell function, in which their `declare` would create local variables.
  private var prologueScript: String {
    guard !prologue.commands.isEmpty else { return "" }
    return #"""
      # Only login shells define the function `module`, and only Bash exports it to child shells.
      if ! type module &>/dev/null; then
        heatsweep_path=$PATH
        source /etc/profile
        PATH=$heatsweep_path:$PATH
      fi
      cd \#(prologue.directory.shellWord) || cd  # The home directory, if this node lacks the directory.
      for heatsweep_command in \#(prologue.commands.map(\.shellWord).joined(separator: " ")); do
        eval "$heatsweep_command" || { echo "Error: --prologue: '$heatsweep_command' has failed"; exit 1; }
      done
      set +eu  # The commands may have set these options, which the rest of the script does not expect.
      """#
  }
}
