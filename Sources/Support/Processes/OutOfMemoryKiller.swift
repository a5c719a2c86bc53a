import Foundation

/// The part of the kernel that kills processes if there is too little memory, by the same signal as `kill -9`.
package enum OutOfMemoryKiller {
  /// The number of processes that were killed for lack of memory since the machine was started, also because of the
  /// memory limit of a container or batch job; 0 if unknown.
  package static var killCount: Int {
    // Foundation's other functions would stop after the first part that the kernel returns.
    let statistics = try? FileHandle(forReadingAtPath: "/proc/vmstat")?.readToEnd()
    // The file has lines such as `oom_kill 3`.
    let text = String(decoding: statistics ?? Data(), as: UTF8.self)
    let lines = text.split(separator: "\n").map { $0.split(separator: " ") }
    guard let words = lines.first(where: { $0.first == "oom_kill" }), let count = words.last else { return 0 }
    return Int(count) ?? 0
  }
}
