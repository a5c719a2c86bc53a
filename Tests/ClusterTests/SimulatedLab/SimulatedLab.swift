import Cluster
import Coordination
import Foundation
import Launchers
import Processes
import Randomness

/// Runs the real state machines of a coordinator, its hosts, their agents and their workers under a virtual clock, with
/// the faults of a lab of desktops. Runs with the same seed are identical.
final class SimulatedLab {
  enum Fault: CaseIterable {
    case pause, lostSession, partition, removal, terminatedWorker, killedWorker, killedAgent, otherStudy
  }

  /// The coordinator's side of a host.
  private final class Link {
    enum Session {
      case none, checking, agent

      /// The process has exited, which its state machine has yet to learn.
      case lost
    }

    let host: SimulatedHost
    var machine: HostStateMachine
    var session = Session.none
    var loginsFailUntil = Duration.zero
    var partitionEnd = Duration.zero
    var goalChange = Duration.zero

    init(host: SimulatedHost, machine: HostStateMachine) {
      self.host = host
      self.machine = machine
    }
  }

  private static let interval = Duration.milliseconds(500)

  /// The time after which all hosts are listed, reachable and free, so that the study must end.
  private static let faultsEnd = Duration.seconds(240)

  /// The time within which a message reaches a worker, even if it has to register again.
  private static let reactionTime = Duration.seconds(3)

  private(set) var violations: [String] = []

  /// The faults that have hit a host while it was training without an ssh session.
  private(set) var faultsWithoutSession: Set<Fault> = []

  private let facts: String
  private let links: [Link]
  private var coordinator: CoordinatorStateMachine
  private var killCounts: [Int: Int] = [:]
  private var excludedNames: Set<String> = []
  private var random: SplitMix64
  private var now = Duration.zero

  /// - Parameter facts: the output of the preflight check of a host that has the bundle.
  init(seed: UInt64, bundle: ProgramBundle, facts: String) {
    var random = SplitMix64(seed: seed)
    links = (1...Int.random(in: 1...3, using: &random)).map { number in
      let slowness = number > 1 && Bool.random(using: &random) ? 10.0 : 1
      let host = SimulatedHost(name: "lab\(number)", workers: .random(in: 1...2, using: &random), slowness: slowness)
      let machine = HostStateMachine(
        host: HostSettings(name: host.name, address: host.name), bundle: bundle,
        coordinatorAddress: ("10.0.0.1", 5555), seed: random.next())
      return Link(host: host, machine: machine)
    }
    self.random = random
    self.facts = facts
    let welcome = Welcome(generation: 1, study: "s", fingerprint: "f", host: "h", directory: "/")
    coordinator = CoordinatorStateMachine(
      trials: (0..<24).map { StoredTrial(PlannedTrial(number: $0, id: "a-\($0)", payload: Data())) },
      configuration: .init(welcome: welcome, build: "b"), timing: Timing(), reattachmentTimeout: .seconds(30))
  }

  func run() {
    step(.start)
    while !coordinator.isComplete, violations.isEmpty {
      now += Self.interval
      for link in links {
        disturb(link)
        deliverMessages(of: link)
        advanceSession(of: link)
      }
      let excluded = links.map(\.machine).excludedKeyNames
      if excluded != excludedNames { step(.exclude(keyNames: excluded)) }
      excludedNames = excluded
      step(.tick)
      for link in links {
        link.host.reachesCoordinator = now >= link.partitionEnd
        link.host.advance(by: Self.interval, to: now)
        deliverMessages(of: link)
        check(link)
      }
      if now > .seconds(3000) { violations.append("the study does not end") }
    }
    // A trial whose workers are killed five times counts as their cause.
    for trial in coordinator.trials where trial.state == .failed && killCounts[trial.number, default: 0] < 5 {
      violations.append("\(trial.id) has failed: \(trial.stored.failureReason ?? "")")
    }
  }

