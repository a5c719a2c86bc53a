import Foundation

/// The state of a process according to `/proc/PID/stat`; see proc(5). Times are in clock ticks.
struct ProcessStatus {
  let isZombie: Bool

  /// The CPU time of the process, and of the children that it has waited for.
  let cpuTicks: Int

  let startTicks: String

  /// Returns `nil` if there is no such process.
  init?(_ process: pid_t) {
    let bytes = (try? FileHandle(forReadingAtPath: "/proc/\(process)/stat")?.readToEnd()) ?? Data()
    // The fields are counted from the third, since the second one, `(NAME)`, may itself contain spaces and parentheses.
    let fields = String(decoding: bytes, as: UTF8.self).split(separator: ")").last?.split(separator: " ") ?? []
    guard fields.count > 19 else { return nil }
    isZombie = fields[0] == "Z"
    cpuTicks = fields[11...14].compactMap { Int($0) }.reduce(0, +)
    startTicks = String(fields[19])
  }
}
