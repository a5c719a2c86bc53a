/// Decides what a `HostAgent` does, without processes, files or a clock: gets an input and the time, and returns
/// actions. Workers are identified by their names.
///
/// Invariants:
/// - A worker is started only in the phase `running`, and never while its previous process runs.
/// - No worker is started outside the host's working hours, while a user is active on the host, or after a write to
///   the coordinator has failed.
/// - A process is terminated once, and killed only after `gracePeriod`, then at every tick until it exits.
/// - A lost connection stops no worker, and does not abort a shutdown in progress.
package struct AgentStateMachine {
  package enum Phase: Equatable {
    /// Waits for `agent.lock`. A previous agent with a lost connection may still hold it, and can be killed safely.
    case locking

    /// Waits until the workers that were started with another configuration have exited.
    case stoppingOutdatedWorkers(deadline: Duration)

    /// Tells the coordinator which workers have kept running.
    case adoptingWorkers

    case running
    case stopping(deadline: Duration, removesFiles: Bool)
    case ended(ExitReason)
  }

  package enum ExitReason: Equatable {
    case lockTimedOut
    case disconnected

    /// The workers were stopped on request. Their files are the checkpoints and logs on the host.
    case stopped(removesFiles: Bool)
  }

  package enum Input {
    case lockBusy

    /// The agent has the lock, and has found running workers. `outdated` ones were started with another configuration.
    case locked(current: [String], outdated: [String])

    case adopted
    case hostPolled(HostAvailability)

    /// The worker's restart delay has passed, and its cores or GPUs are reserved.
    case ready(worker: String)

    case exited(worker: String)
    case stopRequested(removesFiles: Bool)
    case disconnected
    case tick
  }

  package enum Action: Equatable {
    case terminatePreviousAgent
    case killPreviousAgent
    case report(HostAvailability)
    case start(worker: String)
    case terminate(worker: String)
    case kill(worker: String)

    /// Warn if workers cannot reach the coordinator's port.
    case checkConnection
  }

  private enum WorkerState {
    case running(since: Duration)
    case terminating(killTime: Duration)
  }

  /// The time that a worker has to save a checkpoint.
  private static let gracePeriod = Duration.seconds(8)

  /// The time limit for stopping workers: a process that waits for a disk or a file server survives even SIGKILL.
  private static let stopTimeout = gracePeriod + .seconds(1)

  /// The time after which a running worker should be connected. A rejected or crashing one exits sooner.
  /// The check is repeated at this interval, since a firewall may begin to block the port at any time.
  private static let connectionTimeout = Duration.seconds(15)

  /// The time that a previous agent has to exit before it is killed.
  private static let agentGracePeriod = Duration.seconds(2)

  private static let lockTimeout = Duration.seconds(10)

  package private(set) var phase = Phase.locking
  private var processes: [String: WorkerState] = [:]
  private var availability = HostAvailability.available
  private var lastConnectionCheck = Duration.zero

  /// Whether a report could not be written. The agent ends at the next tick, unless a pending command starts a
  /// shutdown.
  private var hasReportFailed = false

  package init() {}

  var isRunning: Bool { phase == .running }
  var mayRestartWorkers: Bool { if case .stopping = phase { false } else { true } }

  /// Reaping deletes a worker's PID file, which the next agent needs to report an exit that this one cannot.
  package var mayReapWorkers: Bool { !(isRunning && hasReportFailed) }

  package mutating func reportDidFail() {
    hasReportFailed = true
  }

  package func isTerminating(_ worker: String) -> Bool {
    if case .terminating = processes[worker] { true } else { false }
  }

  /// Handles an input, and returns the actions to perform. `now` is the time since the agent was started.
  package mutating func step(_ input: Input, at now: Duration) -> [Action] {
    defer { advancePhase(at: now) }
    switch (input, phase) {
    case (.lockBusy, .locking) where now < Self.lockTimeout:
      return [now < Self.agentGracePeriod ? .terminatePreviousAgent : .killPreviousAgent]
    case (.lockBusy, .locking):
      phase = .ended(.lockTimedOut)
    case (.locked(let current, let outdated), .locking):
      phase = .stoppingOutdatedWorkers(deadline: now + Self.stopTimeout)
      for worker in current + outdated {
        processes[worker] = .running(since: now)
      }
      return terminate(outdated, at: now)
    case (.adopted, .adoptingWorkers):
      phase = .running
    case (.hostPolled(let observed), .running):
      let reports: [Action] = observed == availability ? [] : [.report(observed)]
      availability = observed
      return observed == .available ? reports : reports + terminate(processes.keys.sorted(), at: now)
    case (.ready(let worker), .running)
    where processes[worker] == nil && availability == .available && !hasReportFailed:
      processes[worker] = .running(since: now)
      return [.start(worker: worker)]
    case (.exited(let worker), _):
      processes[worker] = nil
    case (.stopRequested(let removesFiles), .running):
      phase = .stopping(deadline: now + Self.stopTimeout, removesFiles: removesFiles)
      return terminate(processes.keys.sorted(), at: now)
    case (.disconnected, .stopping), (.disconnected, .ended):
      break
    case (.disconnected, _):
      phase = .ended(.disconnected)
    case (.tick, .running) where hasReportFailed:
      phase = .ended(.disconnected)
    case (.tick, _):
      return expireTimers(at: now)
    // Stop requests are read only after the startup, so one that is ignored here has followed another.
    case (.lockBusy, _), (.locked, _), (.adopted, _), (.hostPolled, _), (.ready, _), (.stopRequested, _):
      break
    }
    return []
  }

  private mutating func terminate(_ workers: [String], at now: Duration) -> [Action] {
    let running = workers.filter { !isTerminating($0) }
    for worker in running {
      processes[worker] = .terminating(killTime: now + Self.gracePeriod)
    }
    return running.map(Action.terminate)
  }

  private mutating func expireTimers(at now: Duration) -> [Action] {
    var actions: [Action] = []
    for (worker, process) in processes.sorted(by: { $0.key < $1.key }) {
      switch process {
      case .terminating(let killTime) where now >= killTime:
        actions.append(.kill(worker: worker))
      case .running(let start) where now - max(start, lastConnectionCheck) >= Self.connectionTimeout:
        lastConnectionCheck = now
        actions.append(.checkConnection)
      case .terminating, .running: break
      }
    }
    return actions
  }

  private mutating func advancePhase(at now: Duration) {
    let areStopped = !processes.keys.contains(where: isTerminating)
    switch phase {
    case .stoppingOutdatedWorkers(let deadline) where areStopped || now >= deadline:
      phase = .adoptingWorkers
    case .stopping(let deadline, let removesFiles) where areStopped || now >= deadline:
      phase = .ended(.stopped(removesFiles: removesFiles))
    case .locking, .stoppingOutdatedWorkers, .adoptingWorkers, .running, .stopping, .ended: break
    }
  }
}
