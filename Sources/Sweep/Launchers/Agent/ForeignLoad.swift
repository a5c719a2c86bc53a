import Files
import Foundation

/// Measures how many cores the processes of other users keep busy.
package struct ForeignLoad {
  package struct Usage: Equatable {
    /// The load below which a core still counts as free, since an idle desktop has some.
    private static let tolerance = 0.25

    package let cores: Double

    /// The user with the largest part.
    package let user: uid_t

    var userName: String { Files.userName(of: user) }

    /// Returns the number of workers that fit beside this load on a machine with `count` cores; `Int.max` without load.
    package func maxWorkers(threads: Int, cores count: Int) -> Int {
      cores <= Self.tolerance ? .max : max(0, Int(Double(count) - cores + Self.tolerance)) / min(threads, count)
    }
  }

  private static let interval = Duration.seconds(2)

  /// The number of intervals whose median counts, so that a short burst stops no worker, and a short gap starts none.
  private static let windowLength = 9

  private var previous: (time: Duration, seconds: [uid_t: Double])?
  private var window: [Usage] = []

  package init() {}

  /// The usage in the last seconds; `nil` until the first interval is over.
  package var usage: Usage? { window.isEmpty ? nil : window.sorted { $0.cores < $1.cores }[window.count / 2] }

  /// Measures the CPU times if that is due. `now` is a monotonic time.
  mutating func sample(at now: Duration) {
    guard previous.map({ now >= $0.time + Self.interval }) ?? true else { return }
    record(Self.cpuSeconds().filter { $0.key != getuid() }, at: now)
  }

  /// - Parameter seconds: by user, the CPU time of the running processes, and of those that they have waited for.
  package mutating func record(_ seconds: [uid_t: Double], at now: Duration) {
    defer { previous = (now, seconds) }
    guard let previous else { return }
    // A user's time falls when a process of another user has waited for one of theirs.
    let increases = seconds.map { (user: $0, seconds: max(0, $1 - previous.seconds[$0, default: 0])) }
    let cores = increases.reduce(0) { $0 + $1.seconds } / ((now - previous.time) / .seconds(1))
    let usage = Usage(cores: cores, user: increases.max { $0.seconds < $1.seconds }?.user ?? 0)
    window = (window + [usage]).suffix(Self.windowLength)
  }

  private static func cpuSeconds() -> [uid_t: Double] {
    let ticksPerSecond = Double(sysconf(Int32(_SC_CLK_TCK)))
    let processes = ((try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []).compactMap { pid_t($0) }
    return processes.reduce(into: [:]) { seconds, process in
      guard let user = URL(filePath: "/proc/\(process)").fileStatus?.st_uid, let status = ProcessStatus(process)
      else { return }
      seconds[user, default: 0] += Double(status.cpuTicks) / ticksPerSecond
    }
  }
}
