import Cluster
import Files
import Foundation
import Processes
import ZeroMQ

/// Starts, restarts and stops the workers of a host while `heatsweep run --hosts`, on the coordinator's machine, is
/// connected to it through ssh.
///
/// Reads its configuration and commands as lines from standard input, and writes reports as lines to standard output.
/// If the connection is lost, the agent exits, but its workers keep running, and the next agent finds them by their
/// `AgentWorker.Record` files. This event loop collects the inputs of an `AgentStateMachine`, and performs its actions.
package final class HostAgent {
  /// The interval for polling the logs, user activity and a previous agent's workers, which produce no events.
  private static let tickMilliseconds: Int32 = 200

  private let configuration: AgentConfiguration
  private let directory: URL
  private let start = ContinuousClock.now
  private var input: LineBuffer
  private var userActivity = UserActivity()
  private var stateMachine = AgentStateMachine()
  private var lock: FileLock?
  private var wasCoordinatorReachable = true

  /// The workers of the configuration, and any others that previous agents have recorded. Loaded under the lock.
  private var workers: [AgentWorker] = []

  private var lockFile: String { directory.appending(path: "agent.lock").path }
  private var keyFile: String { directory.appending(path: "\(configuration.host).key").path }
  private var now: Duration { ContinuousClock.now - start }

  /// Blocks until the configuration has arrived on standard input, and returns its agent; `nil` if the input ends
  /// first.
  /// - Parameter base: heatsweep's working directory on the host. It has a directory per study in `sweeps/`.
  package static func awaitConfiguration(directory base: URL) throws -> HostAgent? {
    var input = LineBuffer(maxLineLength: 4 << 20)
    while try input.readStandardInput() {
      guard let line = try input.next() else { continue }
      return HostAgent(try AgentConfiguration(validating: line), input: input, base: base)
    }
    return nil
  }

  private init(_ configuration: AgentConfiguration, input: LineBuffer, base: URL) {
    self.configuration = configuration
    self.input = input
    directory = base.appending(path: "sweeps/\(configuration.studyDirectoryName)/\(configuration.host)")
  }

  /// Returns when the workers were stopped on request, or the connection is lost.
  package func run() throws -> AgentStateMachine.ExitReason {
    signal(SIGPIPE, SIG_IGN)
    let signals = try SignalPipe([SIGTERM, SIGHUP, SIGCHLD])
    try directory.makeDirectory(mode: 0o700)
    let reason = try runEventLoop(signals)
    guard reason != .lockTimedOut else { throw HeatsweepError("\(lockFile): locked by another process") }
    if reason == .stopped(removesFiles: true) {
      try? FileManager.default.removeItem(at: directory)
      // This removes the study's directory only if no host with the same home directory still has files there.
      rmdir(directory.deletingLastPathComponent().path)
    }
    return reason
  }

  private func runEventLoop(_ signals: SignalPipe) throws -> AgentStateMachine.ExitReason {
    while true {
      let phase = stateMachine.phase
      switch phase {
      case .locking: try acquireLock()
      case .stoppingOutdatedWorkers: try reapWorkers { _, _ in }  // `adoptWorkers` will report them as absent.
      case .adoptingWorkers: try adoptWorkers()
      case .running, .stopping: try superviseWorkers()
      case .ended(let reason): return reason
      }
      // A new phase begins without waiting.
      guard stateMachine.phase == phase else { continue }
      try step(.tick)
      try waitForEvents(signals)
    }
  }

  private func step(_ input: AgentStateMachine.Input) throws {
    for action in stateMachine.step(input, at: now) {
      switch action {
      case .terminatePreviousAgent: signalPreviousAgent(SIGTERM)
      case .killPreviousAgent: signalPreviousAgent(SIGKILL)
      case .report(let availability): report(.availability(availability))
      case .start(let name): try startWorker(named: name)
      case .terminate(let name): worker(named: name)?.terminate()
      case .kill(let name): worker(named: name)?.kill()
      case .checkConnection: warnIfCoordinatorIsUnreachable()
      }
    }
  }

  // MARK: Phases

  private func acquireLock() throws {
    lock = try FileLock.acquire(lockFile)
    guard lock != nil else { return try step(.lockBusy) }
    workers = try AgentWorker.load(configuration.workers, in: directory)
    let running = workers.filter(\.isRunning)
    let current = try running.filter { try $0.wasStarted(with: configuration) }.map(\.name)
    try step(.locked(current: current, outdated: running.map(\.name).filter { !current.contains($0) }))
  }

  /// Reports the workers that keep running as started, and the others as absent, so that their trials are requeued.
  private func adoptWorkers() throws {
    // The event loop repeats this phase until the host's availability is known.
    guard configuration.workers.isEmpty || pollAvailability() != nil else { return }
    for worker in workers where !worker.isRunning || !worker.isConfigured {
      report(.absent(name: worker.name, identity: worker.previousIdentity))
      try step(.exited(worker: worker.name))
    }
    resetFailures()
    if !configuration.workers.isEmpty { try SecretFile.write(configuration.key, to: keyFile) }
    try step(.adopted)
    // The availability is reported first, so that a host is not displayed as running while its workers are stopped.
    if let availability = reserveResources()?.availability { try step(.hostPolled(availability)) }
    for settings in workers.filter(\.isRunning).compactMap(\.settings) {
      report(.started(worker: settings.number))
    }
  }

  private func superviseWorkers() throws {
    try reapWorkers(onExit: reportExit)
    try readCommands()
    if stateMachine.isRunning { try pollHost() }
    sendLogs()
  }

  // MARK: Inputs

  private func waitForEvents(_ signals: SignalPipe) throws {
    // Commands that arrive during the startup stay in the pipe.
    let descriptors = [signals.readEnd] + (stateMachine.isRunning ? [STDIN_FILENO] : [])
    var entries = descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
    guard poll(&entries, nfds_t(entries.count), Self.tickMilliseconds) >= 0 || errno == EINTR else {
      throw HeatsweepError("poll: \(String(cString: strerror(errno)))")
    }
    // SIGCHLD only wakes up the event loop, which then reaps the worker.
    let wasSignalled = signals.receiveSignals().contains { $0 != SIGCHLD }
    let hasInput = entries.contains { $0.fd == STDIN_FILENO && $0.revents != 0 }
    if try wasSignalled || (hasInput && !input.readStandardInput()) { try step(.disconnected) }
  }

  private func readCommands() throws {
    while let line = try input.next() {
      switch AgentCommand(rawValue: String(decoding: line, as: UTF8.self)) {
      case .stop: try step(.stopRequested(removesFiles: false))
      case .stopAndCleanUp: try step(.stopRequested(removesFiles: true))
      case .resetFailures: resetFailures()
      case nil: break  // The coordinator runs the same build, so it sends no unknown commands.
      }
    }
  }

  private func reapWorkers(onExit: (AgentWorker, WorkerSlot.ExitReport) -> Void) throws {
    for worker in workers where stateMachine.mayReapWorkers {
      let wasStopped = stateMachine.isTerminating(worker.name)
      let exit = worker.reap(at: now, mayRestart: stateMachine.mayRestartWorkers, wasStopped: wasStopped)
      guard let exit else { continue }
      onExit(worker, exit)
      try step(.exited(worker: worker.name))
    }
  }

  private func pollHost() throws {
    guard let (availability, reserved) = reserveResources() else { return }
    try step(.hostPolled(availability))
    for worker in reserved where worker.slot.isStartDue(at: now) {
      try step(.ready(worker: worker.name))
    }
  }

  /// Reserves the cores or GPUs that have become free, or releases them for other studies while no workers may run.
  /// - Returns: the host's availability, and the workers that have their resources; `nil` while that is being checked.
  private func reserveResources() -> (availability: HostAvailability, reserved: [AgentWorker])? {
    let configured = workers.filter(\.isConfigured)
    guard !configured.isEmpty else { return (.available, []) }
    guard let availability = pollAvailability() else { return nil }
    guard availability == .available else {
      for worker in configured {
        worker.slot.releaseReservation()
      }
      return (availability, [])
    }
    let reservation = configuration.share
    let reserved = configured.filter { $0.slot.acquire(reservation) }
    let canRun = !reserved.isEmpty || configured.contains(where: \.isRunning)
    return (canRun ? .available : .occupied(use: reservation?.occupancyDescription), reserved)
  }

  /// Applies the settings `hours` and `idle_only` of the host file. Returns `nil` while user activity is being checked.
  private func pollAvailability() -> HostAvailability? {
    if let hours = configuration.hours, !hours.contains(minute: WorkingHours.currentMinute) {
      return .outside(hours: hours)
    }
    return configuration.isIdleOnly ? userActivity.poll(at: now) : .available
  }

  // MARK: Actions

  private func worker(named name: String) -> AgentWorker? {
    workers.first { $0.name == name }
  }

  private func signalPreviousAgent(_ signal: Int32) {
    if let holder = FileLock.holder(lockFile), holder > 0 { kill(holder, signal) }
  }

  private func startWorker(named name: String) throws {
    guard let worker = worker(named: name), let settings = worker.settings else { return }
    try worker.start(configuration, digest: configuration.digest(of: settings), keyFile: keyFile)
    report(.started(worker: settings.number))
  }

  private func resetFailures() {
    for worker in workers {
      worker.slot.resetFailures()
    }
  }

  // MARK: Reports

  private func reportExit(of worker: AgentWorker, _ exit: WorkerSlot.ExitReport) {
    guard let settings = worker.settings else { return }
    report(
      .exited(
        worker: settings.number, identity: exit.identity.description, description: exit.description,
        crash: exit.crash, isClean: exit.isClean, willRestart: worker.slot.nextStart != nil))
  }

  private func sendLogs() {
    for worker in workers {
      guard let settings = worker.settings else { continue }
      worker.log.rewindIfTruncated()
      // Encoded as Base64, half of the maximum length still fits into a line.
      while let bytes = worker.log.readNewBytes(maxCount: AgentReport.maxLineLength / 2), !bytes.isEmpty {
        report(.log(worker: settings.number, bytes: bytes))
      }
    }
  }

  private func warnIfCoordinatorIsUnreachable() {
    guard let endpoint = try? Endpoint(configuration.endpoint), case .tcp(_, let port) = endpoint.transport
    else { return }
    // If no worker is connected, a test connection shows whether the network is the cause.
    let error = ConnectionTable.hasConnection(toPort: port) ? nil : endpoint.connectionError
    defer { wasCoordinatorReachable = error == nil }
    guard let error, wasCoordinatorReachable else { return }
    report(.unreachable(reason: "its workers cannot reach \(configuration.endpoint) (\(error))"))
  }

  private func report(_ report: AgentReport) {
    do {
      try FileHandle.standardOutput.write(contentsOf: JSONEncoder().encode(report) + Data("\n".utf8))
    } catch {
      stateMachine.reportDidFail()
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
