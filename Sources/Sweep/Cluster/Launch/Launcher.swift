import Coordination
import Documents
import Files
import Foundation
import Processes
import ZeroMQ

/// Starts and restarts workers for a coordinator. Used only on the coordinator's thread, so no method may block.
package protocol Launcher: AnyObject {
  /// - Parameter endpoint: the coordinator's endpoint with its actual port.
  func start(endpoint: String) throws

  /// Starts workers that are due, and returns the events since the last call. Called several times per second.
  func poll(at now: Duration) throws -> [LauncherEvent]

  /// Starts no more workers, and stops those on other machines. If all trials are finished, files there are no longer
  /// needed. `poll` must be called until `isRunning` is false.
  func stop(isComplete: Bool, at now: Duration)

  /// Kills the launcher's remaining processes on this machine.
  func kill()

  /// Handles an event of the study. The launcher stops restarting a worker only if it keeps exiting before it gets a
  /// trial.
  func handle(_ event: Event)

  var isRunning: Bool { get }

  /// The reason why no more workers can be started; `nil` if workers can be started, or if none were requested.
  var failure: String? { get }

  var hasWorkers: Bool { get }

  /// Whether workers on other machines may wait for the next coordinator if this one gets SIGTERM.
  var keepsWorkersOnTermination: Bool { get }
}

package enum LauncherEvent {
  /// `crash` describes a crash that the worker's trial caused; `nil` if the process was killed or exited by itself.
  case workerExited(PeerIdentity, description: String, crash: String?)

  /// No process with this worker's name is left from the time of earlier coordinators.
  case formerWorkerEnded(name: String)

  case notification(Event)
}

/// Tracks the process of one worker, and decides when to restart it: with exponential backoff, until too many processes
/// in a row have failed.
final class WorkerSlot {
  struct ExitReport {
    let identity: PeerIdentity

    /// A description of the exit. It contains the reason for a crash if it is known, otherwise the last line of the
    /// worker's log.
    let description: String

    /// A description of the crash with the end of the log; `nil` if the process was killed or exited by itself.
    let crash: String?

    /// Whether the worker exited because it was told to or because there is no more work.
    let isClean: Bool
  }

  /// A worker is given up when this many of its processes in a row have ended, and none but the first has got a trial.
  /// So a trial that ends its workers fails long before they do. Slurm's jobs follow the same rule.
  static let maxConsecutiveFailures = 6

  let name: String
  let logPath: String
  private(set) var processID: pid_t?
  private(set) var identity = PeerIdentity("")

  /// The time at which the next process is started; `nil` while a process is running, or if no other process will be
  /// started.
  private(set) var nextStart: Duration? = .zero

  private(set) var startTime: Duration = .zero
  private var consecutiveFailures = 0

  /// The value of `OutOfMemoryKiller.killCount` at the start of the process.
  private var earlierKills = 0

  /// The worker's part of the machine, which it keeps between its processes; `nil` until it has one.
  private var shareLocks: [FileLock]?

  init(name: String, in logs: URL) {
    self.name = name
    logPath = logs.appending(path: "\(name).log").path
  }

  func isStartDue(at now: Duration) -> Bool {
    nextStart.map { now >= $0 } ?? false
  }

  /// Tries to acquire the worker's part of the machine. Returns whether the worker may start.
  func acquire(_ share: MachineShare?) -> Bool {
    guard let share else { return true }
    shareLocks = shareLocks ?? share.acquire()
    return shareLocks != nil || !share.isRequired
  }

  var hasShare: Bool { shareLocks != nil }

  func releaseShare() {
    shareLocks = nil
  }

  /// Returns a new identity for the worker, which other processes cannot guess.
  func makeIdentity() -> PeerIdentity {
    PeerIdentity("\(name)-\(UInt64.random(in: 0...UInt64.max))")
  }

  func recordStart(of processID: pid_t, as identity: PeerIdentity, at now: Duration) {
    self.processID = processID
    self.identity = identity
    nextStart = nil
    startTime = now
    earlierKills = OutOfMemoryKiller.killCount
  }

