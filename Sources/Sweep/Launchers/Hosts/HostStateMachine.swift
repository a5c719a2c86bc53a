import Coordination
import Documents
import Foundation
import Processes
import Randomness

/// Decides how to launch the workers of a host, without processes or a clock: gets the time and the output of ssh, and
/// returns actions.
///
/// One ssh process runs at a time: a preflight check, which collects `HostFacts`; the upload of heatsweep's executable
/// (the program), unless the host has it; then the `HostAgent`, which starts the workers there. After a failure, the
/// next attempt begins with the check, with exponential backoff. Meanwhile the host's workers keep running.
package struct HostStateMachine {
  package enum Phase: Equatable {
    /// Waits for the next attempt. `reason` is `nil` unless the previous one has failed.
    case waiting(until: Duration, reason: String?)

    case checking(deadline: Duration)

    /// Uploads the program. There is no deadline, since networks may be slow, and ssh detects a dead connection.
    case copying

    /// The agent has not reported anything yet.
    case starting(deadline: Duration)

    /// `reconnectTime` is set once a worker has failed. Reconnecting repairs a damaged copy of the program.
    case running(since: Duration, reconnectTime: Duration?)

    /// All workers have failed, and the agent was told to exit.
    case stoppingAfterFailure(deadline: Duration, reason: String)

    /// Waits until the agent has stopped all workers.
    case stopping(deadline: Duration)

    /// The ssh process was killed on purpose, so its result will be ignored.
    case disconnecting

    /// No ssh process is needed until the goal changes.
    case stopped

    /// The host has failed in a way that another attempt would repeat.
    case failed(reason: String)
  }

  /// The state that the host should reach.
  package enum Goal: Equatable {
    case run

    /// Stop the workers and remove their files, because the host was removed from the host file.
    case remove

    /// Stop the workers that a previous run has left running, and keep their files.
    case stopOrphans

    /// Stop the workers if the agent is connected, because the run ends. A complete study's files are removed.
    case shutDown(isComplete: Bool)
  }

  private enum WorkerState {
    case pending, running

    /// The agent does not restart it, because it keeps failing.
    case failed

    /// The agent does not restart it, because a user or the coordinator has told it to exit.
    case exited
  }

  private static let backoff = Backoff(initialDelay: .seconds(2), maxDelay: .seconds(300))
  private static let setupTimeout = Duration.seconds(60)

  /// The time limit for a stop, which is longer than the agent waits for its workers.
  private static let stopTimeout = Duration.seconds(12)

  /// The delay before another attempt if the user has to fix the cause of a failure, such as a full disk.
  private static let failureDelay = Duration.seconds(60)

  /// The run time of an agent after which the backoff is reset.
  private static let minimumUptime = Duration.seconds(60)

  /// The ports for tunnels. They are below the ephemeral ports, which the system assigns to other connections.
  private static let tunnelPorts = 20_000...29_999

  package private(set) var host: HostSettings
  package private(set) var goal = Goal.run
  package private(set) var phase = Phase.waiting(until: .zero, reason: nil)

  /// Whether the host may need a stop: `true` from the start of workers until an agent confirms their stop.
  package private(set) var mayHaveWorkers: Bool

  /// The host's properties according to its latest successful check; `nil` before the first.
  private(set) var facts: HostFacts?

  /// Whether a worker has connected to the coordinator, or the agent has reported a problem with one.
  private var hasConnectedOrFailed = false

  private let bundle: ProgramBundle
  private var random: SplitMix64
  private var failedAttempts = 0
  private var availability = HostAvailability.available

  /// `nil` if there is no coordinator, so that workers can only be stopped.
  private let coordinatorAddress: (address: String, port: Int)?

  /// The workers of the latest agent, by number.
  private var workers: [Int: WorkerState] = [:]

  /// Changed settings, which apply when the workers have stopped.
  private var pendingSettings: HostSettings?

  /// The port on the host that is forwarded to the coordinator if workers cannot connect directly.
  private var remotePort: Int

  /// - Parameter mayHaveWorkers: whether a previous run may have left workers or files on the host.
  package init(
    host: HostSettings, bundle: ProgramBundle, coordinatorAddress: (address: String, port: Int)?, seed: UInt64,
    mayHaveWorkers: Bool = false
  ) {
    self.host = host
    self.bundle = bundle
    self.coordinatorAddress = coordinatorAddress
    self.mayHaveWorkers = mayHaveWorkers
    random = SplitMix64(seed: seed)
    remotePort = Int.random(in: Self.tunnelPorts, using: &random)
  }

  package var runningWorkers: Set<Int> { Set(workers.filter { $0.value == .running }.keys) }

  /// The reason why the latest attempt has failed; `nil` unless it has.
  package var failureReason: String? {
    switch phase {
    case .waiting(_, let reason?), .failed(let reason): reason
    default: nil
    }
  }

  var isRunning: Bool { if case .running = phase { true } else { false } }
  private var isStopping: Bool { if case .stopping = phase { true } else { false } }
  var hasFailed: Bool { if case .failed = phase { true } else { false } }
  var isShuttingDown: Bool { if case .shutDown = goal { true } else { false } }

  /// Whether the host has a connected worker, or a known reason why it has none.
  var hasReported: Bool {
    hasConnectedOrFailed || failureReason != nil || (isRunning && availability != .available) || goal != .run
  }

  /// Whether an agent has to be started, to run workers or to clean up after them.
  private var needsAgent: Bool { goal == .run || (mayHaveWorkers && !isShuttingDown) }

  package func status(at now: Duration) -> Event.Host {
    let retryDelay: Double? = if case .waiting(let time, _?) = phase { max(0, (time - now) / .seconds(1)) } else { nil }
    return Event.Host(
      name: host.name, state: statusText, isRunning: isRunning && availability == .available,
      secondsUntilRetry: retryDelay)
  }

  private var statusText: String {
    switch phase {
    case .waiting(_, let reason?): goal == .run ? reason : "cannot stop its workers: \(reason)"
    case .waiting, .checking, .starting, .disconnecting: goal == .run ? "connecting" : "stopping its workers"
    case .copying: "copying the program"
    case .running, .stoppingAfterFailure:
      availability.reason?.sanitized() ?? "running \(runningWorkers.count.counted("worker"))"
    case .stopping, .stopped: "stopping its workers"
    case .failed(let reason): "cannot run workers: \(reason)"
    }
  }

  // MARK: Inputs

  package mutating func tick(at now: Duration) -> [HostAction] {
    switch phase {
    case .waiting(let time, _) where now >= time:
      phase = .checking(deadline: now + Self.setupTimeout)
      return [.check]
    case .running(_, let reconnectTime?) where now >= reconnectTime: return disconnect()
    case .running(let start, _) where now - start > Self.minimumUptime:
      failedAttempts = 0
      return []
    case .checking(let deadline), .starting(let deadline), .stopping(let deadline),
      .stoppingAfterFailure(let deadline, _):
      // The exit of the killed process schedules the next attempt.
      return now >= deadline ? [.kill] : []
    default: return []
    }
  }

  mutating func workerDidConnect() {
    hasConnectedOrFailed = true
  }

  /// Handles the exit of the current process, after all its output was read.
  package mutating func processExited(_ status: ExitStatus, output: String, errors: String, at now: Duration)
    -> [HostAction]
  {
    if case .checking = phase, let facts = HostFacts(output) { return handleCheckResult(facts, at: now) }
    if phase == .copying, status == .exited(0) { return startAgent(at: now) }
    if isStopping, status == .exited(0) { return finishStop() }
    return processFailed(with: SSHFailure(status, standardError: errors, host: host), at: now)
  }

  /// Handles a process that could not be started, was killed, or has exited without completing its task.
  package mutating func processFailed(with failure: SSHFailure, at now: Duration) -> [HostAction] {
    if failure.isPortInUse { remotePort = Int.random(in: Self.tunnelPorts, using: &random) }
    switch phase {
    // If a reconnection was planned anyway, there is no backoff.
    case .disconnecting, .running(_, reconnectTime: .some):
      return needsAgent ? retryNow() : enterStopped()
    case .checking, .starting, .running:
      return scheduleRetry(failure.message, after: failure.needsUserAction ? Self.failureDelay : nil, at: now)
    case .copying:
      return scheduleRetry("copying: \(failure.message)", at: now)
    case .stoppingAfterFailure(_, let reason):
      // The next check finds out whether the copy of the program is damaged.
      let delay = min(Self.failureDelay, Self.backoff.delay(forAttempt: failedAttempts))
      return scheduleRetry(reason, after: delay, at: now)
    case .stopping:
      if let pendingSettings { apply(pendingSettings) }
      guard goal != .run else { return retryNow() }
      return needsAgent ? scheduleRetry(failure.message, at: now) : enterStopped()
    case .waiting, .stopped, .failed:
      return []
    }
  }

  /// Handles a report of the agent. The first one shows that it has started. Unknown worker numbers are ignored.
  package mutating func handle(_ report: AgentReport, at now: Duration) -> [HostAction] {
    switch phase {
    case .starting: phase = .running(since: now, reconnectTime: nil)
    case .running, .stoppingAfterFailure, .stopping, .disconnecting: break
    default: return []
    }
    switch report {
    case .availability(let reported):
      availability = reported
      // An available host without workers would display "running 0 workers", so its first worker triggers the update.
      return availability == .available && runningWorkers.isEmpty ? [] : [.statusChanged]
    case .started(let number) where workers[number] != nil:
      workers[number] = .running
      let isFirstOrAllStarted = runningWorkers.count == 1 || !workers.values.contains(.pending)
      return isFirstOrAllStarted ? [.statusChanged] : []
    case .exited(let number, let identity, let description, let crash, let isClean, let willRestart)
    where workers[number] != nil:
      workers[number] = if willRestart { .pending } else if isClean { .exited } else { .failed }
      // The agent restarts a worker after a normal exit only if it has stopped the worker itself.
      let isExpected = isStopping || isShuttingDown || (isClean && willRestart)
      if !isExpected { hasConnectedOrFailed = true }
      let exit = HostAction.workerExited(
        identity: identity, description: isExpected ? nil : description.sanitized(),
        crash: crash.map(Self.sanitizedCrash))
      return willRestart ? [exit] : [exit] + handleExitWithoutRestart(description.sanitized(), at: now)
    case .log(let number, let bytes) where workers[number] != nil: return [.log(worker: number, bytes)]
    case .absent(let name, let identity): return [.workerNotRunning(name: name, identity: identity)]
    case .warning(let reason):
      if isRunning { hasConnectedOrFailed = true }
      return [.notify(reason.sanitized())]
    case .started, .exited, .log: return []
    }
  }

  /// Limits a crash report, which comes from an untrusted host, to 40 lines of 512 printable characters.
  private static func sanitizedCrash(_ report: String) -> String {
    report.split(separator: "\n").prefix(40).map { String($0).sanitized(maxLength: 512) }.joined(separator: "\n")
  }

  /// Changes whether the host should run workers. An unreachable host's workers are stopped once it is reachable.
  package mutating func setGoal(_ new: Goal, at now: Duration) -> [HostAction] {
    guard new != goal, !isShuttingDown else { return [] }
    goal = new
    switch phase {
    case .starting, .running, .stoppingAfterFailure: return stopWorkers(at: now)
    case .checking, .copying: return isShuttingDown ? disconnect() : []
    case .stopping, .disconnecting: return []
    case .waiting, .stopped, .failed: return needsAgent ? retryNow() + [.statusChanged] : enterStopped()
    }
  }

  /// Applies changed settings. Running workers continue if the change does not affect them.
  package mutating func update(_ new: HostSettings, at now: Duration) -> [HostAction] {
    guard new != (pendingSettings ?? host) else { return [] }
    switch (phase, new.hasSameLocation(as: host)) {
    // An agent at the new login or directory would not find the running workers, so the current one stops them first.
    case (.stopping, _), (.starting, false), (.running, false), (.stoppingAfterFailure, false):
      pendingSettings = new
      return isStopping ? [] : stopWorkers(at: now)
    default:
      apply(new)
      return reconnect()
    }
  }

  /// Makes another attempt at once, so that the agent gets the current settings and the workers' current ZeroMQ key.
  package mutating func reconnect() -> [HostAction] {
    switch phase {
    case .waiting, .failed: retryNow()
    case .checking, .copying, .starting, .running, .stoppingAfterFailure: disconnect()
    case .stopping, .disconnecting, .stopped: []
    }
  }

  // MARK: Transitions

  private mutating func handleCheckResult(_ facts: HostFacts, at now: Duration) -> [HostAction] {
    self.facts = facts
    guard goal == .run else { return prepareCleanup(facts, at: now) }
    if let problem = facts.problems(for: bundle, directory: host.directory, requiresGPU: host.device == .gpu) {
      guard facts.isCompatible(with: bundle) else { return fail(problem) }
      return scheduleRetry("cannot run workers: \(problem)", after: Self.failureDelay, at: now)
    }
    if facts.has(bundle) { return startAgent(at: now) }
    phase = .copying
    guard let damage = facts.integrityErrors(comparedTo: bundle) else { return [.statusChanged, .copy] }
    return [.notify("replacing a damaged copy of the program: \(damage)".sanitized()), .statusChanged, .copy]
  }

  private mutating func prepareCleanup(_ facts: HostFacts, at now: Duration) -> [HostAction] {
    if facts.has(bundle) { return startAgent(at: now) }
    // Without the program, only workers of another build can be running. To stop those, the program is copied.
    guard goal == .stopOrphans, facts.isCompatible(with: bundle) else {
      mayHaveWorkers = false
      return enterStopped()
    }
    phase = .copying
    return [.copy]
  }

  private mutating func startAgent(at now: Duration) -> [HostAction] {
    guard needsAgent else { return enterStopped() }
    guard goal == .run, let coordinatorAddress else {
      // An agent that is configured without workers stops all workers that it finds.
      return [.startAgent(nil, workers: 0)] + stopWorkers(at: now, within: Self.setupTimeout)
    }
    let route = CoordinatorRoute(
      host: host, coordinatorAddress: coordinatorAddress, clientAddress: facts?.clientAddress, remotePort: remotePort)
    let count = host.workers ?? facts?.defaultWorkers(host) ?? 1
    phase = .starting(deadline: now + Self.setupTimeout)
    workers = Dictionary(uniqueKeysWithValues: (1...count).map { ($0, .pending) })
    availability = .available
    mayHaveWorkers = true
    return [.startAgent(route, workers: count)]
  }

  private mutating func handleExitWithoutRestart(_ description: String, at now: Duration) -> [HostAction] {
    guard case .running(let start, let reconnectTime) = phase else { return [] }
    let hasFailedWorker = workers.values.contains(.failed)
    guard workers.values.allSatisfy({ $0 == .failed || $0 == .exited }) else {
      if hasFailedWorker { phase = .running(since: start, reconnectTime: reconnectTime ?? now + Self.failureDelay) }
      return []
    }
    // Workers that were told to exit are not started again.
    guard hasFailedWorker else { return [.send(.stop)] + fail("all its workers were told to exit: \(description)") }
    let reason = "all its workers have failed: \(description)"
    phase = .stoppingAfterFailure(deadline: now + Self.stopTimeout, reason: reason)
    return [.send(.stop)]
  }

  private mutating func stopWorkers(at now: Duration, within timeout: Duration = Self.stopTimeout) -> [HostAction] {
    phase = .stopping(deadline: now + timeout)
    // With `pendingSettings`, the host moves to another location, so that its files here are no longer needed.
    let removesFiles = pendingSettings != nil || goal == .remove || goal == .shutDown(isComplete: true)
    return [.send(removesFiles ? .stopAndCleanUp : .stop)] + (isShuttingDown ? [] : [.statusChanged])
  }

  private mutating func finishStop() -> [HostAction] {
    mayHaveWorkers = false
    if let pendingSettings { apply(pendingSettings) }
    return goal == .run ? retryNow() : enterStopped()
  }

  private mutating func apply(_ new: HostSettings) {
    if !new.hasSameLocation(as: host) { mayHaveWorkers = false }
    host = new
    pendingSettings = nil
  }

  private mutating func disconnect() -> [HostAction] {
    phase = .disconnecting
    return [.kill]
  }

  private mutating func enterStopped() -> [HostAction] {
    phase = .stopped
    return isShuttingDown ? [] : [.statusChanged]
  }

  private mutating func fail(_ reason: String) -> [HostAction] {
    phase = .failed(reason: reason)
    return [.statusChanged]
  }

  private mutating func retryNow() -> [HostAction] {
    phase = .waiting(until: .zero, reason: nil)
    return []
  }

  /// - Parameter delay: `nil` for exponential backoff.
  private mutating func scheduleRetry(_ reason: String, after delay: Duration? = nil, at now: Duration)
    -> [HostAction]
  {
    let delay = delay ?? Self.backoff.delay(forAttempt: failedAttempts, using: &random)
    phase = .waiting(until: now + delay, reason: reason)
    failedAttempts += 1
    return [.statusChanged]
  }
}

/// An action that `HostStateMachine` requests. A new ssh process replaces the previous one, if that still runs.
package enum HostAction: Equatable {
  /// Start an ssh process that collects the `HostFacts`, or uploads the program.
  case check, copy

  /// Start an ssh process that runs the agent. Without a route, the agent only stops workers.
  case startAgent(CoordinatorRoute?, workers: Int)

  case send(AgentCommand)
  case kill
  case log(worker: Int, Data)

  /// A worker has exited; see `WorkerSlot.ExitReport`. The description is displayed; `nil` for an expected exit.
  case workerExited(identity: String, description: String?, crash: String?)

  /// A worker is not running; see `AgentReport.absent`.
  case workerNotRunning(name: String, identity: String?)

  case notify(String)
  case statusChanged
}
