import Coordination
import Documents
import Files
import Foundation
import Processes
import ZeroMQ

/// Starts workers on this machine. They exit when the coordinator's process exits.
package final class LocalLauncher: Launcher {
  /// Workers are named `worker-1` and so on, so no host may be named `worker`.
  package static let namePrefix = "worker"

  private let command: [String]
  private let logDirectory: URL
  private var endpoint = ""
  private let slots: [WorkerSlot]

  /// A pipe without data. Workers have one end as their standard input, and exit when the system closes the other one,
  /// even after a crash.
  private let lifeline: (readEnd: Int32, writeEnd: Int32)

  private let share: ResourceReservation?
  private var nextShareCheck: Duration = .zero

  /// The state that was shown last; `nil` unless another study competes.
  private var sharingState: String?

  private var hasPolled = false
  private var mayStart = true
  private var lastExit = ""

  /// - Parameter command: the worker's program and arguments; `--connect`, `--name`, `--identity` and `--supervised`
  ///   are appended.
  package init(command: [String], count: Int, logs: URL, share: ResourceReservation? = nil) throws {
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
    var events: [LauncherEvent] = hasPolled ? [] : slots.map { .previousRunWorkerExited(name: $0.name) }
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
      slot.recordStart(of: process, as: identity)
    }
    return events
  }

  /// Acquires the parts of the machine that have become free, and tells the user about other studies.
  private func updateShares(at now: Duration) -> [LauncherEvent] {
    guard let share, mayStart, now >= nextShareCheck else { return [] }
    nextShareCheck = now + .seconds(1)
    let waitingCount = slots.count { !$0.acquire(share) }
    var state: String?
    if !slots.allSatisfy(\.hasShare), let use = share.occupancyDescription {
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
      slot.releaseReservation()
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

  package var failure: String? {
    guard mayStart, hasWorkers, slots.allSatisfy({ $0.processID == nil && $0.nextStart == nil }) else { return nil }
    return "local workers keep exiting before they get a trial: \(lastExit); see their logs in \(logDirectory.path)"
  }

  package func owns(_ identity: PeerIdentity) -> Bool {
    slots.contains { $0.identity == identity }
  }
}
