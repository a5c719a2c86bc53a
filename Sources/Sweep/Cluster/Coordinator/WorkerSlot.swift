import Coordination
import Foundation
import Processes

/// Tracks the process of one worker, and explains its exit.
package final class WorkerSlot {
  package struct ExitReport {
    package let identity: PeerIdentity

    /// A description of the exit. It contains the reason for a crash if it is known, otherwise the last line of the
    /// worker's log.
    package let description: String

    /// A description of the crash with the end of the log; `nil` if the process was killed or exited by itself.
    package let crash: String?

    package let ending: WorkerEnding
  }

  package let name: String
  package let logPath: String
  package private(set) var processID: pid_t?
  package private(set) var identity = PeerIdentity("")

  /// The value of `OutOfMemoryKiller.killCount` at the start of the process.
  private var earlierKills = 0

  /// The size of the log before the current process, whose crash must not be explained by that of an earlier one.
  private var logStart: UInt64

  package init(name: String, in logs: URL) {
    self.name = name
    logPath = logs.appending(path: "\(name).log").path
    logStart = LogTail.size(of: logPath)
  }

  /// Returns a new identity for the worker, which other processes cannot guess.
  package func makeIdentity() -> PeerIdentity {
    PeerIdentity("\(name)-\(UInt64.random(in: 0...UInt64.max))")
  }

  package func recordStart(of processID: pid_t, as identity: PeerIdentity) {
    self.processID = processID
    self.identity = identity
    earlierKills = OutOfMemoryKiller.killCount
  }

  /// - Parameter status: `nil` for a process that is no child of this one.
  package func recordExit(_ status: ExitStatus?) -> ExitReport {
    processID = nil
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
      ending: hasCrashed ? .failed : WorkerEnding(status))
  }
}
