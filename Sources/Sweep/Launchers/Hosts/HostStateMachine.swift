import Coordination
import Documents
import Foundation
import Processes
import Randomness

/// Decides how to keep an agent running on a host, without processes or a clock: gets the time and the output of ssh,
/// and returns actions. All decisions about workers are those of the agent, which does not depend on ssh.
///
/// One ssh process runs at a time: a preflight check, which collects `HostFacts`; a copy of heatsweep's executable to
/// the host, unless it is there; then the `HostAgent`. After a failure, the next attempt begins
/// with the preflight check, with exponential backoff.
package struct HostStateMachine {
  package enum Phase: Equatable {
    /// Waits for the next attempt. `reason` is `nil` unless the previous one has failed.
    case waiting(until: Duration, reason: String?)

    case checking(deadline: Duration)

    /// Copies the executable. There is no deadline, since networks may be slow, and ssh detects a dead connection.
    case copying

    /// The agent has not reported its state yet.
    case starting(deadline: Duration)

    case running(since: Duration, HostAvailability, workerCount: Int)

    /// The process was told to exit, and is killed at the deadline. `failure` is `nil` if nothing has gone wrong.
    case ending(deadline: Duration, failure: String?)

    /// No ssh process is needed until the goal changes.
    case stopped

    /// The host has failed in a way that another attempt would repeat.
    case failed(reason: String)
  }

  /// The state that the host should reach.
  package enum Goal: Equatable {
    case run

    /// Stop the workers and remove their files, because the host was removed from the host file, or the study is over.
    case remove

    /// Stop the workers that a previous run has left running, and keep their files.
    case stopOrphans

    /// Stop the workers if the agent is connected, because the run ends. A complete study's files are removed.
    case shutDown(isComplete: Bool)
  }

  /// Whether the host's agent has the current settings. They are `undelivered` once an attempt has failed.
  private enum SettingsState {
    case delivered, changed, undelivered
  }

  private static let backoff = Backoff(initialDelay: .seconds(2), maxDelay: .seconds(300))
  private static let checkTimeout = Duration.seconds(60)

  /// The time that an agent has to start or to exit. Both may include a stop of workers.
  private static let agentTimeout = checkTimeout + AgentStateMachine.stopTimeout

  /// The delay before another attempt if the user has to fix the cause of a failure, such as a full disk.
  private static let failureDelay = Duration.seconds(60)

  /// The run time of an agent after which the backoff is reset.
  private static let minimumUptime = Duration.seconds(60)

  /// The number of attempts that may fail before a host has ever had a worker; see `cannotStart`.
  private static let maxStartAttempts = 3

  package private(set) var host: HostSettings
  package private(set) var goal = Goal.run
  package private(set) var phase = Phase.waiting(until: .zero, reason: nil)

  /// What the study may have on the host: workers from their start, until an agent confirms their stop.
  package private(set) var remains: HostRemains

  /// Whether the host's workers may get trials: not if it was removed, or changed settings have failed to reach it.
  package var mayGetTrials: Bool { goal != .remove && settingsState != .undelivered }

  /// The host's properties according to its latest successful check; `nil` before the first.
  private(set) var facts: HostFacts?

  private let bundle: ProgramBundle
  private var random: SplitMix64
  private var failedAttempts = 0

  /// The number of attempts left until the host `cannotStart`; `nil` once a worker has connected or the host
  /// was paused, after which the study waits through any outage.
  private var startAttemptsLeft: Int? = maxStartAttempts

  /// `nil` if there is no coordinator, so that workers can only be stopped.
  private var routes: RouteSelector?

  private var settingsState: SettingsState

  /// Whether the latest attempt has found a problem on the host, such as a full disk.
  private var awaitsRepair = false

  private var hasWorkerConnectedOrFailed = false

  /// The latest notice of an agent, which the next ones may repeat.
  private var lastNotice: String?

  /// - Parameter remains: what a previous run may have left on the host.
  package init(
    host: HostSettings, bundle: ProgramBundle, coordinatorAddress: (host: String, port: Int)?, seed: UInt64,
    remains: HostRemains = .nothing
  ) {
    self.host = host
    self.bundle = bundle
    self.remains = remains
    settingsState = remains == .workers ? .changed : .delivered
    random = SplitMix64(seed: seed)
    routes = coordinatorAddress.map { RouteSelector(coordinatorAddress: $0, seed: ~seed) }
  }

  /// The reason why the latest attempt has failed; `nil` unless it has.
  package var failureReason: String? {
    switch phase {
    case .waiting(_, let reason?), .failed(let reason): reason
    case .waiting, .checking, .copying, .starting, .running, .ending, .stopped: nil
    }
  }

  /// The availability that the agent has reported; `nil` unless one is running.
  var availability: HostAvailability? { if case .running(_, let availability, _) = phase { availability } else { nil } }

  var hasFailed: Bool { if case .failed = phase { true } else { false } }
  var isShuttingDown: Bool { if case .shutDown = goal { true } else { false } }

  /// Whether the host was tried, and no login has succeeded in this run.
  var wasNeverReached: Bool { facts == nil && failedAttempts > 0 }

  /// Whether no worker has ever connected, and further attempts are unlikely to change that or are not wanted. A study
  /// does not wait for them.
  package var cannotStart: Bool { goal == .run ? startAttemptsLeft == 0 : startAttemptsLeft != nil }

  /// Whether the host was reached, and has no workers until it is free, or until the user has mended a problem there.
  package var isPaused: Bool { availability.map { $0 != .available } ?? (failureReason != nil && awaitsRepair) }

  /// Whether the host has a connected worker, or a known reason why it has none.
  var hasConnectedOrFailed: Bool { hasWorkerConnectedOrFailed || failureReason != nil || isPaused || goal != .run }

  /// Whether an agent has to be started, to run workers or to clean up after them.
  private var needsAgent: Bool {
    switch goal {
    case .run: true
    case .remove: remains != .nothing
    case .stopOrphans: remains == .workers
    case .shutDown: false
    }
  }

  package func status(at now: Duration) -> Event.Host {
    let retryDelay: Double? = if case .waiting(let time, _?) = phase { max(0, (time - now) / .seconds(1)) } else { nil }
    return Event.Host(
      name: host.name, state: statusText, isRunning: availability == .available, secondsUntilRetry: retryDelay)
  }

  private var statusText: String {
    switch phase {
    case .waiting(_, let reason?): goal == .run ? reason : "cannot stop its workers: \(reason)"
    case .ending(_, let failure?): failure
    case .waiting, .checking, .starting, .ending: goal == .run ? "connecting" : "stopping its workers"
    case .copying: "copying the program"
    case .running(_, let availability, let count):
      availability.reason?.sanitized(maxLength: 1024) ?? "running \(count.counted("worker"))"
    case .stopped: "stopped"
    case .failed(let reason): "cannot run workers: \(reason)"
    }
  }

  // MARK: Inputs

  package mutating func tick(at now: Duration) -> [HostAction] {
    switch phase {
    case .waiting(let time, _) where now >= time:
      phase = .checking(deadline: now + Self.checkTimeout)
      return [.runPreflightCheck]
    case .running(let start, _, _) where now - start > Self.minimumUptime:
      failedAttempts = 0
      return []
    case .checking(let deadline), .starting(let deadline):
      guard now >= deadline else { return [] }
      useUpStartAttempts()
      let timeout = if case .checking = phase { Self.checkTimeout } else { Self.agentTimeout }
      return disconnect("no answer within \(timeout.components.seconds) s; \(SSHFailure.advice(for: host))")
    // The exit of the killed process schedules the next attempt.
    case .ending(let deadline, _): return now >= deadline ? [.kill] : []
    case .waiting, .copying, .running, .stopped, .failed: return []
    }
  }

  package mutating func workerDidConnect() {
    routes?.refusalCount = 0
    startAttemptsLeft = nil
    hasWorkerConnectedOrFailed = true
  }

  /// Handles the standard error of the current process so far, since ssh continues if its tunnel is refused.
  package mutating func handle(errors: String, at now: Duration) -> [HostAction] {
    guard let refusal = routes?.refusal(in: errors), hasAgent else { return [] }
    return stopWorkers(failure: refusal, at: now)
  }

  /// Handles the exit of the current process, after all its output was read.
  package mutating func processExited(_ status: ExitStatus, output: String, errors: String, at now: Duration)
    -> [HostAction]
  {
    // The process no longer needs to be told to stop.
    _ = handle(errors: errors, at: now)
    if case .checking = phase, let facts = HostFacts(output) { return handleCheckResult(facts, at: now) }
    if phase == .copying, status == .exited(0), let facts { return startAgent(facts, at: now) }
    return processFailed(with: SSHFailure(status, standardError: errors, host: host), at: now)
  }

  /// Handles a process that could not be started, or has exited without leading to the next one.
  package mutating func processFailed(with failure: SSHFailure, at now: Duration) -> [HostAction] {
    switch phase {
    case .checking, .starting, .running:
      guard failure.needsUserAction else { return scheduleRetry(failure.message, at: now) }
      useUpStartAttempts()
      return scheduleRetry(failure.message, after: Self.failureDelay, at: now)
    case .copying: return scheduleRetry("copying: \(failure.message)", at: now)
    case .ending where !needsAgent: return enterStopped()
    case .ending(_, nil) where goal == .run: return retryNow()
    case .ending(_, let reason): return scheduleRetry(reason ?? failure.message, at: now)
    case .waiting, .stopped, .failed: return []
    }
  }

  /// Handles a report of the agent, which is not trusted.
  package mutating func handle(_ report: AgentReport, at now: Duration) -> [HostAction] {
    switch report {
    case .state(let availability, let count) where hasAgent:
      let start = if case .running(let start, _, _) = phase { start } else { now }
      phase = .running(since: start, availability, workerCount: count)
      settingsState = .delivered
      if availability != .available { startAttemptsLeft = nil }
      return [.statusChanged]
    case .unreachable(let reason) where hasAgent: return handleBlockedRoute(reason.sanitized(), at: now)
    case .stopped, .cleanedUp:
      remains = report == .stopped ? .files : .nothing
      return []
    case .exited(let identity, let description, let crash):
      hasWorkerConnectedOrFailed = true
      let lines = crash?.split(separator: "\n").prefix(40).map { String($0).sanitized(maxLength: 512) }
      return [
        .workerExited(identity: identity, description: description.sanitized(), crash: lines?.joined(separator: "\n"))
      ]
    case .log(let number, let bytes) where number >= 1 && number <= facts?.maxWorkers(for: host) ?? 0:
      return [.log(worker: number, bytes)]
    case .notice(let line):
      defer { lastNotice = line }
      return line == lastNotice ? [] : [.notify(line.sanitized(maxLength: 1024))]
    case .absent(let name, let identity): return [.workerNotRunning(name: name, identity: identity)]
    case .state, .unreachable, .log: return []
    }
  }

  /// Changes whether the host should run workers. An unreachable host's agent is stopped once it is reachable.
  package mutating func setGoal(_ new: Goal, at now: Duration) -> [HostAction] {
    guard new != goal, !isShuttingDown else { return [] }
    goal = new
    switch phase {
    case .starting, .running: return stopWorkers(at: now)
    case .checking, .copying: return isShuttingDown ? disconnect() : []
    case .ending: return []
    case .waiting, .stopped, .failed: return needsAgent ? retryNow() + [.statusChanged] : enterStopped()
    }
  }

  /// Applies changed settings with the same destination. Running workers continue if the change does not affect them.
  package mutating func update(_ new: HostSettings) -> [HostAction] {
    guard new != host else { return [] }
    if startAttemptsLeft != nil { startAttemptsLeft = Self.maxStartAttempts }
    routes?.refusalCount = 0
    if settingsState == .delivered { settingsState = .changed }
    host = new
    return reconnect()
  }

  /// Makes another attempt at once, so that the agent gets the current settings and the workers' current ZeroMQ key.
  package mutating func reconnect() -> [HostAction] {
    switch phase {
    case .waiting, .failed: retryNow()
    case .checking, .copying, .starting, .running: disconnect()
    case .ending, .stopped: []
    }
  }

  // MARK: Transitions

  /// Whether an agent is connected, and has not been told to exit.
  private var hasAgent: Bool { if case .starting = phase { true } else { availability != nil } }

  private mutating func handleCheckResult(_ facts: HostFacts, at now: Duration) -> [HostAction] {
    self.facts = facts
    if goal == .run, let problem = facts.problem(for: bundle, directory: host.directory) {
      guard facts.isCompatible(with: bundle) else { return fail(problem) }
      startAttemptsLeft = nil
      defer { awaitsRepair = true }
      return scheduleRetry("cannot run workers: \(problem)", after: Self.failureDelay, at: now)
    }
    if facts.hasIntactCopy(of: bundle) { return startAgent(facts, at: now) }
    // The executable is also copied in order to clean up after another build, unless that cannot have run there.
    if !facts.isCompatible(with: bundle) { remains = .nothing }
    guard needsAgent else { return enterStopped() }
    phase = .copying
    guard let damage = facts.damage(comparedTo: bundle) else { return [.statusChanged, .copyExecutable] }
    return [.notify("replacing a damaged copy of the program: \(damage)".sanitized()), .statusChanged, .copyExecutable]
  }

  private mutating func startAgent(_ facts: HostFacts, at now: Duration) -> [HostAction] {
    guard needsAgent else { return enterStopped() }
    // An agent that is configured without workers stops all workers that it finds.
    guard goal == .run else { return [.startAgent(nil, workers: 0)] + stopWorkers(at: now) }
    guard let route = routes?.next(for: host, clientAddress: facts.clientAddress) else {
      return fail(
        "it has no route to the coordinator; remove `tunnel: false`, or --bind an IPv4 address that it reaches")
    }
    phase = .starting(deadline: now + Self.agentTimeout)
    remains = .workers
    return [.startAgent(route, workers: facts.maxWorkers(for: host))]
  }

  /// Handles workers that cannot reach the coordinator, although ssh reaches them.
  private mutating func handleBlockedRoute(_ reason: String, at now: Duration) -> [HostAction] {
    guard routes?.tunnel == nil, !host.isLocal else { return stopWorkers(failure: reason, at: now) }
    if routes?.fallBackToTunnel(for: host) == true {
      let notice = "\(reason); using an ssh tunnel instead. To start with one, set `tunnel: true`"
      return [.notify(notice)] + stopWorkers(at: now)
    }
    let alternative = host.tunnel == false ? "`tunnel: true` in the host file" : "`AllowTcpForwarding yes` for its sshd"
    let problem = "\(reason); open that port in the firewall, or set \(alternative)"
    // Workers that have trials continue them, and deliver their results once the route is back.
    guard startAttemptsLeft != nil else { return [.notify(problem)] }
    useUpStartAttempts()
    return stopWorkers(failure: problem, at: now)
  }

  /// Makes the current attempt the last one that a study waits for, since the next would fail in the same way.
  private mutating func useUpStartAttempts() {
    startAttemptsLeft = startAttemptsLeft.map { min($0, 1) }
  }

  private mutating func stopWorkers(failure: String? = nil, at now: Duration) -> [HostAction] {
    phase = .ending(deadline: now + Self.agentTimeout, failure: failure)
    let removesFiles = goal == .remove || goal == .shutDown(isComplete: true)
    return [.send(removesFiles ? .stopAndCleanUp : .stop)] + (isShuttingDown || failure != nil ? [] : [.statusChanged])
  }

  /// Kills the ssh process. An agent goes on without it.
  private mutating func disconnect(_ failure: String? = nil) -> [HostAction] {
    phase = .ending(deadline: .zero, failure: failure)
    return [.kill]
  }

  private mutating func enterStopped() -> [HostAction] {
    phase = .stopped
    return isShuttingDown ? [] : [.statusChanged]
  }

  private mutating func fail(_ reason: String) -> [HostAction] {
    phase = .failed(reason: reason)
    settingsState = .undelivered
    return [.statusChanged]
  }

  /// Makes the next `tick` begin an attempt.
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
    if settingsState == .changed { settingsState = .undelivered }
    startAttemptsLeft = startAttemptsLeft.map { max($0 - 1, 0) }
    awaitsRepair = false
    return [.statusChanged]
  }
}

extension [HostStateMachine] {
  /// The names of the keys whose workers must get no trials. A host that has moved shares its key with its former self.
  package var excludedKeyNames: Set<String> {
    Set(map(\.host.name)).subtracting(filter(\.mayGetTrials).map(\.host.name))
  }
}