  /// - Parameter wasStopped: whether the launcher has stopped the process. If so, the next process may start at once.
  func recordExit(
    _ status: ExitStatus?, at now: Duration, mayRestart: Bool = true, wasStopped: Bool = false
  ) -> ExitReport {
    processID = nil
    consecutiveFailures = wasStopped ? 0 : consecutiveFailures + 1
    if mayRestart, consecutiveFailures < Self.maxConsecutiveFailures {
      nextStart = wasStopped ? now : now + .milliseconds(100 << consecutiveFailures)
    }
    let tail = LogTail.lines(of: logPath)
    let isOutOfMemory = status == .signalled(SIGKILL) && OutOfMemoryKiller.killCount > earlierKills
    let fatalError = status?.isCrash == true ? LogTail.fatalError(in: tail) : nil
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

  func resetFailures() {
    consecutiveFailures = 0
  }
}

/// Starts workers on this machine. They exit when the coordinator's process exits.
package final class LocalLauncher: Launcher {
  /// Workers are named `worker-1` and so on, so no host may be named `worker`.
  static let namePrefix = "worker"

  private let command: [String]
  private let logDirectory: URL
  private var endpoint = ""
  private let slots: [WorkerSlot]

  /// A pipe without data. Workers have one end as their standard input, and exit when the system closes the other one,
  /// even after a crash.
  private let lifeline: (readEnd: Int32, writeEnd: Int32)

  private let share: MachineShare?
  private var nextShareCheck: Duration = .zero

  /// The state that was shown last; `nil` if no other study is in the way.
  private var sharingState: String?

  private var hasPolled = false
  private var mayStart = true
  private var lastExit = ""

  /// - Parameter command: the worker's program and arguments; `--connect`, `--name`, `--identity` and `--supervised`
  ///   are appended.
  package init(command: [String], count: Int, logs: URL, share: MachineShare? = nil) throws {
    self.command = command
    self.share = share
    logDirectory = logs
    lifeline = try makePipe()
    if count > 0 { try logs.makeDirectory() }
    slots = (0..<count).map { WorkerSlot(name: "\(Self.namePrefix)-\($0 + 1)", in: logs) }
  }

  deinit {
    close(lifeline.readEnd)
    close(lifeline.writeEnd)
  }

  package func start(endpoint: String) throws {
    self.endpoint = try Endpoint(endpoint).advertised(host: "127.0.0.1").description
  }

  package func poll(at now: Duration) throws -> [LauncherEvent] {
    // The local workers of earlier coordinators have exited with them.
    var events: [LauncherEvent] = hasPolled ? [] : slots.map { .formerWorkerEnded(name: $0.name) }
    hasPolled = true
    events += updateShares(at: now)
    for slot in slots {
      if let process = slot.processID, let status = ChildProcess.exitStatus(of: process) {
        let report = slot.recordExit(status, at: now)
        lastExit = report.description
        events.append(.workerExited(report.identity, description: report.description, crash: report.crash))
      }
      guard mayStart, slot.isStartDue(at: now), slot.hasShare || share?.isRequired != true else { continue }
      let identity = slot.makeIdentity()
      let arguments = ["--connect", endpoint, "--name", slot.name, "--identity", identity.description, "--supervised"]
      let process = try ChildProcess.spawn(
        command: command + arguments, standardInput: lifeline.readEnd, log: slot.logPath)
      slot.recordStart(of: process, as: identity, at: now)
    }
    return events
  }

  /// Acquires the parts of the machine that have become free, and tells the user about other studies.
  private func updateShares(at now: Duration) -> [LauncherEvent] {
    guard let share, mayStart, now >= nextShareCheck else { return [] }
    nextShareCheck = now + .seconds(1)
    let waitingCount = slots.count { !$0.acquire(share) }
    var state: String?
    if !slots.allSatisfy(\.hasShare), let use = share.otherUse {
      if waitingCount > 0 {
        state = "\(use); waiting to start \(waitingCount.counted("worker")) (a run with --workers N does not wait)"
      } else {
        state = "\(use); both studies run more slowly"
      }
    }
    guard state != sharingState else { return [] }
    sharingState = state
    let name = "this machine"
    guard let state else { return [.notification(.hostRemoved(name: name))] }
    return [.notification(.hostChanged(Event.Host(name: name, state: state, isRunning: false, secondsUntilRetry: nil)))]
  }

  package func stop(isComplete: Bool, at now: Duration) {
    mayStart = false
    for slot in slots {
      slot.releaseShare()
    }
  }

  package func kill() {
    for process in slots.compactMap(\.processID) {
      Glibc.kill(process, SIGKILL)
      waitpid(process, nil, 0)
    }
  }

  package func handle(_ event: Event) {
    guard case .assigned(_, let worker, _) = event else { return }
    slots.first { $0.name == worker.name }?.resetFailures()
  }

  package var isRunning: Bool { slots.contains { $0.processID != nil } }

  package var hasWorkers: Bool { !slots.isEmpty }

  package var keepsWorkersOnTermination: Bool { true }

  package var failure: String? {
    guard mayStart, hasWorkers, slots.allSatisfy({ $0.processID == nil && $0.nextStart == nil }) else { return nil }
    return "local workers keep exiting before they get a trial: \(lastExit); see their logs in \(logDirectory.path)"
  }

  package func owns(_ identity: PeerIdentity) -> Bool {
    slots.contains { $0.identity == identity }
  }
}
