import Foundation

/// The memory that a process may use: less than the machine has in a batch job, or in a container with a limit.
package struct AvailableMemory: Sendable {
  /// The memory of the machine, or the lowest limit of the process's control groups and Slurm job, in bytes.
  package private(set) var total: Int

  /// The bytes of `total` that can still be used without swapping; `nil` if `/proc/meminfo` cannot be read.
  package private(set) var free: Int?

  /// Sets the variable `memory` to `total`, on a host that does not have the program yet; see `AvailableCores.script`.
  package static let script = """
    memory="$(grep "^MemTotal:" /proc/meminfo | tr -dc 0-9)";
    memory="$((${memory:-0} * 1024))";
    for group in $(grep -E "^0:|:memory:" /proc/self/cgroup | cut -d : -f 3); do
    while
    for bytes in $(cat "/sys/fs/cgroup$group/memory.max" "/sys/fs/cgroup/memory$group/memory.limit_in_bytes"); do
    test "$bytes" -lt "$memory" && memory="$bytes";
    done;
    test -n "$group";
    do group="${group%/*}"; done;
    done 2>/dev/null;
    """

  /// - Parameter root: the directory that contains `proc` and `sys`.
  package init(root: URL = URL(filePath: "/"), environment: [String: String] = ProcessInfo.processInfo.environment) {
    let machine = root.appending(path: "proc/meminfo")
    total = Self.number("MemTotal:", in: machine).map { $0 * 1024 } ?? Int(ProcessInfo.processInfo.physicalMemory)
    free = Self.number("MemAvailable:", in: machine).map { $0 * 1024 }
    for line in Self.lines(of: root.appending(path: "proc/self/cgroup")) {
      let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
      guard fields.count == 3, ["", "memory"].contains(fields[1]) else { continue }
      // Version 2 of control groups has a single hierarchy, without a name.
      let (limitFile, usageField) = fields[1].isEmpty ? ("memory.max", "anon") : ("memory.limit_in_bytes", "total_rss")
      let names = fields[2].split(separator: "/")
      // The limit of a group also applies to the groups in it.
      for depth in 0...names.count {
        let group = root.appending(path: "sys/fs/cgroup/\(fields[1])/\(names.prefix(depth).joined(separator: "/"))")
        guard let limit = Self.lines(of: group.appending(path: limitFile)).first.flatMap({ Int($0) }) else { continue }
        // Cached files do not count, since the kernel drops them before it ends a process.
        let used = Self.number(usageField, in: group.appending(path: "memory.stat")) ?? 0
        total = min(total, limit)
        free = free.map { min($0, max(0, limit - used)) }
      }
    }
    // Slurm may enforce its limit without a control group.
    if let limit = Self.slurmLimit(in: environment) {
      total = min(total, limit)
      free = free.map { min($0, limit) }
    }
  }

  /// Returns `nil` outside of a job, and for a job that has all memory of its node.
  private static func slurmLimit(in environment: [String: String]) -> Int? {
    func number(_ name: String) -> Double? {
      environment[name].flatMap(Double.init)
    }

    let ofAllCores = number("SLURM_MEM_PER_CPU").map { $0 * (number("SLURM_CPUS_ON_NODE") ?? 1) }
    guard let mebibytes = number("SLURM_MEM_PER_NODE") ?? ofAllCores, mebibytes > 0 else { return nil }
    return Int(exactly: mebibytes * 0x1p20)
  }

  private static func lines(of file: URL) -> [Substring] {
    (try? String(contentsOf: file, encoding: .utf8))?.split(separator: "\n") ?? []
  }

  private static func number(_ name: String, in file: URL) -> Int? {
    lines(of: file).first { $0.hasPrefix("\(name) ") }?.split(separator: " ").dropFirst().first.flatMap { Int($0) }
  }
}