  private func check(_ link: Link) {
    let host = link.host
    if host.isTraining, host.isPaused, now - host.pauseChange > (host.agent == nil ? Worker.agentTimeout : .zero) {
      violations.append("\(now): \(host.name) trains during a pause")
    }
    // A worker may have to register again before it delivers its result. One that is cut off must not wait for that.
    let trialEnd = Duration.seconds(SimulatedHost.trialSeconds * host.slowness + 60)
    if let (arrival, start) = host.otherStudy, start == nil, now - arrival > trialEnd {
      violations.append("\(now): another study does not start on \(host.name)")
    }
    // A worker that has lost its lease registers again after a backoff of up to 32 seconds.
    let delay = Self.reactionTime + (link.partitionEnd + .seconds(32) > link.goalChange ? .seconds(32) : .zero)
    if host.isTraining, link.machine.goal == .remove, now - max(link.goalChange, link.partitionEnd) > delay {
      violations.append("\(now): \(host.name) trains although it was removed")
    }
  }

  private func disturb(_ link: Link) {
    let host = link.host
    if now >= Self.faultsEnd {
      host.isPaused = false
      return perform(link.machine.setGoal(.run, at: now), on: link)
    }
    guard Double.random(in: 0..<1, using: &random) < 0.03, let fault = Fault.allCases.randomElement(using: &random)
    else { return }
    if host.isTraining, link.session != .agent { faultsWithoutSession.insert(fault) }
    let end = now + .seconds(Int.random(in: 1...120, using: &random))
    let worker = host.workerNames.randomElement(using: &random) ?? ""
    switch fault {
    case .pause:
      host.isPaused.toggle()
      host.pauseChange = now
    case .lostSession, .partition:
      link.loginsFailUntil = end
      if fault == .partition { link.partitionEnd = end }
      closeSession(of: link)
    case .removal:
      link.goalChange = now
      perform(link.machine.setGoal(link.machine.goal == .run ? .remove : .run, at: now), on: link)
    case .terminatedWorker: host.terminate(worker, at: now)
    case .killedWorker:
      if let trial = host.processes[worker]?.machine.attempt?.trialNumber { killCounts[trial, default: 0] += 1 }
      host.end(worker, .killed, at: now)
    case .killedAgent: host.agent = nil
    case .otherStudy: if host.otherStudy == nil { host.otherStudy = (now, nil) }
    }
  }

  private func closeSession(of link: Link) {
    if link.session == .agent { link.host.step(.disconnected, at: now) }
    if link.session != .none { link.session = .lost }
  }

  private func advanceSession(of link: Link) {
    for report in exchange(&link.host.reports, with: []) where link.session == .agent {
      perform(link.machine.handle(report, at: now), on: link)
    }
    if link.session == .checking || link.session == .lost || (link.session == .agent && link.host.agent == nil) {
      let output = link.session == .checking ? facts : ""
      let status = ExitStatus.exited(link.session == .lost ? 255 : 0)
      link.session = .none
      perform(link.machine.processExited(status, output: output, errors: "", at: now), on: link)
    }
    perform(link.machine.tick(at: now), on: link)
  }

  private func perform(_ actions: [HostAction], on link: Link) {
    let canLogIn = now >= max(link.loginsFailUntil, link.partitionEnd)
    for action in actions {
      switch action {
      case .runPreflightCheck: link.session = canLogIn ? .checking : .lost
      case .startAgent(let route, _):
        link.session = canLogIn ? .agent : .lost
        if canLogIn { link.host.startAgent(hasWorkers: route != nil, at: now) }
      case .send(let command) where link.session == .agent:
        // The workers of this simulation exit at once, so the agent is ready to read commands.
        link.host.step(.adopted, at: now)
        link.host.step(.command(command), at: now)
      case .kill: closeSession(of: link)
      case .workerExited(let identity, _, let crash): step(.workerExited(PeerIdentity(identity), crash: crash))
      default: break
      }
    }
  }

  private func deliverMessages(of link: Link) {
    while !link.host.messages.isEmpty {
      let (message, identity) = link.host.messages.removeFirst()
      guard now >= link.partitionEnd else { continue }
      if case .hello = message { link.machine.workerDidConnect() }
      step(.message(message, from: identity, keyName: link.host.name))
    }
  }

  private func step(_ input: CoordinatorStateMachine.Input) {
    for outgoing in coordinator.step(input, at: now).messages {
      for link in links where now >= link.partitionEnd {
        guard let worker = link.host.processes.first(where: { $0.value.identity == outgoing.recipient })?.key
        else { continue }
        if case .assign = outgoing.message, link.machine.goal == .remove, link.goalChange < now {
          violations.append("\(now): \(worker) gets a trial although its host was removed")
        }
        link.host.drive(worker, at: now) { [now] in $0.receive(outgoing.message, at: now) }
      }
    }
  }
}
