/// The Bash script of all Slurm jobs, below the variables that `SlurmJob.script(for:)` defines. A job opens its log,
/// runs the user's prologue, and then runs the program, as either the coordinator or a worker.
///
/// Of those variables, `is_coordinator` and `has_threads_option` are run as the commands `true` and `false`, `program`
/// and `prologue` are arrays, and `requeue_codes` and `normal_end_codes` are regular expressions for exit codes.
///
/// The prologue runs in the same shell to set up the environment, so all global names have the prefix `heatsweep_`.
let slurmScriptBody = #"""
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

  heatsweep_cancel_workers() { scancel --user="$UID" --name="$heatsweep_workers_job_name"; }

  # Runs the program as a job step, since only steps get a signal before a time limit or a preemption.
  heatsweep_run() {
    # If the job is cancelled or requeued, the script waits until the program has saved its progress.
    trap : TERM
    srun --nodes=1 --ntasks=1 --export=ALL ${SLURM_CPUS_PER_TASK:+"--cpus-per-task=$SLURM_CPUS_PER_TASK"} \
      "${heatsweep_program[@]}" "$@"
  }

  # The coordinator's exit trap. Workers keep their jobs only if the coordinator is requeued.
  heatsweep_finish_coordinator() {
    local code=$? state reason=''
    set +eu  # A prologue that has failed may have left these options set.
    trap '' TERM
    state=$(heatsweep_state)
    if [[ $state == requeued ]]; then return; fi
    if [[ $state == running && $code =~ $heatsweep_requeue_codes ]] && scontrol requeue "$SLURM_JOB_ID"; then return; fi
    if [[ $state == running && ! $code =~ $heatsweep_normal_end_codes ]]; then
      # The program and the prologue begin their error messages with "Error: ".
      reason=$(sed -n 's/^Error: /: /p' "$heatsweep_log" | tail -n 1)
      reason="job $SLURM_JOB_ID of the coordinator ended with exit code $code$reason; see $heatsweep_log"
      echo "$reason" >"$heatsweep_failure_file"
      echo "$(date '+%F %T') $reason" >>"$heatsweep_study_log"
    fi
    heatsweep_cancel_workers
    # The program then runs only --on-finish, unless it has done so already.
    [[ -z $reason ]] || \#(SlurmJobs.failureVariable)=$reason "${heatsweep_program[@]}"
  }

  # The coordinator's job cannot cancel the workers if it is cancelled before its start, or if its node fails.
  heatsweep_exit_if_coordinator_gone() {
    local job
    job=$(squeue --all --noheader --user="$UID" --name="$heatsweep_coordinator_job_name" --format=%i) || return
    [[ -z $job ]] || return
    echo "the coordinator's job has ended; cancelling the workers"
    heatsweep_cancel_workers
    exit 0
  }

  # Runs a worker, and starts it again unless it has ended in order. Returns its last exit code.
  heatsweep_supervise_worker() {
    local trial_started_file=$heatsweep_log_directory/.trial-$SLURM_ARRAY_JOB_ID-$SLURM_ARRAY_TASK_ID
    local threads=() failures=0 code
    $heatsweep_has_threads_option || threads=(--threads "${SLURM_CPUS_PER_TASK:-1}")
    while true; do
      # The worker creates this file when it gets a trial.
      heatsweep_run "${threads[@]}" --batch-job "$trial_started_file"
      code=$?
      if rm "$trial_started_file" 2>/dev/null; then failures=0; fi
      if [[ $code == 0 || $(heatsweep_state) != running ]]; then break; fi
      if [[ $code =~ $heatsweep_requeue_codes ]]; then
        heatsweep_exit_if_coordinator_gone
        scontrol requeue "${SLURM_ARRAY_JOB_ID}_$SLURM_ARRAY_TASK_ID"
        break
      fi
      # The code does not tell which errors last: srun returns 1 after a kill for lack of memory.
      if ((++failures >= heatsweep_max_failures)); then
        echo "Error: the worker has ended $failures times in a row without getting another trial"
        break
      fi
      sleep $((2 ** (failures - 1) - 1))
    done
    return "$code"
  }

  # Step 1: the log.
  if $heatsweep_is_coordinator; then
    heatsweep_log=$heatsweep_log_directory/coordinator-$SLURM_JOB_ID.log
    trap heatsweep_finish_coordinator EXIT
    # The log is private, since it has the address of the dashboard, with its token.
    (umask 077 && : >>"$heatsweep_log") || exit 1
    exec >>"$heatsweep_log" 2>&1 || exit 1
  else
    exec >>"$heatsweep_log_directory/worker-$SLURM_ARRAY_JOB_ID-$SLURM_ARRAY_TASK_ID.log" 2>&1 || exit 1
    heatsweep_exit_if_coordinator_gone
  fi

  # Step 2: the prologue. It is not in a function, in which its `declare` would create local variables.
  if ((${#heatsweep_prologue[@]} > 0)); then
    # Only login shells define the function `module`, and only Bash exports it to child shells.
    if ! type module &>/dev/null; then
      heatsweep_path=$PATH
      source /etc/profile
      PATH=$heatsweep_path:$PATH
    fi
    cd "$heatsweep_prologue_directory" || cd  # The home directory, if this node lacks the directory.
    for heatsweep_command in "${heatsweep_prologue[@]}"; do
      eval "$heatsweep_command" || { echo "Error: --prologue: '$heatsweep_command' has failed"; exit 1; }
    done
    set +eu  # The commands may have set these options, which the rest of the script does not expect.
  fi

  # Step 3: the program.
  if $heatsweep_is_coordinator; then
    heatsweep_run
  else
    heatsweep_supervise_worker
  fi
  """#
