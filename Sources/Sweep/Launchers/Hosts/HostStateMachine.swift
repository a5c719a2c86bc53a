import Cluster
import Coordination
import Documents
import Foundation
import Processes
import Randomness

/// Decides how to launch the workers of a host, without processes or a clock: gets the time and the output of ssh, and
/// returns actions.
///
/// One ssh process runs at a time: a check of the host, a copy of the program if the host has none, then the agent,
/// which starts the workers there (`HostAgent`). A failure is followed by another check, with exponential backoff.
/// Meanwhile the host's workers keep running.
package struct HostStateMachine {
  package enum Phase: Equatable {
    /// Waits for the first attempt or, after a failure, for the next attempt.
    case waiting

    case checking
    case copying

    /// The agent has not reported anything yet.
    case starting

    case running

    /// Waits until the agent has stopped all workers.
    case stopping

    /// The current goal needs no process.
    case stopped

    /// The host has failed in a way that another attempt would repeat.
    case failed
  }

  package enum Goal: Equatable {
    case run

    /// Run no workers and remove their files, because the host was removed from the host file.
    case leave

    /// Stop the workers that an earlier launch has left, and keep their files.
    case halt

    /// Stop everything, because the launch ends. Workers of unreachable hosts are not stopped.
    case end(isComplete: Bool)
  }

  package private(set) var host: LaunchHost

  /// Applies when the workers have stopped.
  private var nextHost: LaunchHost?

  private let bundle: ProgramBundle
  private let coordinatorAddress: (address: String, port: Int)
  private var random: SplitMix64
  package private(set) var goal = Goal.run
  package private(set) var phase = Phase.waiting
  package private(set) var reason = ""
  package private(set) var nextAttempt: Duration = .zero
  private var failedAttempts = 0
  private var deadline: Duration?
  private var facts: HostFacts?

  /// Whether workers of the study may be running on the host, or have left files there.
  private(set) var mayHaveWorkers: Bool

  package private(set) var runningWorkers: Set<Int> = []
  private var workerCount = 0

  private var availability = HostAvailability.available

  /// The agent does not restart them because they keep failing.
  private var failedWorkers: Set<Int> = []

  /// The workers that have exited normally, but not because of the agent: a user or the coordinator has told them to
  /// exit.
  private var dismissedWorkers: Set<Int> = []

  private var workerFailure: String?
  private var isReconnecting = false

  /// The port on the host that is forwarded to the coordinator if workers cannot connect directly.
  private var remotePort: Int

  /// The time at which the latest agent reported for the first time; `nil` if none has ever run on the host.
  private var agentStartTime: Duration?

  private static let backoff = Backoff(initialDelay: .seconds(2), maxDelay: .seconds(300))
  private static let setupTimeout = Duration.seconds(60)

  /// The time limit for the phase `stopping`. Longer than the agent waits for its workers.
  private static let stopTimeout = Duration.seconds(12)

  /// The delay before another attempt if the cause of a failure has to be removed, such as a full disk.
  private static let failureDelay = Duration.seconds(60)

  /// The run time of an agent after which earlier failures are forgotten.
  private static let minimumUptime = Duration.seconds(60)

  /// - Parameter mayHaveWorkers: whether an earlier launch may have left workers or files on the host.
  package init(
    host: LaunchHost, bundle: ProgramBundle, coordinatorAddress: (address: String, port: Int), seed: UInt64,
    mayHaveWorkers: Bool = false
  ) {
    self.host = host
    self.bundle = bundle
    self.coordinatorAddress = coordinatorAddress
    self.mayHaveWorkers = mayHaveWorkers
    random = SplitMix64(seed: seed)
    remotePort = Self.randomPort(&random)
  }

  package func status(at now: Duration) -> Event.Host {
    let state =
      switch phase {
      case .waiting where !reason.isEmpty: (goal == .run ? "" : "cannot stop its workers: ") + reason
      case .waiting, .checking, .starting: goal == .run ? "connecting" : "stopping its workers"
      case .copying: "copying the program"
      case .failed: "cannot run workers: \(reason)"
      case .running: availability.reason?.sanitized() ?? "running \(runningWorkers.count.counted("worker"))"
      case .stopping, .stopped: "stopping its workers"
      }
    let seconds = phase == .waiting && !reason.isEmpty ? max(0, (nextAttempt - now) / .seconds(1)) : nil
    let isRunning = phase == .running && availability == .available
    return Event.Host(name: host.name, state: state, isRunning: isRunning, secondsUntilRetry: seconds)
  }

  /// The part of the host that each worker occupies; `nil` before the host was checked.
  var share: MachineShare? { facts?.share(host) }

  private var isEnding: Bool { if case .end = goal { true } else { false } }

  /// Whether the agent still has to stop workers or remove files, although the host should run no workers.
  private var needsCleanup: Bool { (goal == .leave || goal == .halt) && mayHaveWorkers }

  /// Whether the latest attempt has failed, or the host may run no workers at the moment.
  var isHeldUp: Bool { !reason.isEmpty || (phase == .running && availability != .available) }

  // MARK: Inputs

  package mutating func tick(at now: Duration) -> [HostAction] {
    if phase == .waiting, now >= nextAttempt {
      enter(.checking, deadline: now + Self.setupTimeout)
      return [.check]
    }
    guard let deadline, now >= deadline else { return [] }
    self.deadline = nil
    // Leads to a call of `processExited`, which schedules the next attempt.
    return [.kill]
  }

  /// Handles the exit of the current process, after all its output was read.
  package mutating func processExited(_ status: ExitStatus, output: String, errors: String, at now: Duration)
    -> [HostAction]
  {
    deadline = nil
    let failure = SSHCommand.failure(status, errors, host)
    // Frequent attempts are pointless if only the user can fix the problem.
    let delay = SSHCommand.needsUserAction(errors) ? Self.failureDelay : nil
    if isReconnecting, phase != .stopping { return tryAgain(at: now) }
    switch phase {
    case .checking: return checked(HostFacts(output), failure, delay, now)
    case .copying: return status == .exited(0) ? startAgent(now) : wait("copying: \(failure)", now)
    case .starting, .running:
      if phase == .running, let agentStartTime, now - agentStartTime > Self.minimumUptime { failedAttempts = 0 }
      // The port may still be in use by the remote end of a lost connection.
      if errors.contains("port forwarding failed") { remotePort = Self.randomPort(&random) }
      guard let workerFailure else { return wait(failure, now, delay: delay) }
      // The next check finds out whether the copy of the program is damaged.
      return wait(workerFailure, now, delay: min(Self.failureDelay, Self.backoff.delay(forAttempt: failedAttempts)))
    case .stopping: return stopped(status, failure, now)
    case .waiting, .stopped, .failed: return []
    }
  }

  package mutating func handle(_ report: AgentReport, at now: Duration) -> [HostAction] {
    guard phase == .starting || phase == .running || phase == .stopping else { return [] }
    if phase == .starting {
      enter(.running)
      agentStartTime = now
    }
    switch report {
    case .availability(let reported):
      availability = reported
      // Otherwise, the next worker that starts changes the status.
      return availability == .available && runningWorkers.isEmpty ? [] : [.statusChanged]
    case .started(let number):
      guard number >= 1, number <= workerCount else { return [] }
      runningWorkers.insert(number)
      let isComplete = runningWorkers.count + failedWorkers.count + dismissedWorkers.count >= workerCount
      return runningWorkers.count == 1 || isComplete ? [.statusChanged] : []
    case .absent(let name, let identity): return [.workerAbsent(name: name, identity: identity)]
    case .log(let number, let bytes):
      guard number >= 1, number <= workerCount else { return [] }
      return [.log(worker: number, bytes)]
    case .exited(let number, let identity, let description, let crash, let isClean, let willRestart):
      guard number >= 1, number <= workerCount else { return [] }
      runningWorkers.remove(number)
      let lines = crash?.split(separator: "\n").prefix(40).map { String($0).sanitized(maxLength: 512) }
      // The agent restarts a worker after a normal exit only if it has stopped the worker itself.
      let isExpected = phase == .stopping || (isClean && willRestart)
      let action = HostAction.workerExited(
        identity: identity, description: isExpected ? nil : description.sanitized(),
        crash: lines?.joined(separator: "\n"))
      guard !willRestart, phase == .running else { return [action] }
      if isClean {
        dismissedWorkers.insert(number)
      } else {
        failedWorkers.insert(number)
      }
      return [action] + handleFinalExit(description.sanitized(), now)
    case .warning(let reason): return [.notify(reason.sanitized())]
    }
  }

  /// Changes whether the host should run workers. If it is unreachable, its workers are stopped as soon as it can be
  /// reached.
  package mutating func setGoal(_ new: Goal, at now: Duration) -> [HostAction] {
    guard new != goal, !isEnding else { return [] }
    goal = new
    switch phase {
    case .starting, .running: return stopWorkers(at: now)
    case .checking, .copying:
      guard isEnding else { return [] }
      enter(.stopping)
      return [.kill]
    case .stopping: return []
    case .waiting, .stopped, .failed:
      guard goal == .run || needsCleanup else { return enterStopped() }
      return tryAgain(at: now) + [.statusChanged]
    }
  }

  /// Applies changed settings. Running workers continue if the change does not affect them.
  package mutating func update(_ new: LaunchHost, at now: Duration) -> [HostAction] {
    guard new != (nextHost ?? host) else { return [] }
    let hasAgent = phase == .starting || phase == .running
    if phase == .stopping || (hasAgent && !new.hasSameLocation(as: host)) {
      nextHost = new
      return hasAgent ? stopWorkers(at: now) : []
    }
    apply(new)
    return reconnect(at: now)
  }

  /// Makes another attempt at once, so that the agent gets the current settings and key.
  package mutating func reconnect(at now: Duration) -> [HostAction] {
    switch phase {
    case .waiting, .failed: return tryAgain(at: now)
    case .checking, .copying, .starting, .running:
      isReconnecting = true
      return [.kill]
    case .stopping, .stopped: return []
    }
  }

  // MARK: Transitions

  private mutating func checked(_ found: HostFacts?, _ failure: String, _ delay: Duration?, _ now: Duration)
    -> [HostAction]
  {
    guard let facts = found else { return wait(failure, now, delay: delay) }
    self.facts = facts
    guard goal == .run else {
      if facts.has(bundle) { return startAgent(now) }
      // Without the program, this launch has no workers to stop. An earlier one may have been of another build.
      guard goal == .halt, facts.incompatibilities(with: bundle).isEmpty else {
        mayHaveWorkers = false
        return enterStopped()
      }
      enter(.copying)
      return [.copy]
    }
    if let problem = facts.problems(for: bundle, directory: host.directory, requiresGPU: host.device == .gpu) {
      guard facts.incompatibilities(with: bundle).isEmpty else {
        enter(.failed, problem)
        return [.statusChanged]
      }
      return wait("cannot run workers: \(problem)", now, delay: Self.failureDelay)
    }
    if facts.has(bundle) { return startAgent(now) }
    // Copying has no deadline, since slow networks may need long, and ssh detects a dead connection.
    enter(.copying)
    guard let damage = facts.damage(to: bundle) else { return [.statusChanged, .copy] }
    let notice = "replacing a damaged copy of the program: \(damage)"
    return [.notify(notice.sanitized()), .statusChanged, .copy]
  }

  private mutating func startAgent(_ now: Duration) -> [HostAction] {
    let route = CoordinatorRoute(
      host: host, coordinatorAddress: coordinatorAddress, clientAddress: facts?.clientAddress, remotePort: remotePort)
    guard goal == .run else {
      guard needsCleanup else { return enterStopped() }
      // An agent that is configured without workers stops all workers that it finds.
      return [.startAgent(route, workers: 0)] + stopWorkers(at: now, within: Self.setupTimeout)
    }
    enter(.starting, deadline: now + Self.setupTimeout)
    runningWorkers = []
    failedWorkers = []
    dismissedWorkers = []
    workerFailure = nil
    workerCount = host.workers ?? facts?.defaultWorkers(host) ?? 1
    availability = .available
    mayHaveWorkers = true
    return [.startAgent(route, workers: workerCount)]
  }

  /// Handles the exit of a worker that the agent does not restart.
  private mutating func handleFinalExit(_ description: String, _ now: Duration) -> [HostAction] {
    guard failedWorkers.count + dismissedWorkers.count == workerCount else {
      // The copy of the program may be damaged, so the host is checked again soon. Meanwhile the other workers keep
      // running.
      if !failedWorkers.isEmpty, !isReconnecting {
        isReconnecting = true
        deadline = now + Self.failureDelay
      }
      return []
    }
    isReconnecting = false
    let reason = "all its workers have failed: \(description)"
    // All workers were told to exit, so they are not started again.
    if failedWorkers.isEmpty {
      enter(.failed, reason)
      return [.send(.stop), .statusChanged]
    }
    workerFailure = reason
    deadline = now + Self.stopTimeout
    return [.send(.stop)]
  }

  private mutating func stopWorkers(at now: Duration, within timeout: Duration = Self.stopTimeout) -> [HostAction] {
    enter(.stopping, deadline: now + timeout)
    let removesFiles = nextHost != nil || goal == .leave || goal == .end(isComplete: true)
    return [.send(removesFiles ? .finish : .stop)] + (isEnding ? [] : [.statusChanged])
  }

  private mutating func stopped(_ status: ExitStatus, _ failure: String, _ now: Duration) -> [HostAction] {
    if status == .exited(0) { mayHaveWorkers = false }
    if let nextHost { apply(nextHost) }
    guard goal != .run else { return tryAgain(at: now) }
    return needsCleanup ? wait(failure, now) : enterStopped()
  }

  private mutating func enterStopped() -> [HostAction] {
    enter(.stopped)
    return isEnding ? [] : [.statusChanged]
  }

  private mutating func apply(_ new: LaunchHost) {
    if !new.hasSameLocation(as: host) { mayHaveWorkers = false }
    host = new
    nextHost = nil
  }

  private mutating func tryAgain(at now: Duration) -> [HostAction] {
    isReconnecting = false
    enter(.waiting)
    nextAttempt = now
    return []
  }

  /// - Parameter delay: `nil` for exponential backoff.
  private mutating func wait(_ reason: String, _ now: Duration, delay: Duration? = nil) -> [HostAction] {
    enter(.waiting, reason)
    nextAttempt = now + (delay ?? Self.backoff.delay(forAttempt: failedAttempts, using: &random))
    failedAttempts += 1
    return [.statusChanged]
  }

  private mutating func enter(_ phase: Phase, _ reason: String = "", deadline: Duration? = nil) {
    self.phase = phase
    self.reason = reason
    self.deadline = deadline
  }

  /// A port below the range of ephemeral ports, which the system assigns to other connections.
  private static func randomPort(_ random: inout SplitMix64) -> Int {
    Int.random(in: 20_000...29_999, using: &random)
  }
}

