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

  package struct Plan: Sendable {
    /// The worker's program and arguments, except those with which it finds and identifies itself to the coordinator.
    package let command: [String]

    package let count: Int

    /// The part of this machine that each worker occupies; `nil` to disregard other studies.
    package let reservation: ResourceReservation?

    package init(command: [String], count: Int, reservation: ResourceReservation?) {
      self.command = command
      self.count = count
      self.reservation = reservation
    }
  }

  private var command: [String] = []
  private var fallback: Plan?
  private let keyFile: URL?
  private let maxCount: Int
  private let logDirectory: URL
  private var endpoint = ""
  private var slots: [WorkerSlot] = []

  /// The policies of the `slots`.
  private var restarts: [RestartPolicy] = []

  /// A pipe without data. Workers have one end as their standard input, and exit when the system closes the other one,
  /// even after a crash.
  private let lifeline: (readEnd: Int32, writeEnd: Int32)

  /// `nil` if other studies are disregarded.
  private var shares: MachineSharesFile?

  private var hasPendingTrials = true

  /// The state that was shown last; `nil` unless another study competes, or the machine is paused.
  private var shownState: String?

  private var pauses = HostPause.Monitor()

  private var hasPolled = false
  private var mayStart = true
  private var lastExit = ""

  /// - Parameter fallback: the workers on the CPU that take over if those of `plan` keep failing.
  package init(_ plan: Plan, fallback: Plan?, keyFile: URL?, maxCount: Int, logs: URL) throws {
    self.fallback = fallback
    self.keyFile = keyFile
    self.maxCount = maxCount
    logDirectory = logs
    lifeline = try makePipe()
    adopt(plan)
    if hasWorkers { try logs.makeDirectory(depth: 1) }
  }

  /// No worker may be running.
  private func adopt(_ plan: Plan) {
    let count = min(plan.count, maxCount)
    let directory = logDirectory.deletingLastPathComponent().absoluteURL.path
    command = plan.command + (keyFile.map { ["--key", $0.path] } ?? [])
    shares?.release()
    shares =
      count == 0 ? nil : plan.reservation.map { MachineSharesFile(id: directory, reservation: $0.naming(directory)) }
    restarts = Array(repeating: RestartPolicy(), count: count)
    slots = (0..<count).map { WorkerSlot(name: "\(Self.namePrefix)-\($0 + 1)", in: logDirectory) }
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
    for (index, slot) in slots.enumerated() {
      guard let process = slot.processID, let status = ChildProcess.exitStatus(of: process) else { continue }
      let report = slot.recordExit(status)
      // This coordinator dismisses its own workers only when it stops, so any other such exit is a failure.
      restarts[index].record(report.ending == .dismissed ? .failed : report.ending, at: now)
      // A worker that has yielded has signed off, and its exit must not count against its trial.
      guard report.ending != .yielded else { continue }
      lastExit = report.description
      events.append(.workerExited(report.identity, description: report.description, crash: report.crash))
    }
    guard mayStart, hasWorkers else { return events }
    if let plan = fallback, failure != nil {
      events.append(.notification(.notice("training on the CPU, since the workers on GPUs keep failing: \(lastExit)")))
      fallback = nil
      adopt(plan)
    }
    // The workers notice a pause themselves.
    let pause = pauses.poll(at: now)
    if let pause { events += show(pause.description) }
    let running = slots.compactMap(\.processID)
    var ready = slots.indices.filter {
      pause == nil && slots[$0].processID == nil && !restarts[$0].hasFailed && restarts[$0].isStartDue(at: now)
    }
    if shares != nil {
      let demand = MachineShares.Demand(
        runningCount: running.count, readyCount: ready.count, hasPendingTrials: hasPendingTrials)
      guard let grant = shares?.update(demand) else { return events }
      for process in running where grant.mustYield {
        Glibc.kill(process, Worker.yieldSignal)
      }
      if pause == nil { events += sharingEvents(grant.competition, waitingCount: ready.count - grant.startCount) }
      ready = Array(ready.prefix(grant.startCount))
    }
    for index in ready {
      try startProcess(of: slots[index])
      restarts[index].recordStart(at: now)
    }
    return events
  }

  private func startProcess(of slot: WorkerSlot) throws {
    let identity = slot.makeIdentity()
    let arguments = ["--connect", endpoint, "--name", slot.name, "--identity", identity.description, "--supervised"]
    let process = try ChildProcess.spawn(
      command: command + arguments, standardInput: lifeline.readEnd, log: slot.logPath)
    slot.recordStart(of: process, as: identity)
  }

  /// Tells the user about another study that slows this one down.
  private func sharingEvents(_ competition: String?, waitingCount: Int) -> [LauncherEvent] {
    let consequence =
      waitingCount > 0 ? "waiting to start \(waitingCount.counted("worker"))" : "both studies run more slowly"
    return show(waitingCount > 0 && !hasPendingTrials ? nil : competition.map { "\($0); \(consequence)" })
  }

  private func show(_ state: String?) -> [LauncherEvent] {
    guard state != shownState else { return [] }
    shownState = state
    let name = "this machine"
    guard let state else { return [.notification(.hostRemoved(name: name))] }
    return [.notification(.hostChanged(Event.Host(name: name, state: state, isRunning: false, secondsUntilRetry: nil)))]
  }

  package func stop(isComplete: Bool, at now: Duration) {
    mayStart = false
    shares?.release()
  }

  package func kill() {
    for process in slots.compactMap(\.processID) {
      Glibc.kill(process, SIGKILL)
      waitpid(process, nil, 0)
    }
  }

  package func handle(_ event: Event, status: StudyStatus) {
    hasPendingTrials = status.hasPendingTrials
    guard case .assigned(_, let worker, _) = event, let index = slots.firstIndex(where: { $0.name == worker.name })
    else { return }
    restarts[index].resetFailures()
  }

  package var isRunning: Bool { slots.contains { $0.processID != nil } }

  package var hasWorkers: Bool { !slots.isEmpty }

  package var failure: String? {
    guard mayStart, hasWorkers, restarts.allSatisfy(\.hasFailed) else { return nil }
    return "local workers keep exiting before they get a trial: \(lastExit); see their logs in \(logDirectory.path)"
  }

  package func owns(_ identity: PeerIdentity) -> Bool {
    slots.contains { $0.identity == identity }
  }
}
