import Cluster
import Coordination

/// Decides what a `HostAgent` does, without processes, files or a clock: gets an input and the time, and returns
/// actions. Workers are identified by their names.
///
/// Invariants:
/// - A worker is started only in the phase `running`, and never while its previous process runs.
/// - While the host is not available, no worker is started, and all have been told to exit.
/// - A process is terminated once, and killed only after `gracePeriod`, then at every tick until it exits.
/// - All of this holds without a connection, too. Workers are then started only if the coordinator's port answers.
/// - Without a connection, the agent ends once its workers were dismissed, or after `orphanTimeout`. It then removes
///   the study's files, since no other agent may ever come.
package struct AgentStateMachine {
  package enum Phase: Equatable {
    /// Waits for `agent.lock`. A previous agent that holds it is killed, and its workers keep running.
    case locking

    /// Waits until the workers that were started with another configuration have exited.
    case stoppingOutdatedWorkers(deadline: Duration)

    /// Tells the coordinator which workers have not kept running.
    case adoptingWorkers

    case running
    case stopping(deadline: Duration, ExitReason)
    case ended(ExitReason)
  }

  package enum ExitReason: Equatable {
    case lockTimedOut

    /// The workers were stopped on request, or the agent has lost its study. For the files, see `HostFiles`.
    case stopped(removesFiles: Bool)

    /// Somebody on the host has told the agent to exit.
    case terminated

    /// All workers keep failing.
    case noWorkerIsLeft
  }

  package enum Input {
    case lockBusy

    /// The agent has the lock, and has found running workers. `outdated` ones were started with another configuration.
    case locked(current: [String], outdated: [String])

    case adopted
    case hostPolled(HostConditions)

    /// The answer to `demand(at:)`.
    case granted(MachineShares.Grant)

    case exited(worker: String, WorkerEnding)
    case command(AgentCommand)
    case terminated
    case disconnected

    /// The answers to `Action.checkConnection`.
    case coordinatorFound, coordinatorNotFound

    case tick
  }

  package enum Action: Equatable {
    case killPreviousAgent
    case report(HostAvailability, workerCount: Int)
    case start(worker: String)

    /// Ask the worker to exit when its trial ends.
    case yield(worker: String)

    case terminate(worker: String)
    case kill(worker: String)

    /// Find out whether workers can reach the coordinator's port.
    case checkConnection
  }

  private enum ProcessState {
    case running(since: Duration)
    case terminating(killTime: Duration)
  }

  /// What the agent knows of its coordinator.
  private enum Contact: Equatable {
    case connected

    /// The connection is lost, and the coordinator's port has answered at this time.
    case found(at: Duration)

    case lost(since: Duration)
  }

  /// The time without a sign of the coordinator after which the agent gives up its study, as its workers do.
  private static let orphanTimeout = Timing().coordinatorTimeout

  /// The interval between checks of the port while the host is not available. The coordinator logs each one.
  private static let pausedCheckInterval = Duration.seconds(120)

  /// The time that a worker has to save a checkpoint, and to upload it while the other workers upload theirs.
  private static let gracePeriod = Duration.seconds(120)

  /// The time limit for stopping workers: a process that waits for a disk or a file server survives even SIGKILL.
  static let stopTimeout = gracePeriod + .seconds(1)

  /// The time after which a running worker should be connected. A rejected or crashing one exits sooner.
  /// The check is repeated at this interval, since a firewall may begin to block the port at any time.
  private static let connectionTimeout = Duration.seconds(15)

  private static let lockTimeout = Duration.seconds(10)

  /// The time after which a full disk is tried again without more free space, since a quota may be the cause.
  private static let fullDiskDelay = Duration.seconds(600)

  package private(set) var phase = Phase.locking
  private let workers: [String]
  private let directory: String
  private var restarts: [String: RestartPolicy] = [:]
  private var processes: [String: ProcessState] = [:]
  private var dismissedWorkers: Set<String> = []

  /// `nil` until the host was polled.
  private var conditions: HostConditions?

  /// Set once a worker has found the disk full. `freeBytes` is the least space since then, which was too little.
  private var fullDisk: (freeBytes: Int, retryTime: Duration)?

  private var competition: String?
  private var lastReport: Action?
  private var contact = Contact.connected
  private var hasPendingTrials = true
  private var nextConnectionCheck = Duration.zero

  /// - Parameter directory: the workers' directory, for messages.
  package init(workers: [String], directory: String) {
    self.workers = workers
    self.directory = directory
  }

  package func isTerminating(_ worker: String) -> Bool {
    if case .terminating = processes[worker] { true } else { false }
  }

  /// Returns what the study asks of the machine. Without a connection, it may have ended, and so takes no precedence.
  package func demand(at now: Duration) -> MachineShares.Demand {
    MachineShares.Demand(
      runningCount: processes.count, readyCount: readyWorkers(at: now).count,
      hasPendingTrials: hasPendingTrials && isConnected, maxWorkers: conditions?.maxWorkers ?? .max)
  }

  /// Handles an input, and returns the actions to perform. `now` is the time since the agent was started.
  package mutating func step(_ input: Input, at now: Duration) -> [Action] {
    defer { advancePhase(at: now) }
    switch (input, phase) {
    case (.lockBusy, .locking) where now < Self.lockTimeout: return [.killPreviousAgent]
    case (.lockBusy, .locking): phase = .ended(.lockTimedOut)
    case (.locked(let current, let outdated), .locking):
      phase = .stoppingOutdatedWorkers(deadline: now + Self.stopTimeout)
      for worker in current + outdated {
        processes[worker] = .running(since: now)
      }
      return terminate(outdated, at: now)
    case (.adopted, .adoptingWorkers): phase = .running
    case (.hostPolled(let observed), _): return apply(observed, at: now)
    case (.granted(let grant), .running): return apply(grant, at: now)
    case (.exited(let worker, let ending), _): recordExit(of: worker, ending, at: now)
    case (.command(.stop), .running): return stop(.stopped(removesFiles: false), at: now)
    case (.command(.stopAndCleanUp), .running): return stop(.stopped(removesFiles: true), at: now)
    case (.command(.resetFailures), _):
      for worker in workers {
        restarts[worker]?.resetFailures()
      }
    case (.command(.trialsPending), _): hasPendingTrials = true
    case (.command(.noTrialsPending), _): hasPendingTrials = false
    case (.terminated, .locking), (.terminated, .stoppingOutdatedWorkers), (.terminated, .running):
      return stop(isConnected ? .terminated : .stopped(removesFiles: true), at: now)
    // The port of a killed coordinator is open a moment longer than its pipes.
    case (.disconnected, _) where isConnected: (contact, nextConnectionCheck) = (.lost(since: now), now + .seconds(1))
    case (.coordinatorFound, _) where !isConnected: contact = .found(at: now)
    case (.coordinatorNotFound, .running):
      if case .found = contact { contact = .lost(since: now) }
      guard case .lost(let start) = contact, now - start >= Self.orphanTimeout else { break }
      return stop(.stopped(removesFiles: true), at: now)
    case (.tick, .running)
    where processes.isEmpty && plannedWorkers.allSatisfy(isGivenUp) && (!workers.isEmpty || !isConnected):
      phase = .ended(isConnected ? .noWorkerIsLeft : .stopped(removesFiles: true))
    case (.tick, _): return killOverdueWorkers(at: now) + checkConnectionIfDue(at: now) + reportIfChanged()
    case (.disconnected, _), (.coordinatorFound, _), (.coordinatorNotFound, _): break
    // Commands are read only after the startup, so a stop that is ignored here has followed another.
    case (.lockBusy, _), (.locked, _), (.adopted, _), (.granted, _), (.command, _), (.terminated, _): break
    }
    return []
  }

  private var isConnected: Bool { contact == .connected }

  private var plannedWorkers: ArraySlice<String> { workers.prefix(conditions?.workerCount ?? .max) }

  private var activeWorkers: [String] { processes.keys.sorted().filter { !isTerminating($0) } }

  private func isGivenUp(_ worker: String) -> Bool {
    restarts[worker]?.hasFailed == true || (!isConnected && dismissedWorkers.contains(worker))
  }

  /// Returns the workers that start if the machine has room. One that keeps failing is still tried now and then.
  private func readyWorkers(at now: Duration) -> [String] {
    guard phase == .running, conditions?.availability == .available else { return [] }
    switch contact {
    case .connected: break
    case .found(let time) where now - time < Self.connectionTimeout: break
    case .found, .lost: return []
    }
    return plannedWorkers.filter { worker in
      processes[worker] == nil && restarts[worker]?.isStartDue(at: now) != false && (isConnected || !isGivenUp(worker))
    }
  }

  private mutating func apply(_ observed: HostConditions, at now: Duration) -> [Action] {
    if let (freeBytes, retryTime) = fullDisk {
      let hasSpace = (observed.freeBytes - HostFacts.minFreeBytes) / 2 >= freeBytes
      fullDisk = hasSpace || now >= retryTime ? nil : (min(freeBytes, observed.freeBytes), retryTime)
    }
    conditions = observed
    if observed.availability == .available, fullDisk != nil || observed.freeBytes < HostFacts.minFreeBytes {
      conditions?.availability = .diskFull(directory: directory)
    }
    return conditions?.availability == .available ? [] : terminate(activeWorkers, at: now)
  }

  private mutating func apply(_ grant: MachineShares.Grant, at now: Duration) -> [Action] {
    competition = grant.competition
    let excess = activeWorkers.dropFirst(max(0, processes.count - grant.excessCount))
    var actions = terminate(Array(excess), at: now)
    if grant.mustYield { actions += activeWorkers.map(Action.yield) }
    for worker in readyWorkers(at: now).prefix(grant.startCount) {
      processes[worker] = .running(since: now)
      restarts[worker, default: RestartPolicy()].recordStart(at: now)
      dismissedWorkers.remove(worker)
      actions.append(.start(worker: worker))
    }
    return actions
  }

  private mutating func recordExit(of worker: String, _ ending: WorkerEnding, at now: Duration) {
    if ending == .diskFull {
      fullDisk = (conditions?.freeBytes ?? 0, now + Self.fullDiskDelay)
      conditions?.availability = .diskFull(directory: directory)
    } else if !isTerminating(worker) {
      restarts[worker, default: RestartPolicy()].record(ending, at: now)
    }
    if ending == .dismissed { dismissedWorkers.insert(worker) }
    processes[worker] = nil
  }

  private mutating func stop(_ reason: ExitReason, at now: Duration) -> [Action] {
    phase = .stopping(deadline: now + Self.stopTimeout, reason)
    return terminate(activeWorkers, at: now)
  }

  private mutating func terminate(_ workers: [String], at now: Duration) -> [Action] {
    for worker in workers {
      processes[worker] = .terminating(killTime: now + Self.gracePeriod)
    }
    return workers.map(Action.terminate)
  }

  private mutating func reportIfChanged() -> [Action] {
    guard phase == .running, var availability = conditions?.availability else { return [] }
    if availability == .available, activeWorkers.isEmpty {
      // Unless another study is the reason, workers are about to start.
      guard let competition else { return [] }
      availability = .occupied(competition: competition)
    }
    let report = Action.report(availability, workerCount: activeWorkers.count)
    defer { lastReport = report }
    return report == lastReport ? [] : [report]
  }

  private func killOverdueWorkers(at now: Duration) -> [Action] {
    processes.sorted { $0.key < $1.key }.compactMap { worker, process in
      if case .terminating(let killTime) = process, now >= killTime { .kill(worker: worker) } else { nil }
    }
  }

  private mutating func checkConnectionIfDue(at now: Duration) -> [Action] {
    let hasOlderWorker = processes.values.contains {
      if case .running(let start) = $0 { now - start >= Self.connectionTimeout } else { false }
    }
    let isPaused = conditions?.availability != .available
    let dueTime = isPaused && !isConnected ? nextConnectionCheck + Self.pausedCheckInterval : nextConnectionCheck
    guard isConnected ? hasOlderWorker : phase == .running, now >= dueTime else { return [] }
    nextConnectionCheck = now + Self.connectionTimeout
    return [.checkConnection]
  }

  private mutating func advancePhase(at now: Duration) {
    let areStopped = !processes.keys.contains(where: isTerminating)
    switch phase {
    case .stoppingOutdatedWorkers(let deadline) where areStopped || now >= deadline:
      phase = .adoptingWorkers
    case .stopping(let deadline, let reason) where areStopped || now >= deadline:
      phase = .ended(reason)
    case .locking, .stoppingOutdatedWorkers, .adoptingWorkers, .running, .stopping, .ended: break
    }
  }
}