/// An action that `HostStateMachine` requests. It requests a new ssh process only when the previous process has exited.
package enum HostAction: Equatable {
  /// Start an ssh process that checks the host, copies the program, or runs the agent.
  case check, copy

  case startAgent(CoordinatorRoute, workers: Int)
  case send(AgentCommand)
  case kill
  case log(worker: Int, Data)

  /// A worker has exited; see `WorkerSlot.ExitReport`. The description is displayed; `nil` for an expected exit.
  case workerExited(identity: String, description: String?, crash: String?)

  /// A worker is not running; see `AgentReport.absent`.
  case workerAbsent(name: String, identity: String?)

  case notify(String)
  case statusChanged
}

/// The route from a host's workers to the coordinator.
package struct CoordinatorRoute: Equatable {
  package var endpoint: String

  /// The port on the host's loopback interface that ssh forwards to `forwardTarget` on this machine; `nil` if workers
  /// connect directly.
  package var forwardedPort: Int?

  /// The coordinator as seen from this machine.
  package var forwardTarget: String

  /// A direct route if possible. `clientAddress`: this machine's address as seen by the host. `remotePort`: the port to
  /// forward otherwise.
  package init(
    host: LaunchHost, coordinatorAddress: (address: String, port: Int), clientAddress: String?, remotePort: Int
  ) {
    let bindsAllInterfaces = ["0.0.0.0", "*"].contains(coordinatorAddress.address)
    let isLoopback = coordinatorAddress.address.hasPrefix("127.") || coordinatorAddress.address == "localhost"
    forwardTarget = "\(bindsAllInterfaces ? "127.0.0.1" : coordinatorAddress.address):\(coordinatorAddress.port)"
    // The coordinator's socket is IPv4 only.
    let clientIPv4Address = clientAddress?.contains(":") == true ? nil : clientAddress
    let directAddress: String? = bindsAllInterfaces ? clientIPv4Address : coordinatorAddress.address
    if host.isLocal {
      endpoint = "tcp://\(forwardTarget)"
    } else if let directAddress, !isLoopback, !host.tunnel, host.jump == nil {
      // A host behind a jump host may not be able to connect back.
      endpoint = "tcp://\(directAddress):\(coordinatorAddress.port)"
    } else {
      endpoint = "tcp://127.0.0.1:\(remotePort)"
      forwardedPort = remotePort
    }
  }
}
