import Foundation

/// The cores that a process may use: fewer than the machine has under `taskset`, in a batch job, or in a container with
/// a CPU limit.
package enum AvailableCores {
  /// Sets the variable `cores`. A shell script, since hosts run it before they have the program: see `RemoteScript`.
  ///
  /// The CPU limit of a control group also applies to the groups in it. It is in `cpu.max` or, in version 1, in two
  /// files: the allowed time per period, and the period. Without a limit, the time is `max` or -1.
  package static let script = """
    cores="$(unset OMP_NUM_THREADS OMP_THREAD_LIMIT; nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)";
    limit() {
    test "$1" -gt 0 && test "$2" -gt 0 || return;
    count="$((($1 + $2 / 2) / $2))";
    test "$count" -ge "$cores" || cores="$((count > 0 ? count : 1))";
    };
    root=/sys/fs/cgroup;
    for group in $(grep -E "^0:|[:,]cpu[:,]" /proc/self/cgroup | cut -d : -f 3); do
    while
    limit $(cat "$root$group/cpu.max" "$root/cpu$group/cpu.cfs_quota_us" "$root/cpu$group/cpu.cfs_period_us");
    test -n "$group";
    do group="${group%/*}"; done;
    done 2>/dev/null;
    """

  /// The number of cores that this process can use.
  package static let count: Int = {
    let process = try? PipedProcess(["/bin/sh", "-c", "\(script) echo \"$cores\""])
    process?.wait()
    let count = process.flatMap { Int($0.outputText.trimmingCharacters(in: .newlines)) }
    return count ?? ProcessInfo.processInfo.activeProcessorCount
  }()
}
