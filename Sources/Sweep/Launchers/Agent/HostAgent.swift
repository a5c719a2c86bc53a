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
  private var input = LineBuffer(maxLineLength: 4 << 20)
  private var userActivity = UserActivity()
  private var machine = AgentStateMachine()
  private var lock: FileLock?

  /// Whether a report could not be written. The event loop passes this on to the state machine.
  private var isConnectionLost = false

  /// The workers that previous agents have recorded, until `adoptWorkers` has taken over those that may keep running.
  private var recordedWorkers: [AgentWorker] = []

  /// The workers that this agent supervises, in the order of `configuration.workers`.
  private var workers: [AgentWorker] = []

  private var lockFile: String { directory.appending(path: "agent.lock").path }
  private var keyFile: String { directory.appending(path: "\(configuration.host).key").path }
  private var now: Duration { ContinuousClock.now - start }

  /// Returns `nil` if standard input ends without a configuration.
  /// - Parameter base: heatsweep's working directory on the host, which contains a directory per study.
  package init?(directory base: URL) throws {
    var line: Data?
    while line == nil {
      guard try input.readStandardInput() else { return nil }
      line = try input.next()
    }
    guard let configuration = line.flatMap({ try? JSONDecoder().decode(AgentConfiguration.self, from: $0) }) else {
      throw HeatsweepError("the first line of standard input: expected the configuration of an agent of this version")
    }
    let names = [configuration.studyDirectoryName, configuration.host] + configuration.workers.map(\.name)
    if let name = names.first(where: { !$0.isSafeFileName }) {
      throw HeatsweepError("agent configuration: expected a plain file name, found '\(name.sanitized())'")
    }
    self.configuration = configuration
    directory = base.appending(path: "sweeps/\(configuration.studyDirectoryName)/\(configuration.host)")
  }

  /// Returns when the workers were stopped on request, or the connection is lost.
  package func run() throws -> AgentStateMachine.ExitReason {
    signal(SIGPIPE, SIG_IGN)
    let signals = try SignalPipe([SIGTERM, SIGHUP, SIGCHLD])
    try directory.makeDirectory(mode: 0o700)
    try replacePreviousAgent(signals)
    if machine.phase == .running { try adoptWorkers() }
    let reason = try superviseWorkers(signals)
    guard reason != .lockTimedOut else { throw HeatsweepError("\(lockFile): locked by another process") }
    if reason == .stopped(removesFiles: true) {
      try? FileManager.default.removeItem(at: directory)
      // This removes the study's directory only if no host with the same home directory still has files there.
      rmdir(directory.deletingLastPathComponent().path)
    }
    return reason
  }

  /// Takes the lock, and stops the workers that were started with another configuration.
  private func replacePreviousAgent(_ signals: SignalPipe) throws {
    while machine.isStarting {
      if machine.phase == .locking { try acquireLock() }
      for worker in recordedWorkers where machine.isStarting {
        let exit = worker.reap(at: now, mayRestart: false, wasStopped: machine.isTerminating(worker.name))
        if exit != nil { try step(.exited(worker: worker.name)) }
      }
      try step(.tick)
      if machine.isStarting { try waitForEvents(signals) }
    }
  }

  /// Takes over the running workers. Reports those that are not running, so that their trials are requeued at once.
  private func adoptWorkers() throws {
    workers = configuration.workers.map { AgentWorker(name: $0.name, directory: directory, logOffset: $0.logOffset) }
    let runningNames = workers.filter(\.isRunning).map(\.name)
    for name in (recordedWorkers + workers).map(\.name).uniqued() where !runningNames.contains(name) {
      report(.absent(name: name, identity: worker(named: name)?.previousIdentity))
      try step(.exited(worker: name))
    }
    recordedWorkers = []
    if !workers.isEmpty { try SecretFile.write(configuration.key, to: keyFile) }
    // No worker is passed as ready, so that only the availability is reported before the adopted workers are.
    try step(.hostPolled(reserveResources().availability, ready: []))
    for settings in configuration.workers where runningNames.contains(settings.name) {
      report(.started(worker: settings.number))
    }
  }

  private func superviseWorkers(_ signals: SignalPipe) throws -> AgentStateMachine.ExitReason {
    while true {
      if let reason = machine.exitReason { return reason }
      try reapWorkers()
      try step(.tick)
      if machine.phase == .running { try readCommands() }
      if machine.phase == .running { try pollHost() }
      sendLogs()
      if isConnectionLost { try step(.disconnected) }
      if machine.exitReason == nil { try waitForEvents(signals) }
    }
  }

  private func step(_ input: AgentStateMachine.Input) throws {
    for action in machine.step(input, at: now) {
      switch action {
      case .terminatePreviousAgent: signalPreviousAgent(SIGTERM)
      case .killPreviousAgent: signalPreviousAgent(SIGKILL)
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
    // If a signal interrupts `poll`, no entry has events, as after a timeout.
    poll(&entries, nfds_t(entries.count), Self.tickMilliseconds)
    // SIGCHLD only wakes up the event loop, which then reaps the worker.
    let isTerminated = signals.receiveSignals().contains { $0 != SIGCHLD }
    let hasInput = entries.contains { $0.fd == STDIN_FILENO && $0.revents != 0 }
    if try isTerminated || (hasInput && !input.readStandardInput()) { try step(.disconnected) }
  }

  private func acquireLock() throws {
    lock = try FileLock.acquire(lockFile)
    guard lock != nil else { return try step(.lockBusy) }
    let digests = Dictionary(try configuration.workers.map { ($0.name, try configuration.digest(of: $0)) }) { $1 }
    recordedWorkers = try AgentWorker.recorded(in: directory)
    let running = recordedWorkers.filter(\.isRunning)
    let current = running.filter { $0.record?.configurationDigest == digests[$0.name] }.map(\.name)
    try step(.locked(current: current, outdated: running.map(\.name).filter { !current.contains($0) }))
  }

  private func readCommands() throws {
    while let line = try input.next() {
      switch AgentCommand(rawValue: String(decoding: line, as: UTF8.self)) {
      case .stop: try step(.stopRequested(removesFiles: false))
      case .stopAndCleanUp: try step(.stopRequested(removesFiles: true))
      case .resetFailures:
        for worker in workers {
          worker.slot.resetFailures()
        }
      case nil: break  // The coordinator runs the same build, so it sends no unknown commands.
      }
    }
  }

  private func reapWorkers() throws {
    for (worker, settings) in zip(workers, configuration.workers) {
      let mayRestart = machine.phase == .running
      // Reaping deletes the record, which the next agent needs to report an exit that this one cannot report.
      if mayRestart, isConnectionLost { return }
      let wasStopped = machine.isTerminating(worker.name)
      guard let exit = worker.reap(at: now, mayRestart: mayRestart, wasStopped: wasStopped) else { continue }
      report(
        .exited(
          worker: settings.number, identity: exit.identity.description, description: exit.description,
          crash: exit.crash, isClean: exit.isClean, willRestart: worker.slot.nextStart != nil))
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
        worker.slot.releaseReservation()
      }
      return (availability, [])
    }
    let reserved = workers.map(\.slot).filter { $0.acquire(configuration.share) }
    let canRun = !reserved.isEmpty || workers.contains(where: \.isRunning)
    return (canRun ? .available : .occupied(use: configuration.share?.occupancyDescription), reserved)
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
    (recordedWorkers + workers).first { $0.name == name }
  }

  private func signalPreviousAgent(_ signal: Int32) {
    if let holder = FileLock.holder(lockFile), holder > 0 { kill(holder, signal) }
  }

  /// Starts no worker if the connection is lost, since nothing would supervise it after this agent's exit.
  private func startWorker(named name: String) throws {
    guard !isConnectionLost, let index = workers.firstIndex(where: { $0.name == name }) else { return }
    let settings = configuration.workers[index]
    try workers[index].start(configuration, digest: configuration.digest(of: settings), keyFile: keyFile, at: now)
    report(.started(worker: settings.number))
  }

  private func sendLogs() {
    for (worker, settings) in zip(workers, configuration.workers) {
      worker.log.rewindIfTruncated()
      // Encoded as Base64, half of the maximum length still fits into a line.
      while let bytes = worker.log.readNewBytes(maxCount: AgentReport.maxLineLength / 2), !bytes.isEmpty {
        report(.log(worker: settings.number, bytes: bytes))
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

extension LineBuffer {
  /// Appends the result of one `read`, which may block. Returns `false` if the connection is closed or broken.
  fileprivate mutating func readStandardInput() throws -> Bool {
    var chunk = [UInt8](repeating: 0, count: 65_536)
    let count = read(STDIN_FILENO, &chunk, chunk.count)
    if count < 0 { return errno == EINTR || errno == EAGAIN }
    try append(chunk[..<count])
    return count > 0
  }
}
