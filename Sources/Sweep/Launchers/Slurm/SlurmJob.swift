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

  /// The program and its arguments. It has to exit with `EX_TEMPFAIL` to be requeued. The script appends `--batch-job`
  /// for workers and, unless it is present, `--threads` with the number of cores of their job.
  private let command: [String]

  package init(_ role: BatchQueue.Role, options: [String], prologue: Prologue, command: [String]) {
    self.role = role
    self.options = options
    self.prologue = prologue
    self.command = command
  }

  package func script(of jobs: SlurmJobs) -> String {
    let step = Self.step(commandLine)
    let (start, body) = role == .coordinator ? (Self.coordinatorStart, step) : (Self.workerStart, Self.workerLoop(step))
    return [header(jobs), start, prologueScript, body].joined(separator: "\n") + "\n"
  }

  private var commandLine: String {
    let line = command.map(\.shellWord).joined(separator: " ")
    guard role == .workers else { return line }
    let threads = command.contains("--threads") ? "" : #" --threads "${SLURM_CPUS_PER_TASK:-1}""#
    return line + threads + #" --batch-job "$heatsweep_trial_started""#
  }

  /// Shell variables and functions are prefixed, since the prologue runs in the same shell.
  private func header(_ jobs: SlurmJobs) -> String {
    #"""
    #!/bin/bash
    heatsweep_logs=\#(OutputEntry.logs.url(in: jobs.directory).path.shellWord)
    heatsweep_failure=\#(jobs.failurePath.shellWord)
    heatsweep_study_log=\#(StudyLogs(of: jobs.directory).studyPath.shellWord)
    heatsweep_coordinator=\#(jobs.name(of: .coordinator))
    heatsweep_workers=\#(jobs.name(of: .workers))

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

    # Whether an exit code asks for a restart: EX_TEMPFAIL, as before the time limit, or SIGTERM during startup.
    heatsweep_wants_restart() { (($1 == 75 || $1 == 143)); }

    heatsweep_cancel_workers() { scancel --user="$UID" --name="$heatsweep_workers"; }
    """#
  }

  private static let coordinatorStart = #"""
    # Runs however the script ends. Workers keep their jobs only if the coordinator is requeued.
    heatsweep_finish() {
      local code=$? state reason
      trap '' TERM
      state=$(heatsweep_state)
      [[ $state != requeued ]] || return
      if [[ $state == running ]]; then
        heatsweep_wants_restart "$code" && scontrol requeue "$SLURM_JOB_ID" && return
        # 3 and 130 are not failures of the job: some trials have failed, or the user has stopped the study.
        if ((code != 0 && code != 3 && code != 130)); then
          reason=$(sed -n 's/^Error: /: /p' "$heatsweep_log" | tail -n 1)
          reason="job $SLURM_JOB_ID of the coordinator ended with exit code $code$reason; see $heatsweep_log"
          echo "$reason" >"$heatsweep_failure"
          echo "$(date '+%F %T') $reason" >>"$heatsweep_study_log"
        fi
      fi
      heatsweep_cancel_workers
    }
    trap heatsweep_finish EXIT

    # The log is private, since it has the address of the dashboard, with its token.
    heatsweep_log=$heatsweep_logs/coordinator-$SLURM_JOB_ID.log
    (umask 077 && : >>"$heatsweep_log") && exec >>"$heatsweep_log" 2>&1 || exit 1
    """#

  private static let workerStart = #"""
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
    """#

  private var prologueScript: String {
    guard !prologue.commands.isEmpty else { return "" }
    return #"""
      # Only login shells define `module`, and only Bash passes it on.
      if ! type module &>/dev/null; then
        heatsweep_path=$PATH
        source /etc/profile
        PATH=$heatsweep_path:$PATH
      fi
      cd \#(prologue.directory.shellWord) || cd
      for heatsweep_command in \#(prologue.commands.map(\.shellWord).joined(separator: " ")); do
        eval "$heatsweep_command" || { echo "Error: --prologue: '$heatsweep_command' has failed"; exit 1; }
      done
      set +eu
      """#
  }

  /// The program runs as a Slurm job step (`srun`), since only steps get a signal before a time limit or a preemption.
  private static func step(_ commandLine: String) -> String {
    #"""
    # If the job is cancelled or requeued, the script waits until the program has saved its progress.
    trap : TERM
    srun --nodes=1 --ntasks=1 --export=ALL ${SLURM_CPUS_PER_TASK:+"--cpus-per-task=$SLURM_CPUS_PER_TASK"} \
      \#(commandLine)
    """#
  }

  private static func workerLoop(_ step: String) -> String {
    #"""
    # A worker that has crashed or was killed is started again. It creates this file when it gets a trial.
    heatsweep_trial_started=$heatsweep_logs/.trial-$SLURM_ARRAY_JOB_ID-$SLURM_ARRAY_TASK_ID
    heatsweep_failures=0
    while true; do
    \#(step)
      heatsweep_code=$?
      rm "$heatsweep_trial_started" 2>/dev/null && heatsweep_failures=0
      ((heatsweep_code != 0)) && [[ $(heatsweep_state) == running ]] || break
      if heatsweep_wants_restart "$heatsweep_code"; then
        heatsweep_require_coordinator
        scontrol requeue "${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID"
        break
      fi
      # Only a worker that was ended by a signal is restarted.
      ((heatsweep_code > 128)) || break
      if ((++heatsweep_failures >= \#(WorkerSlot.maxConsecutiveFailures))); then
        echo "Error: the worker has ended $heatsweep_failures times in a row without getting another trial"
        break
      fi
    done
    exit "$heatsweep_code"
    """#
  }
}
