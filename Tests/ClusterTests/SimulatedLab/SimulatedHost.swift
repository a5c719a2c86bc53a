import Cluster
import Coordination
import Foundation
import Launchers

/// A host of a `SimulatedLab`, with the real state machines of its agent and its workers.
final class SimulatedHost {
  struct Process {
    var machine: WorkerStateMachine
    let identity: PeerIdentity

    /// The attempt in training, and the seconds of work that are left.
    var training: (attempt: TrialAttempt, seconds: Double)?

    var wasSignalled = false
  }

  static let trialSeconds = 10.0

  let name: String
  let workerNames: [String]

  /// The factor by which its trials take longer.
  let slowness: Double

  var agent: AgentStateMachine?
  var agentLastSeen = Duration.zero
  var processes: [String: Process] = [:]
  var isPaused = false
  var reachesCoordinator = true

  /// The time at which `isPaused` has last changed.
  var pauseChange = Duration.zero

  /// Another study of the user, which needs one core for one trial.
  var otherStudy: (arrival: Duration, start: Duration?)?

  /// What the lab has yet to deliver to the host's state machine, and to the coordinator.
  var reports: [AgentReport] = []
  var messages: [(WorkerMessage, PeerIdentity)] = []

  private var shares = MachineShares()
  private var processCount = 0

  init(name: String, workers: Int, slowness: Double) {
    self.name = name
    self.slowness = slowness
    workerNames = (1...workers).map { "\(name)-\($0)" }
  }

  private var reservation: ResourceReservation {
    ResourceReservation(cores: workerNames.count, threads: 1, isRequired: true)
  }

  var isTraining: Bool { processes.values.contains { $0.training != nil } }

  /// Replaces the agent. One without workers stops those that it finds.
  func startAgent(hasWorkers: Bool, at now: Duration) {
    agent = AgentStateMachine(workers: hasWorkers ? workerNames : [], directory: "/")
    let running = processes.keys.sorted()
    step(.locked(current: hasWorkers ? running : [], outdated: hasWorkers ? [] : running), at: now)
  }

  /// Lets the agent and the workers do what is due.
  func advance(by interval: Duration, to now: Duration) {
    if agent?.phase == .adoptingWorkers { step(.adopted, at: now) }
    var conditions = HostConditions()
    if isPaused { conditions.availability = .paused(user: "bob", until: "") }
    step(.hostPolled(conditions), at: now)
    if let demand = agent?.demand(at: now) {
      agentLastSeen = now
      step(.granted(shares.update(demand, of: name, for: reservation, at: now)), at: now)
    }
    step(.tick, at: now)
    advanceOtherStudy(to: now)
    for worker in processes.keys.sorted() {
      if now - agentLastSeen >= Worker.agentTimeout { terminate(worker, at: now) }
      train(worker, for: interval, at: now)
      drive(worker, at: now) { $0.tick(at: now) }
    }
  }

  func step(_ input: AgentStateMachine.Input, at now: Duration) {
    for action in agent?.step(input, at: now) ?? [] {
      switch action {
      case .start(let worker): start(worker, at: now)
      case .terminate(let worker): terminate(worker, at: now)
      case .kill(let worker): end(worker, .killed, at: now)
      case .yield(let worker): processes[worker]?.machine.yield(at: now)
      case .report(let availability, let count): reports.append(.state(availability, workerCount: count))
      case .checkConnection: step(reachesCoordinator ? .coordinatorFound : .coordinatorNotFound, at: now)
      case .killPreviousAgent: break
      }
    }
    guard case .ended(let reason) = agent?.phase else { return }
    if case .stopped(let removesFiles) = reason { reports.append(removesFiles ? .cleanedUp : .stopped) }
    agent = nil
  }

  func terminate(_ worker: String, at now: Duration) {
    processes[worker]?.wasSignalled = true
    drive(worker, at: now) { $0.leave(.drained(reason: "signal"), at: now) }
  }

  func end(_ worker: String, _ ending: WorkerEnding, at now: Duration) {
    guard let process = processes.removeValue(forKey: worker) else { return }
    if ending == .killed, agent?.isTerminating(worker) == false {
      reports.append(.exited(identity: process.identity.description, description: "killed", crash: nil))
    }
    step(.exited(worker: worker, ending), at: now)
  }

  /// Passes an input to a worker's state machine, and performs its actions.
  func drive(_ worker: String, at now: Duration, _ input: (inout WorkerStateMachine) -> [WorkerAction]) {
    guard var process = processes[worker] else { return }
    let actions = input(&process.machine)
    processes[worker] = process
    for action in actions {
      switch action {
      case .send(let message): messages.append((message, process.identity))
      case .start(let assignment): processes[worker]?.training = (assignment.attempt, Self.trialSeconds)
      case .cancel(let attempt):
        processes[worker]?.training = nil
        drive(worker, at: now) { $0.didStop(attempt, at: now) }
      case .exit(.yielded): end(worker, .yielded, at: now)
      case .exit: end(worker, process.wasSignalled ? .killed : .dismissed, at: now)
      default: break
      }
    }
  }

  private func advanceOtherStudy(to now: Duration) {
    guard let (arrival, start) = otherStudy else { return }
    let hasEnded = start.map { now - $0 > .seconds(Self.trialSeconds) } ?? false
    let demand = MachineShares.Demand(
      runningCount: start == nil || hasEnded ? 0 : 1, readyCount: start == nil ? 1 : 0, hasPendingTrials: start == nil)
    let hasStarted = shares.update(demand, of: "other", for: reservation, at: now).startCount > 0
    otherStudy = hasEnded ? nil : (arrival, hasStarted ? now : start)
  }

  private func start(_ worker: String, at now: Duration) {
    precondition(processes[worker] == nil, "\(worker) is started twice")
    processCount += 1
    let profile = Hello(build: "b", threads: 1, name: worker, host: name, machineID: name, pid: processCount)
    processes[worker] = Process(
      machine: WorkerStateMachine(profile: profile, timing: Timing(), seed: UInt64(processCount), now: now),
      identity: PeerIdentity("\(worker)-\(processCount)"))
  }

  private func train(_ worker: String, for interval: Duration, at now: Duration) {
    guard let (attempt, before) = processes[worker]?.training else { return }
    let seconds = before - interval / .seconds(slowness)
    processes[worker]?.training = seconds > 0 ? (attempt, seconds) : nil
    let result = ResultReport(attempt: attempt, requestNumber: 0, digest: "d", kind: .done, payload: Data())
    let fraction = 1 - seconds / Self.trialSeconds
    drive(worker, at: now) {
      seconds > 0
        ? $0.didProgress(attempt, fraction: fraction, description: "", at: now) : $0.didFinish(result, at: now)
    }
  }
}
