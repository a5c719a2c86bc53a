import Coordination
import Foundation
import Processes
import Randomness

/// Decides how to launch the workers of a host, without processes or a clock: gets the time and the output of ssh, and
/// returns actions.
///
/// One ssh process runs at a time: a preflight check, which collects `HostFacts`; a copy of heatsweep's executable to
/// the host, unless it is there; then the `HostAgent`, which starts the workers. After a failure, the next attempt
/// begins with the preflight check, with exponential backoff. Meanwhile the host's workers keep running.
package struct HostStateMachine {
  package enum Phase: Equatable {
    /// Waits for the next attempt. `reason` is `nil` unless the previous one has failed.
    case waiting(until: Duration, reason: String?)

    case checking(deadline: Duration)

    /// Copies the executable. There is no deadline, since networks may be slow, and ssh detects a dead connection.
    case copying

    /// The agent has not reported anything yet.
    case starting(deadline: Duration)

    /// `reconnectTime` is set once a worker has failed. Reconnecting repairs a damaged copy of the executable.
    case running(since: Duration, reconnectTime: Duration?)

    /// The login, all workers or their route have failed, and the process was told to exit.
    case stoppingAfterFailure(deadline: Duration, reason: String)

    /// Waits until the agent has stopped all workers. Then `nextSettings`, if any, replace the host's settings.
    case stopping(deadline: Duration, nextSettings: HostSettings?)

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

  private static let backoff = Backoff(initialDelay: .seconds(2), maxDelay: .seconds(300))
  private static let setupTimeout = Duration.seconds(60)

  /// The time limit for a stop, which is longer than the agent waits for its workers.
  private static let stopTimeout = Duration.seconds(12)

  /// The delay before another attempt if the user has to fix the cause of a failure, such as a full disk.
  private static let failureDelay = Duration.seconds(60)

  /// The run time of an agent after which the backoff is reset.
  private static let minimumUptime = Duration.seconds(60)

  /// The number of attempts that may fail before a host has ever had a worker; see `cannotStart`.
  private static let maxStartAttempts = 3

  /// The ports for tunnels. They are below the ephemeral ports, which the system assigns to other connections.
  private static let tunnelPorts = 20_000...29_999

  package private(set) var host: HostSettings
  package private(set) var goal = Goal.run
  package private(set) var phase = Phase.waiting(until: .zero, reason: nil)

  /// Whether the host may need a stop: `true` from the start of workers until an agent confirms their stop.
  package private(set) var mayHaveWorkers: Bool

  /// The host's properties according to its latest successful check; `nil` before the first.
  private(set) var facts: HostFacts?

  private let bundle: ProgramBundle
  private var random: SplitMix64
  private var failedAttempts = 0

  /// The number of attempts left until the host `cannotStart`; `nil` once a worker has connected or the host
  /// was paused, after which the study waits through any outage.
  private var startAttemptsLeft: Int? = maxStartAttempts

  /// `nil` if there is no coordinator, so that workers can only be stopped.
  private let coordinatorAddress: (host: String, port: Int)?

  /// Whether the latest attempt has found a problem on the host, such as a full disk.
  private var awaitsRepair = false

  /// The workers of the latest agent.
  private var workers = RemoteWorkers()

  /// The port on the host that is forwarded to the coordinator if workers cannot connect directly.
  private var remotePort: Int

  /// The tunnel of the latest agent; `nil` if its workers connect directly.
  private var tunnel: SSHTunnel?

  /// The number of refused tunnels since a worker has last connected.
  private var refusedTunnelCount = 0

  /// Whether workers have failed to connect directly, and tunnels are still worth trying.
  private var isDirectRouteBlocked = false

  /// - Parameter mayHaveWorkers: whether a previous run may have left workers or files on the host.
  package init(
    host: HostSettings, bundle: ProgramBundle, coordinatorAddress: (host: String, port: Int)?, seed: UInt64,
    mayHaveWorkers: Bool = false
  ) {
    self.host = host
    self.bundle = bundle
    self.coordinatorAddress = coordinatorAddress
    self.mayHaveWorkers = mayHaveWorkers
    random = SplitMix64(seed: seed)
    remotePort = Int.random(in: Self.tunnelPorts, using: &random)
  }

  package var runningWorkers: Set<Int> { workers.running }

  /// The reason why the latest attempt has failed; `nil` unless it has.
  package var failureReason: String? {
    switch phase {
    case .waiting(_, let reason?), .failed(let reason): reason
    case .waiting, .checking, .copying, .starting, .running, .stoppingAfterFailure, .stopping, .disconnecting, .stopped:
      nil
    }
  }

  var isRunning: Bool { if case .running = phase { true } else { false } }
  var hasFailed: Bool { if case .failed = phase { true } else { false } }
  var isShuttingDown: Bool { if case .shutDown = goal { true } else { false } }

  /// Whether the host was tried, and no login has succeeded in this run.
  var wasNeverReached: Bool { facts == nil && failedAttempts > 0 }

  /// Whether no worker has ever connected, and further attempts are unlikely to change that. They are still made, but
  /// a study does not wait for them.
  package var cannotStart: Bool { startAttemptsLeft == 0 }

  /// Whether the host was reached, and has no workers until it is free, or until the user has mended a problem there.
  package var isPaused: Bool { isRunning ? !workers.isHostAvailable : failureReason != nil && awaitsRepair }

  /// Whether the host has a connected worker, or a known reason why it has none.
  var hasConnectedOrFailed: Bool {
    workers.haveConnectedOrFailed || failureReason != nil || (isRunning && !workers.isHostAvailable) || goal != .run
  }

  /// Whether so many random ports were refused that none will be accepted.
  private var refusesTunnels: Bool { refusedTunnelCount >= Self.maxStartAttempts }

  /// Whether an agent has to be started, to run workers or to clean up after them.
  private var needsAgent: Bool { goal == .run || (mayHaveWorkers && !isShuttingDown) }

  package func status(at now: Duration) -> Event.Host {
    let retryDelay: Double? = if case .waiting(let time, _?) = phase { max(0, (time - now) / .seconds(1)) } else { nil }
    return Event.Host(
      name: host.name, state: statusText, isRunning: isRunning && workers.isHostAvailable, secondsUntilRetry: retryDelay
    )
  }

  private var statusText: String {
    switch phase {
    case .waiting(_, let reason?): goal == .run ? reason : "cannot stop its workers: \(reason)"
    case .waiting, .checking, .starting, .disconnecting: goal == .run ? "connecting" : "stopping its workers"
    case .copying: "copying the program"
    case .running: workers.statusText
    case .stoppingAfterFailure(_, let reason): reason
    case .stopping: "stopping its workers"
    case .stopped: "stopped"
    case .failed(let reason): "cannot run workers: \(reason)"
    }
  }

  // MARK: Inputs

  package mutating func tick(at now: Duration) -> [HostAction] {
    switch phase {
    case .waiting(let time, _) where now >= time:
      phase = .checking(deadline: now + Self.setupTimeout)
      return [.runPreflightCheck]
    case .running(_, let reconnectTime?) where now >= reconnectTime: return disconnect()
    case .running(let start, _) where now - start > Self.minimumUptime:
      failedAttempts = 0
      return []
    case .checking(let deadline), .starting(let deadline):
      guard now >= deadline else { return [] }
      let reason = "no answer within \(Self.setupTimeout.components.seconds) s; \(SSHFailure.advice(for: host))"
      useUpStartAttempts()
      phase = .stoppingAfterFailure(deadline: now, reason: reason)
      return [.kill]
    case .stopping(let deadline, _), .stoppingAfterFailure(let deadline, _):
      // The exit of the killed process schedules the next attempt.
      return now >= deadline ? [.kill] : []
    case .waiting, .copying, .running, .disconnecting, .stopped, .failed: return []
    }
  }

  package mutating func workerDidConnect() {
    refusedTunnelCount = 0
    startAttemptsLeft = nil
    workers.haveConnectedOrFailed = true
  }

  /// Handles the standard error of the current process so far, since ssh continues if its tunnel is refused.
  package mutating func handle(errors: String, at now: Duration) -> [HostAction] {
    guard let tunnel, errors.contains(tunnel.refusal) else { return [] }
    self.tunnel = nil
    // A stale ssh session may still hold the port. If the host allows no tunnels, the direct route may recover.
    remotePort = Int.random(in: Self.tunnelPorts, using: &random)
    refusedTunnelCount += 1
    if refusesTunnels { isDirectRouteBlocked = false }
    switch phase {
    case .starting, .running:
      let reason = "no tunnel: its port \(tunnel.remotePort) is in use, or its sshd needs `AllowTcpForwarding yes`"
      return stopAfterFailure(reason, at: now)
    case .waiting, .checking, .copying, .stoppingAfterFailure, .stopping, .disconnecting, .stopped, .failed: return []
    }
  }

  /// Handles the exit of the current process, after all its output was read.
  package mutating func processExited(_ status: ExitStatus, output: String, errors: String, at now: Duration)
    -> [HostAction]
  {
    // The process no longer needs to be told to stop.
    _ = handle(errors: errors, at: now)
    switch phase {
    case .checking:
      if let facts = HostFacts(output) { return handleCheckResult(facts, at: now) }
    case .copying:
      if status == .exited(0), let facts { return startAgent(facts, at: now) }
    case .stopping(_, let nextSettings):
      if status == .exited(0) { return finishStop(nextSettings: nextSettings) }
    case .stoppingAfterFailure:
      // Workers that have never connected leave no checkpoints to remove.
      if status == .exited(0), startAttemptsLeft != nil { mayHaveWorkers = false }
    case .waiting, .starting, .running, .disconnecting, .stopped, .failed: break
    }
    // In all other cases, the process has not completed its task.
    return processFailed(with: SSHFailure(status, standardError: errors, host: host), at: now)
  }

  /// Handles a process that could not be started, was killed, or has exited without completing its task.
  package mutating func processFailed(with failure: SSHFailure, at now: Duration) -> [HostAction] {
    switch phase {
    // If a reconnection was planned anyway, there is no backoff.
    case .disconnecting, .running(_, reconnectTime: .some):
      return needsAgent ? retryNow() : enterStopped()
    case .checking, .starting, .running:
      guard failure.needsUserAction else { return scheduleRetry(failure.message, at: now) }
      useUpStartAttempts()
      return scheduleRetry(failure.message, after: Self.failureDelay, at: now)
    case .copying:
      return scheduleRetry("copying: \(failure.message)", at: now)
    case .stoppingAfterFailure(_, let reason):
      return scheduleWorkerRestart(reason, at: now)
    case .stopping(_, let nextSettings):
      if let nextSettings { apply(nextSettings) }
      guard goal != .run else { return retryNow() }
      return needsAgent ? scheduleRetry(failure.message, at: now) : enterStopped()
    case .waiting, .stopped, .failed:
      return []
    }
  }

  /// Handles a report of the agent. The first one shows that it has started.
  package mutating func handle(_ report: AgentReport, at now: Duration) -> [HostAction] {
    switch phase {
    case .starting:
      phase = .running(since: now, reconnectTime: nil)
      return handle(report, at: now)
    case .running(let start, let reconnectTime):
      if case .unreachable(let reason) = report { return handleBlockedRoute(reason.sanitized(), at: now) }
      let actions = workers.handle(report, isStopping: false)
      if !workers.isHostAvailable { startAttemptsLeft = nil }
      if workers.haveAllEnded { return actions + handleAllWorkersExited(at: now) }
      if workers.hasFailure { phase = .running(since: start, reconnectTime: reconnectTime ?? now + Self.failureDelay) }
      return actions
    case .stopping: return workers.handle(report, isStopping: true)
    case .stoppingAfterFailure, .disconnecting: return workers.handle(report, isStopping: isShuttingDown)
    case .waiting, .checking, .copying, .stopped, .failed: return []
    }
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
  ///
  /// If the destination changes while no agent is connected, workers at the old one are not stopped, since it may be
  /// unreachable for good. They exit when the study ends, or when they have lost their coordinator.
  package mutating func update(_ new: HostSettings, at now: Duration) -> [HostAction] {
    switch phase {
    case .stopping(let deadline, let nextSettings):
      if new != (nextSettings ?? host) { phase = .stopping(deadline: deadline, nextSettings: new) }
      return []
    case .starting, .running, .stoppingAfterFailure:
      // An agent with another ssh destination or directory would not find the workers, so the current one stops them.
      if !new.hasSameDestination(as: host) { return stopWorkers(nextSettings: new, at: now) }
    case .waiting, .checking, .copying, .disconnecting, .stopped, .failed: break
    }
    guard new != host else { return [] }
    apply(new)
    return reconnect()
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
    if let problem = facts.problem(for: bundle, directory: host.directory, requiresGPU: host.device == .gpu) {
      guard facts.isCompatible(with: bundle) else { return fail(problem) }
      phase = .waiting(until: now + Self.failureDelay, reason: "cannot run workers: \(problem)")
      awaitsRepair = true
      startAttemptsLeft = nil
      return [.statusChanged]
    }
    if facts.hasIntactCopy(of: bundle) { return startAgent(facts, at: now) }
    phase = .copying
    guard let damage = facts.damage(comparedTo: bundle) else { return [.statusChanged, .copyExecutable] }
    return [.notify("replacing a damaged copy of the program: \(damage)".sanitized()), .statusChanged, .copyExecutable]
  }

  private mutating func prepareCleanup(_ facts: HostFacts, at now: Duration) -> [HostAction] {
    if facts.hasIntactCopy(of: bundle) { return startAgent(facts, at: now) }
    // Without this executable, only workers of another build can be running. It is copied in order to stop those.
    guard goal == .stopOrphans, facts.isCompatible(with: bundle) else {
      mayHaveWorkers = false
      return enterStopped()
    }
    phase = .copying
    return [.copyExecutable]
  }

  private mutating func startAgent(_ facts: HostFacts, at now: Duration) -> [HostAction] {
    guard needsAgent else { return enterStopped() }
    guard goal == .run, let coordinatorAddress else {
      // An agent that is configured without workers stops all workers that it finds.
      return [.startAgent(nil, workers: 0)] + stopWorkers(at: now, within: Self.setupTimeout)
    }
    let route = CoordinatorRoute(
      host: host, coordinatorAddress: coordinatorAddress, clientAddress: facts.clientAddress, remotePort: remotePort,
      isDirectRouteBlocked: isDirectRouteBlocked)
    guard route.tunnel == nil || host.tunnel != false else {
      return fail(
        "it has no route to the coordinator; remove `tunnel: false`, or --bind an IPv4 address that it reaches")
    }
    tunnel = route.tunnel
    let (count, note) = facts.workers(for: host)
    phase = .starting(deadline: now + Self.setupTimeout)
    workers.reset(count: count)
    mayHaveWorkers = true
    return (note.map { [.notify($0)] } ?? []) + [.startAgent(route, workers: count)]
  }

  /// Stops the agent once no worker is left. Failed workers get another attempt, but not those that were told to exit.
  private mutating func handleAllWorkersExited(at now: Duration) -> [HostAction] {
    guard workers.hasFailure else {
      return [.send(.stop)] + fail("all its workers were told to exit: \(workers.lastExit)")
    }
    return stopAfterFailure("all its workers have failed: \(workers.lastExit)", at: now)
  }

  /// Handles workers that cannot reach the coordinator, although ssh reaches them.
  private mutating func handleBlockedRoute(_ reason: String, at now: Duration) -> [HostAction] {
    guard tunnel == nil, !host.isLocal else { return stopAfterFailure(reason, at: now) }
    guard host.tunnel == false || refusesTunnels else {
      isDirectRouteBlocked = true
      let notice = "\(reason); using an ssh tunnel instead. To start with one, set `tunnel: true`"
      return [.notify(notice)] + stopWorkers(at: now)
    }
    let alternative = host.tunnel == false ? "`tunnel: true` in the host file" : "`AllowTcpForwarding yes` for its sshd"
    let problem = "\(reason); open that port in the firewall, or set \(alternative)"
    // Workers that have trials continue them, and deliver their results once the route is back.
    guard startAttemptsLeft != nil else { return [.notify(problem)] }
    useUpStartAttempts()
    return stopAfterFailure(problem, at: now)
  }

  /// Makes the current attempt the last one that a study waits for, since the next would fail in the same way.
  private mutating func useUpStartAttempts() {
    startAttemptsLeft = startAttemptsLeft.map { min($0, 1) }
  }

  private mutating func stopAfterFailure(_ reason: String, at now: Duration) -> [HostAction] {
    phase = .stoppingAfterFailure(deadline: now + Self.stopTimeout, reason: reason)
    return [.send(.stop)]
  }

  private mutating func stopWorkers(
    nextSettings: HostSettings? = nil, at now: Duration, within timeout: Duration = Self.stopTimeout
  ) -> [HostAction] {
    phase = .stopping(deadline: now + timeout, nextSettings: nextSettings)
    // With `nextSettings`, the workers move to another machine or directory, so their files here are no longer needed.
    let removesFiles = nextSettings != nil || goal == .remove || goal == .shutDown(isComplete: true)
    return [.send(removesFiles ? .stopAndCleanUp : .stop)] + (isShuttingDown ? [] : [.statusChanged])
  }

  private mutating func finishStop(nextSettings: HostSettings?) -> [HostAction] {
    mayHaveWorkers = false
    if let nextSettings { apply(nextSettings) }
    return goal == .run ? retryNow() : enterStopped()
  }

  private mutating func apply(_ new: HostSettings) {
    if !new.hasSameDestination(as: host) {
      mayHaveWorkers = false
      isDirectRouteBlocked = false
    }
    if startAttemptsLeft != nil { startAttemptsLeft = Self.maxStartAttempts }
    refusedTunnelCount = 0
    host = new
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

  /// Makes the next `tick` begin an attempt.
  private mutating func retryNow() -> [HostAction] {
    phase = .waiting(until: .zero, reason: nil)
    return []
  }

  /// Schedules an attempt after all workers have failed. The delay has no jitter, and is at most `failureDelay`.
  private mutating func scheduleWorkerRestart(_ reason: String, at now: Duration) -> [HostAction] {
    scheduleRetry(reason, after: min(Self.failureDelay, Self.backoff.delay(forAttempt: failedAttempts)), at: now)
  }

  /// - Parameter delay: `nil` for exponential backoff.
  private mutating func scheduleRetry(_ reason: String, after delay: Duration? = nil, at now: Duration)
    -> [HostAction]
  {
    let delay = delay ?? Self.backoff.delay(forAttempt: failedAttempts, using: &random)
    phase = .waiting(until: now + delay, reason: reason)
    failedAttempts += 1
    startAttemptsLeft = startAttemptsLeft.map { max($0 - 1, 0) }
    awaitsRepair = false
    return [.statusChanged]
  }
}

/// An action that `HostStateMachine` requests. A new ssh process replaces the previous one, if that still runs.
package enum HostAction: Equatable {
  /// Start an ssh process that collects the `HostFacts`, or copies the executable to the host.
  case runPreflightCheck, copyExecutable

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
