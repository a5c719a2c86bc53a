import Coordination
import Foundation
import Processes

/// Tracks the process of one worker, and decides when to restart it: with exponential backoff, until too many processes
/// in a row have failed.
package final class WorkerSlot {
  package struct ExitReport {
    package let identity: PeerIdentity

    /// A description of the exit. It contains the reason for a crash if it is known, otherwise the last line of the
    /// worker's log.
    package let description: String

    /// A description of the crash with the end of the log; `nil` if the process was killed or exited by itself.
    package let crash: String?

    /// Whether the worker exited because it was told to or because there is no more work.
    package let isClean: Bool
  }

  /// A worker has failed when this many of its processes in a row have ended, and none but the first has got a trial.
  /// So a trial that ends its workers fails long before they do. Slurm's jobs follow the same rule.
  package static let maxConsecutiveFailures = 6

  package let name: String
  package let logPath: String
  package private(set) var processID: pid_t?
  package private(set) var identity = PeerIdentity("")

  /// The time at which the next process is started; `nil` while a process is running, or if no other process will be
  /// started.
  package private(set) var nextStart: Duration? = .zero

  private var consecutiveFailures = 0

  /// The value of `OutOfMemoryKiller.killCount` at the start of the process.
  private var earlierKills = 0

  /// The size of the log before the current process, whose crash must not be explained by that of an earlier one.
  private var logStart: UInt64

  /// The worker's part of the machine, which it keeps between its processes; `nil` until it has one.
  private var shareLocks: [FileLock]?

  package init(name: String, in logs: URL) {
    self.name = name
    logPath = logs.appending(path: "\(name).log").path
    logStart = LogTail.size(of: logPath)
  }

  package func isStartDue(at now: Duration) -> Bool {
    nextStart.map { now >= $0 } ?? false
  }

  /// Tries to acquire the worker's part of the machine. Returns whether the worker may start.
  package func acquire(_ share: ResourceReservation?) -> Bool {
    guard let share else { return true }
    shareLocks = shareLocks ?? share.acquire()
    return shareLocks != nil || !share.isRequired
  }

  var hasShare: Bool { shareLocks != nil }

  package func releaseReservation() {
    shareLocks = nil
  }

  /// Returns a new identity for the worker, which other processes cannot guess.
  package func makeIdentity() -> PeerIdentity {
    PeerIdentity("\(name)-\(UInt64.random(in: 0...UInt64.max))")
  }

  package func recordStart(of processID: pid_t, as identity: PeerIdentity) {
    self.processID = processID
    self.identity = identity
    nextStart = nil
    earlierKills = OutOfMemoryKiller.killCount
  }

  /// - Parameter wasStopped: whether the launcher has stopped the process. If so, the next process may start at once.
  package func recordExit(
    _ status: ExitStatus?, at now: Duration, mayRestart: Bool = true, wasStopped: Bool = false
  ) -> ExitReport {
    processID = nil
    consecutiveFailures = wasStopped ? 0 : consecutiveFailures + 1
    if mayRestart, consecutiveFailures < Self.maxConsecutiveFailures {
      nextStart = wasStopped ? now : now + .milliseconds(100 << consecutiveFailures)
    }
    let tail = LogTail.lines(of: logPath)
    let isOutOfMemory = status == .signalled(SIGKILL) && OutOfMemoryKiller.killCount > earlierKills
    let fatalError = status?.isCrash == true ? LogTail.fatalError(in: LogTail.lines(of: logPath, from: logStart)) : nil
    logStart = LogTail.size(of: logPath)
    var description = "\(name) ended with \(status?.description ?? "unknown status")"
    if isOutOfMemory { description += " for lack of memory" }
    if let fatalError { description += ": \(fatalError)" }
    let end = tail.last.map { "; its log ends: \($0)" } ?? "; its log is empty"
    let hasCrashed = status?.isCrash == true || isOutOfMemory
    return ExitReport(
      identity: identity, description: description + (fatalError == nil ? end : ""),
      crash: hasCrashed ? ([description] + tail).joined(separator: "\n") : nil,
      isClean: wasStopped || status == .exited(0))
  }

  package func resetFailures() {
    consecutiveFailures = 0
  }
}
