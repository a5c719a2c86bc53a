import Foundation

/// The memory that a process may use: less than the machine has in a batch job, or in a container with a limit.
package struct AvailableMemory: Sendable {
  /// The memory of the machine, or the lowest limit of the process's control groups, in bytes.
  package private(set) var total: Int

  /// The bytes of `total` that can still be used without swapping; `nil` if `/proc/meminfo` cannot be read.
  package private(set) var free: Int?

  /// - Parameter root: the directory that contains `proc` and `sys`.
  package init(root: URL = URL(filePath: "/")) {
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
  }

  private static func lines(of file: URL) -> [Substring] {
    (try? String(contentsOf: file, encoding: .utf8))?.split(separator: "\n") ?? []
  }

  private static func number(_ name: String, in file: URL) -> Int? {
    lines(of: file).first { $0.hasPrefix("\(name) ") }?.split(separator: " ").dropFirst().first.flatMap { Int($0) }
  }
}
