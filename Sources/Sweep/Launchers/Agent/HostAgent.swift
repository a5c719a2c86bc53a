import Cluster
import Coordination
import Files
import Foundation
import Processes
import ZeroMQ

/// Starts, restarts and stops the workers of a host while `heatsweep run --hosts`, on the coordinator's machine, is
/// connected to it through ssh.
///
/// Reads its configuration and commands as lines from standard input, and writes reports as lines to standard output.
/// If the connection is lost, the agent exits, but its workers keep running, and the next agent finds them by their
/// records. This is the event loop; `AgentStateMachine` decides.
package final class HostAgent {
  /// The interval for polling the logs, the host's users and adopted workers, which produce no events.
  private static let tickMilliseconds: Int32 = 200

  private let configuration: AgentConfiguration
  private let directory: URL
  private let start = ContinuousClock.now
  private var input = LineBuffer(limit: 4 << 20)
  private var userActivity = UserActivity()
  private var machine = AgentStateMachine()
  private var lock: FileLock?

  /// The workers that previous agents have recorded; empty after `adoptWorkers`.
  private var previousWorkers: [AgentWorker] = []

  /// The workers of the configuration, in its order; empty before `adoptWorkers`.
  private var workers: [AgentWorker] = []

  private var lockFile: String { directory.appending(path: "agent.lock").path }

  private var keyFile: String { directory.appending(path: "\(configuration.host).key").path }

  private var now: Duration { ContinuousClock.now - start }

  private var hasEnded: Bool { if case .ended = machine.phase { true } else { false } }

  /// Returns `nil` if standard input ends without a configuration.
  /// - Parameter base: this program's directory on the host, which contains a directory per study.
  package init?(directory base: URL) throws {
    var line: Data?
    while line == nil {
      guard try input.fill(from: STDIN_FILENO) else { return nil }
      line = try input.next()
    }
    guard let configuration = line.flatMap({ try? JSONDecoder().decode(AgentConfiguration.self, from: $0) }) else {
      throw HeatsweepError("the first line of standard input: expected the configuration of an agent of this version")
    }
    guard configuration.studyDirectoryName.isSafeFileName, configuration.host.isSafeFileName,
      configuration.workers.allSatisfy({ $0.name.isSafeFileName })
    else { throw HeatsweepError("agent configuration: expected names of letters, digits, '.', '_' and '-' only") }
    self.configuration = configuration
    directory = base.appending(path: "sweeps/\(configuration.studyDirectoryName)/\(configuration.host)")
  }

  package func run() throws {
    signal(SIGPIPE, SIG_IGN)
    let signals = try SignalPipe([SIGTERM, SIGHUP, SIGCHLD])
    try directory.makeDirectory(mode: 0o700)
    // After a disconnection, no more workers are reaped, so that the next agent can report their exits.
    while !hasEnded {
      if machine.phase == .locking { try acquireLock() }
      try reapWorkers()
      try step(.tick)
      if machine.phase == .running { try readCommands() }
      if machine.phase == .running { try observeHost() }
      sendLogs()
      if !hasEnded { try waitForEvents(signals) }
    }
    if machine.phase == .ended(.lockTimedOut) { throw HeatsweepError("\(lockFile): locked by another process") }
    guard machine.phase == .ended(.removingFiles) else { return }
    try? FileManager.default.removeItem(at: directory)
    // This removes the study's directory only if no host with the same home directory still has files there.
    rmdir(directory.deletingLastPathComponent().path)
  }

  private func step(_ input: AgentStateMachine.Input) throws {
    for action in machine.step(input, at: now) {
      switch action {
      case .terminateOlderAgent: signalOlderAgent(SIGTERM)
      case .killOlderAgent: signalOlderAgent(SIGKILL)
      case .adoptWorkers: try adoptWorkers()
      case .report(let availability): report(.availability(availability))
      case .start(let name): try startWorker(named: name)
      case .terminate(let name): worker(named: name)?.terminate()
      case .kill(let name): worker(named: name)?.kill()
      case .checkConnection: checkConnection()
      }
    }
  }

  // MARK: Inputs

  private func waitForEvents(_ signals: SignalPipe) throws {
    // In the other phases, commands wait in the pipe.
    let descriptors = [signals.readEnd] + (machine.phase == .running ? [STDIN_FILENO] : [])
    var entries = descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
    poll(&entries, nfds_t(entries.count), Self.tickMilliseconds)
    // SIGCHLD, the exit of a worker, only ends the wait.
    let isTerminated = signals.receiveSignals().contains { $0 != SIGCHLD }
    let hasInput = entries.contains { $0.fd == STDIN_FILENO && $0.revents != 0 }
    if try isTerminated || (hasInput && !input.fill(from: STDIN_FILENO)) { try step(.disconnected) }
  }

  private func acquireLock() throws {
    lock = try FileLock.acquire(lockFile)
    guard lock != nil else { return try step(.lockBusy) }
    let digests = Dictionary(try configuration.workers.map { ($0.name, try configuration.digest(of: $0)) }) { $1 }
    previousWorkers = try AgentWorker.recorded(in: directory)
    let running = previousWorkers.filter(\.isRunning)
    let current = running.filter { $0.record?.configurationDigest == digests[$0.slot.name] }.map(\.slot.name)
    try step(.locked(current: current, outdated: running.map(\.slot.name).filter { !current.contains($0) }))
  }

  private func readCommands() throws {
    while let line = try input.next() {
      switch AgentCommand(rawValue: String(decoding: line, as: UTF8.self)) {
      case .stop: try step(.stopRequested(.keepingFiles))
      case .stopAndCleanUp: try step(.stopRequested(.removingFiles))
      case .resetFailures:
        for worker in workers {
          worker.slot.resetFailures()
        }
      case nil: break
      }
    }
  }

  private func reapWorkers() throws {
    for worker in previousWorkers {
      if reap(worker) != nil { try step(.exited(worker: worker.slot.name)) }
    }
    for (worker, settings) in zip(workers, configuration.workers) where !hasEnded {
      guard let exit = reap(worker) else { continue }
      report(
        .exited(
          worker: settings.number, identity: exit.identity.description, description: exit.description,
          crash: exit.crash, isClean: exit.isClean, willRestart: worker.slot.nextStart != nil))
      try step(.exited(worker: settings.name))
    }
  }

  private func reap(_ worker: AgentWorker) -> WorkerSlot.ExitReport? {
    worker.reap(at: now, mayRestart: machine.phase == .running, wasStopped: machine.isTerminating(worker.slot.name))
  }

  private func observeHost() throws {
    let (availability, reserved) = reserveResources()
    try step(.observed(availability, ready: reserved.filter { $0.isStartDue(at: now) }.map(\.name)))
  }

  /// Reserves the cores or GPUs that have become free, or releases them for other studies while no workers may run.
  /// - Returns: the state of the host, and the workers that have the resources to run.
  private func reserveResources() -> (availability: HostAvailability, reserved: [WorkerSlot]) {
    guard !workers.isEmpty else { return (.available, []) }
    let availability = availabilityByPolicy
    guard availability == .available else {
      for worker in workers {
        worker.slot.releaseShare()
      }
      return (availability, [])
    }
    let reserved = workers.map(\.slot).filter { $0.acquire(configuration.share) }
    let canRun = !reserved.isEmpty || workers.contains(where: \.isRunning)
    return (canRun ? .available : .occupied(use: configuration.share?.otherUse), reserved)
  }

  private var availabilityByPolicy: HostAvailability {
    if let hours = configuration.hours, !hours.contains(minute: WorkingHours.currentMinute) {
      return .outside(hours: hours)
    }
    if configuration.isIdleOnly, let user = userActivity.activeUser(at: now) { return .inUse(user: user) }
    return .available
  }

  // MARK: Actions

  private func worker(named name: String) -> AgentWorker? {
    (previousWorkers + workers).first { $0.slot.name == name }
  }

  private func signalOlderAgent(_ signal: Int32) {
    if let holder = FileLock.holder(lockFile), holder > 0 { kill(holder, signal) }
  }

  private func adoptWorkers() throws {
    workers = configuration.workers.map { AgentWorker(name: $0.name, directory: directory, logOffset: $0.logOffset) }
    let names = (previousWorkers + workers).map(\.slot.name).uniqued()
    for name in names where !workers.contains(where: { $0.slot.name == name && $0.isRunning }) {
      report(.absent(name: name, identity: worker(named: name)?.previousIdentity))
      try step(.exited(worker: name))
    }
    previousWorkers = []
    if !workers.isEmpty { try SecretFile.write(configuration.key, to: keyFile) }
    try step(.observed(reserveResources().availability, ready: []))
    for (worker, settings) in zip(workers, configuration.workers) where worker.isRunning {
      report(.started(worker: settings.number))
    }
  }

  private func startWorker(named name: String) throws {
    for (worker, settings) in zip(workers, configuration.workers) where settings.name == name {
      try worker.start(settings, configuration, key: keyFile, at: now)
      report(.started(worker: settings.number))
    }
  }

  private func sendLogs() {
    for (worker, settings) in zip(workers, configuration.workers) {
      worker.log.rewindIfTruncated()
      // Encoded as Base64, half of the maximum length still fits into a line.
      while let bytes = worker.log.newBytes(maxCount: AgentReport.maxLineLength / 2), !bytes.isEmpty {
        report(.log(worker: settings.number, bytes: bytes))
      }
    }
  }

  private func checkConnection() {
    guard !ConnectionTable.hasConnection(to: configuration.endpoint),
      let error = (try? Endpoint(configuration.endpoint))?.connectionError
    else { return }
    report(
      .warning(
        reason: "its workers cannot reach \(configuration.endpoint) (\(error)); open that port in the firewall, or set "
          + "`tunnel: true` in the host file"))
  }

  private func report(_ report: AgentReport) {
    do {
      try FileHandle.standardOutput.write(contentsOf: JSONEncoder().encode(report) + Data("\n".utf8))
    } catch {
      // A disconnection only changes the phase, and has no actions.
      _ = machine.step(.disconnected, at: now)
    }
  }
}
