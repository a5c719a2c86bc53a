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
/// `AgentWorker.Record` files. This is the event loop; `AgentStateMachine` decides.
package final class HostAgent {
  /// The interval for polling the logs, user activity and a previous agent's workers, which produce no events.
  private static let tickMilliseconds: Int32 = 200

  private let configuration: AgentConfiguration
  private let directory: URL
  private let start = ContinuousClock.now
  private var input = LineBuffer(limit: 4 << 20)
  private var userActivity = UserActivity()
  private var machine = AgentStateMachine()
  private var lock: FileLock?

  /// Whether a report could not be written. The event loop passes this on to the state machine.
  private var isConnectionLost = false

  /// The workers that previous agents have recorded, until `adoptWorkers` replaces them by those of the configuration.
  private var workers: [AgentWorker] = []

  private var lockFile: String { directory.appending(path: "agent.lock").path }

  private var keyFile: String { directory.appending(path: "\(configuration.host).key").path }

  private var now: Duration { ContinuousClock.now - start }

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
    while true {
      if machine.phase == .locking { try acquireLock() }
      try reapWorkers()
      try step(.tick)
      if machine.phase == .running { try readCommands() }
      if machine.phase == .running { try pollHost() }
      sendLogs()
      if isConnectionLost { try step(.disconnected) }
      if machine.exitReason == nil { try waitForEvents(signals) }
      if let reason = machine.exitReason { return try finish(reason) }
    }
  }

  private func finish(_ reason: AgentStateMachine.ExitReason) throws {
    switch reason {
    case .lockTimedOut: throw HeatsweepError("\(lockFile): locked by another process")
    // The status 0 would tell the coordinator that the workers were stopped.
    case .disconnected: exit(EX_IOERR)
    case .keepingFiles: break
    case .removingFiles:
      try? FileManager.default.removeItem(at: directory)
      // This removes the study's directory only if no host with the same home directory still has files there.
      rmdir(directory.deletingLastPathComponent().path)
    }
  }

  private func step(_ input: AgentStateMachine.Input) throws {
    for action in machine.step(input, at: now) {
      switch action {
      case .terminatePreviousAgent: signalPreviousAgent(SIGTERM)
      case .killPreviousAgent: signalPreviousAgent(SIGKILL)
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
    // Commands are read only in the phase `running`. Until then, they stay in the pipe.
    let descriptors = [signals.readEnd] + (machine.phase == .running ? [STDIN_FILENO] : [])
    var entries = descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
    poll(&entries, nfds_t(entries.count), Self.tickMilliseconds)
    // SIGCHLD only wakes up the event loop, which then reaps the worker.
    let isTerminated = signals.receiveSignals().contains { $0 != SIGCHLD }
    let hasInput = entries.contains { $0.fd == STDIN_FILENO && $0.revents != 0 }
    if try isTerminated || (hasInput && !input.fill(from: STDIN_FILENO)) { try step(.disconnected) }
  }

  private func acquireLock() throws {
    lock = try FileLock.acquire(lockFile)
    guard lock != nil else { return try step(.lockBusy) }
    let digests = Dictionary(try configuration.workers.map { ($0.name, try configuration.digest(of: $0)) }) { $1 }
    workers = try AgentWorker.recorded(in: directory)
    let running = workers.filter(\.isRunning)
    let current = running.filter { $0.record?.configurationDigest == digests[$0.name] }.map(\.name)
    try step(.locked(current: current, outdated: running.map(\.name).filter { !current.contains($0) }))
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
    for worker in workers {
      let mayRestart = machine.phase == .running
      // Reaping deletes the record, which the next agent needs to report an exit that this one cannot report.
      if mayRestart, isConnectionLost { return }
      let wasStopped = machine.isTerminating(worker.name)
      guard let exit = worker.reap(at: now, mayRestart: mayRestart, wasStopped: wasStopped) else { continue }
      if let number = worker.settings?.number {
        report(
          .exited(
            worker: number, identity: exit.identity.description, description: exit.description, crash: exit.crash,
            isClean: exit.isClean, willRestart: worker.slot.nextStart != nil))
      }
      try step(.exited(worker: worker.name))
    }
  }

  private func pollHost() throws {
    let (availability, reserved) = reserveResources()
    try step(.hostPolled(availability, ready: reserved.filter { $0.isStartDue(at: now) }.map(\.name)))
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
    workers.first { $0.name == name }
  }

  private func signalPreviousAgent(_ signal: Int32) {
    if let holder = FileLock.holder(lockFile), holder > 0 { kill(holder, signal) }
  }

  /// Replaces the recorded workers by those of the configuration, and reports which of them are running.
  private func adoptWorkers() throws {
    let previous = workers
    workers = configuration.workers.map { AgentWorker(name: $0.name, directory: directory, settings: $0) }
    let known = previous + workers
    for name in known.map(\.name).uniqued() where worker(named: name)?.isRunning != true {
      report(.absent(name: name, identity: known.first { $0.name == name }?.previousIdentity))
      try step(.exited(worker: name))
    }
    if !workers.isEmpty { try SecretFile.write(configuration.key, to: keyFile) }
    // No worker is passed as ready, so that only the availability is reported before the adopted workers are.
    try step(.hostPolled(reserveResources().availability, ready: []))
    for settings in workers.filter(\.isRunning).compactMap(\.settings) {
      report(.started(worker: settings.number))
    }
  }

  /// Starts no worker if the connection is lost, since nothing would supervise it after this agent's exit.
  private func startWorker(named name: String) throws {
    guard !isConnectionLost, let worker = worker(named: name), let settings = worker.settings else { return }
    try worker.start(configuration, digest: configuration.digest(of: settings), keyFile: keyFile, at: now)
    report(.started(worker: settings.number))
  }

  private func sendLogs() {
    for worker in workers {
      guard let number = worker.settings?.number else { continue }
      worker.log.rewindIfTruncated()
      // Encoded as Base64, half of the maximum length still fits into a line.
      while let bytes = worker.log.newBytes(maxCount: AgentReport.maxLineLength / 2), !bytes.isEmpty {
        report(.log(worker: number, bytes: bytes))
      }
    }
  }

  private func checkConnection() {
    guard let endpoint = try? Endpoint(configuration.endpoint), case .tcp(_, let port) = endpoint.transport,
      !ConnectionTable.hasConnection(toPort: port), let error = endpoint.connectionError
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
      isConnectionLost = true
    }
  }
}
