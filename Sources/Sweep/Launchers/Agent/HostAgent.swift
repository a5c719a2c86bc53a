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
  /// Logs, the host's users and the workers of earlier agents wake no event loop, and are looked at this often.
  private static let tickMilliseconds: Int32 = 200

  private let configuration: AgentConfiguration
  private let directory: URL
  private let start = ContinuousClock.now
  private var input = LineBuffer(limit: 4 << 20)
  private var userActivity = UserActivity()
  private var machine = AgentStateMachine()
  private var lock: FileLock?

  /// The workers that earlier agents have recorded, until they are announced.
  private var formerWorkers: [AgentWorker] = []

  /// The workers of the configuration, from then on.
  private var workers: [AgentWorker] = []

  private var lockFile: String { directory.appending(path: "agent.lock").path }

  private var keyFile: String { directory.appending(path: "\(configuration.host).key").path }

  private var now: Duration { ContinuousClock.now - start }

  /// Fails if standard input ends without a configuration. `base`: this program's directory on the host, which contains
  /// a directory per study.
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
    while true {
      if machine.phase == .locking { try acquireLock() }
      try reapWorkers()
      try step(.tick)
      if machine.phase == .serving { try readCommands() }
      if machine.phase == .serving { try observeHost() }
      sendLogs()
      if case .ended(let ending) = machine.phase { return try end(ending) }
      try waitForEvents(signals)
      // The exit of a worker can no longer be reported, and is left to the next agent.
      if case .ended(let ending) = machine.phase { return try end(ending) }
    }
  }

  private func step(_ input: AgentStateMachine.Input) throws {
    for action in machine.step(input, at: now) {
      switch action {
      case .terminateOlderAgent: signalOlderAgent(SIGTERM)
      case .killOlderAgent: signalOlderAgent(SIGKILL)
      case .announceWorkers: try announceWorkers()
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
    let descriptors = [signals.readEnd] + (machine.phase == .serving ? [STDIN_FILENO] : [])
    var entries = descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
    poll(&entries, nfds_t(entries.count), Self.tickMilliseconds)
    // SIGCHLD, the exit of a worker, only ends the wait.
    let isTerminated = signals.receiveSignals().contains { $0 != SIGCHLD }
    let hasInput = entries.contains { $0.fd == STDIN_FILENO && $0.revents != 0 }
    if try isTerminated || (hasInput && !input.fill(from: STDIN_FILENO)) { try step(.disconnected) }
  }

  private func acquireLock() throws {
    lock = try FileLock.acquire(lockFile)
    guard lock != nil else { return try step(.lockRefused) }
    let digests = Dictionary(try configuration.workers.map { ($0.name, try configuration.digest(of: $0)) }) { $1 }
    formerWorkers = try AgentWorker.recorded(in: directory)
    let byIsCurrent = Dictionary(grouping: formerWorkers.filter(\.isRunning)) { worker in
      worker.record?.configurationDigest == digests[worker.slot.name]
    }.mapValues { $0.map(\.slot.name) }
    try step(.locked(current: byIsCurrent[true] ?? [], outdated: byIsCurrent[false] ?? []))
  }

  private func readCommands() throws {
    while let line = try input.next() {
      switch AgentCommand(rawValue: String(decoding: line, as: UTF8.self)) {
      case .stop: try step(.stopRequested(.keepingFiles))
      case .finish: try step(.stopRequested(.removingFiles))
      case .resetFailures:
        for worker in workers {
          worker.slot.resetFailures()
        }
      case nil: break
      }
    }
  }

  private func reapWorkers() throws {
    for worker in formerWorkers + workers {
      let name = worker.slot.name
      guard
        let exit = worker.reap(at: now, mayRestart: machine.phase == .serving, wasStopped: machine.isTerminating(name))
      else { continue }
      report(
        .exited(
          worker: worker.number, identity: exit.identity.description, description: exit.description,
          crash: exit.crash, isClean: exit.isClean, willRestart: worker.slot.nextStart != nil))
      try step(.exited(worker: name))
    }
  }

  private func observeHost() throws {
    let availability = acquireHost()
    let due = availability == .available ? workers.filter { $0.slot.isStartDue(at: now) } : []
    try step(.observed(availability, ready: due.filter { $0.slot.acquire(configuration.share) }.map(\.slot.name)))
  }

  /// Acquires the parts of the host that have become free, or leaves them to other studies while no workers may run.
  private func acquireHost() -> HostAvailability {
    guard !workers.isEmpty else { return .available }
    let availability = availabilityByLimits
    guard availability == .available else {
      for worker in workers {
        worker.slot.releaseShare()
      }
      return availability
    }
    let readyCount = workers.count { $0.slot.acquire(configuration.share) || $0.isRunning }
    return readyCount > 0 ? .available : .occupied(use: configuration.share?.otherUse)
  }

  private var availabilityByLimits: HostAvailability {
    if let hours = configuration.hours, !hours.contains(minute: WorkingHours.currentMinute) {
      return .outside(hours: hours)
    }
    if configuration.isIdleOnly, let user = userActivity.activeUser(at: now) { return .inUse(user: user) }
    return .available
  }

  // MARK: Actions

  private func worker(named name: String) -> AgentWorker? {
    (formerWorkers + workers).first { $0.slot.name == name }
  }

  private func signalOlderAgent(_ signal: Int32) {
    if let holder = FileLock.holder(lockFile), holder > 0 { kill(holder, signal) }
  }

  private func announceWorkers() throws {
    workers = configuration.workers.map {
      AgentWorker(number: $0.number, name: $0.name, directory: directory, logOffset: $0.logOffset)
    }
    let names = (formerWorkers + workers).map(\.slot.name).uniqued()
    for name in names where !workers.contains(where: { $0.slot.name == name && $0.isRunning }) {
      report(.absent(name: name, identity: worker(named: name)?.formerIdentity))
      try step(.exited(worker: name))
    }
    formerWorkers = []
    if !workers.isEmpty { try SecretFile.write(configuration.key, to: keyFile) }
    try step(.observed(acquireHost(), ready: []))
    for worker in workers where worker.isRunning {
      report(.started(worker: worker.number))
    }
  }

  private func startWorker(named name: String) throws {
    for (worker, settings) in zip(workers, configuration.workers) where settings.name == name {
      try worker.start(settings, configuration, key: keyFile, at: now)
      report(.started(worker: worker.number))
    }
  }

  private func end(_ ending: AgentStateMachine.Ending) throws {
    switch ending {
    case .lockedOut: throw HeatsweepError("\(lockFile): locked by another process")
    case .keepingFiles: break
    case .removingFiles:
      try? FileManager.default.removeItem(at: directory)
      // Removes the study's directory if it is empty. Hosts with the same home directory may still have files there.
      rmdir(directory.deletingLastPathComponent().path)
    }
  }

  private func sendLogs() {
    for worker in workers {
      while let bytes = worker.log.next() {
        report(.log(worker: worker.number, bytes: bytes))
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

  /// Exits if the connection is lost.
  private func report(_ report: AgentReport) {
    do {
      try FileHandle.standardOutput.write(contentsOf: JSONEncoder().encode(report) + Data("\n".utf8))
    } catch {
      exit(EX_IOERR)
    }
  }
}
