import Coordination
import Documents
import Foundation

/// The coordinator's view of the workers of one host, according to the reports of the `HostAgent` that runs them.
struct RemoteWorkers {
  private enum State {
    case pending, running

    /// The agent does not restart it, because it keeps failing.
    case failed

    /// The agent does not restart it, because a user or the coordinator has told it to exit.
    case exited
  }

  /// Whether a worker has ever connected to the coordinator, or an agent has reported a problem with one.
  var haveConnectedOrFailed = false

  /// The states by worker number.
  private var states: [Int: State] = [:]

  private var availability = HostAvailability.available

  /// The description of the latest exit of a worker.
  private(set) var lastExit = ""

  var running: Set<Int> { Set(states.filter { $0.value == .running }.keys) }
  var isHostAvailable: Bool { availability == .available }
  var hasFailure: Bool { states.values.contains(.failed) }
  var haveAllEnded: Bool { states.values.allSatisfy { $0 == .failed || $0 == .exited } }
  var statusText: String { availability.reason?.sanitized() ?? "running \(running.count.counted("worker"))" }

  /// Prepares for a new agent, whose workers are numbered from 1 to `count`.
  mutating func reset(count: Int) {
    states = Dictionary(uniqueKeysWithValues: (1...count).map { ($0, .pending) })
    availability = .available
  }

  /// Records a report, and returns the resulting actions. Unknown worker numbers are ignored.
  /// - Parameter isStopping: whether the workers are expected to exit.
  mutating func handle(_ report: AgentReport, isStopping: Bool) -> [HostAction] {
    switch report {
    case .availability(let reported):
      availability = reported
      // An available host without workers would display "running 0 workers", so its first worker triggers the update.
      return isHostAvailable && running.isEmpty ? [] : [.statusChanged]
    case .started(let number) where states[number] != nil:
      states[number] = .running
      let isFirstOrAllStarted = running.count == 1 || !states.values.contains(.pending)
      return isFirstOrAllStarted ? [.statusChanged] : []
    case .exited(let number, let identity, let description, let crash, let isClean, let willRestart)
    where states[number] != nil:
      states[number] = if willRestart { .pending } else if isClean { .exited } else { .failed }
      lastExit = description.sanitized()
      // The agent restarts a worker after a normal exit only if it has stopped the worker itself.
      let isExpected = isStopping || (isClean && willRestart)
      if !isExpected { haveConnectedOrFailed = true }
      let crash = crash.map(Self.sanitizedCrash)
      return [.workerExited(identity: identity, description: isExpected ? nil : lastExit, crash: crash)]
    case .log(let number, let bytes) where states[number] != nil: return [.log(worker: number, bytes)]
    case .absent(let name, let identity): return [.workerNotRunning(name: name, identity: identity)]
    case .started, .exited, .log, .unreachable: return []
    }
  }

  /// Limits a crash report, which comes from an untrusted host, to 40 lines of 512 printable characters.
  private static func sanitizedCrash(_ report: String) -> String {
    report.split(separator: "\n").prefix(40).map { String($0).sanitized(maxLength: 512) }.joined(separator: "\n")
  }
}
