import Cluster
import Files
import Foundation
import Processes
import ZeroMQ

/// Starts, restarts and stops the workers of a host for `heatsweep run --hosts`, and enforces the rules of the host.
///
/// Reads its configuration and commands as lines from standard input, and writes reports as lines to standard output.
/// If that connection is lost, it goes on alone until the next agent takes over, which finds the workers by their
/// `AgentWorker.Record` files. This event loop collects the inputs of an `AgentStateMachine`, and performs its actions.
package final class HostAgent {
  /// The interval for polling the logs, the host and a previous agent's workers, which produce no events.
  private static let tickMilliseconds: Int32 = 200

  /// The time that the last reports may take.
  private static let flushTimeout = Duration.seconds(3)

  private let configuration: AgentConfiguration
  private let files: HostFiles
  private let start = ContinuousClock.now
  private var connection: AgentConnection
  private var monitor: HostMonitor

  /// The plan for the latest test of the GPUs, and its claim on the host; `nil` until the host has been available.
  private var current: (plan: WorkerPlan, gpus: UsableGPUs?, shares: MachineSharesFile)?

  private var stateMachine: AgentStateMachine
  private var lock: FileLock?
  private var wasCoordinatorReachable = true
  private var lastExit = ""

  /// The workers of the configuration, and any others that previous agents have recorded. Loaded under the lock.
  private var workers: [AgentWorker] = []

  private var directory: URL { files.directory }
  private var lockFile: String { directory.appending(path: "agent.lock").path }
  private var keyFile: String { directory.appending(path: "\(configuration.host).key").path }
  private var now: Duration { ContinuousClock.now - start }

  /// Blocks until the configuration has arrived on standard input, and returns its agent; `nil` if the input ends
  /// first.
  /// - Parameter base: heatsweep's working directory on the host. It has a directory per study in `sweeps/`.
  package static func awaitConfiguration(directory base: URL) throws -> HostAgent? {
    var connection = AgentConnection()
    while connection.isOpen {
      try connection.receive()
      guard let line = try connection.nextLine() else { continue }
      return HostAgent(try AgentConfiguration(validating: line), connection: connection, base: base)
    }
    return nil
  }

  private init(_ configuration: AgentConfiguration, connection: AgentConnection, base: URL) {
    self.configuration = configuration
    self.connection = connection
    files = HostFiles(configuration, in: base)
    monitor = HostMonitor(configuration, directory: files.directory)
    stateMachine = AgentStateMachine(workers: configuration.workers.map(\.name), directory: base.path)
  }

  /// Returns when the workers were stopped on request.
  /// - Throws: `HeatsweepError` if the agent ends for another reason.
  package func run() throws {
    // In a Unix session of its own, the agent survives that of ssh.
    setsid()
    signal(SIGPIPE, SIG_IGN)
    let signals = try SignalPipe([SIGTERM, SIGINT, SIGHUP, SIGCHLD])
    try directory.makeDirectory()
    defer { flushReports() }
    let reason = try runEventLoop(signals)
    current?.shares.release()
    switch reason {
    case .lockTimedOut: throw HeatsweepError("\(lockFile): locked by another process")
    case .terminated: throw HeatsweepError("heatsweep was told to exit there")
    case .noWorkerIsLeft: throw HeatsweepError("all its workers have failed: \(lastExit)")
    case .stopped(let removesFiles):
      flushReports()
      if removesFiles { try files.remove() }
      connection.send(removesFiles ? .cleanedUp : .stopped)
    }
  }

  private func runEventLoop(_ signals: SignalPipe) throws -> AgentStateMachine.ExitReason {
    while true {
      let phase = stateMachine.phase
      switch phase {
      case .locking: try acquireLock()
      case .adoptingWorkers: try adoptWorkers()
      case .stoppingOutdatedWorkers, .running, .stopping: try superviseWorkers()
      case .ended(let reason): return reason
      }
      try step(.tick)
      // A new phase begins without waiting.
      if stateMachine.phase == phase { try waitForEvents(signals) }
    }
  }

  private func step(_ input: AgentStateMachine.Input) throws {
    for action in stateMachine.step(input, at: now) {
      switch action {
      case .killPreviousAgent:
        guard !FileLock.isHeldOnOtherMachine(lockFile) else {
          throw HeatsweepError("\(lockFile): locked by an agent on another machine; give this host another `name`")
        }
        if let holder = FileLock.holder(lockFile), holder > 0 { kill(holder, SIGKILL) }
      case .report(let availability, let count): connection.send(.state(availability, workerCount: count))
      case .start(let name): try startWorker(named: name)
      case .yield(let name): worker(named: name)?.signal(Worker.yieldSignal)
      case .terminate(let name): worker(named: name)?.signal(SIGTERM)
      case .kill(let name): worker(named: name)?.kill()
      case .checkConnection: try step(checkConnection() ? .coordinatorFound : .coordinatorNotFound)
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

  /// Reports the workers that have not kept running, so that their trials are requeued.
  private func adoptWorkers() throws {
    for worker in workers where !worker.isRunning {
      connection.send(.absent(name: worker.name, identity: worker.previousIdentity))
    }
    if !configuration.workers.isEmpty {
      try SecretFile.write(configuration.key, to: keyFile)
      if let folder = configuration.cacheFolder { try files.adoptCache(folder) }
    }
    try step(.adopted)
  }

  private func superviseWorkers() throws {
    try reapWorkers()
    // Commands that arrive during the startup wait until it is over.
    while stateMachine.phase == .running, let line = try connection.nextLine() {
      // The coordinator runs the same build, so it sends no unknown commands.
      if let command = AgentCommand(rawValue: String(decoding: line, as: UTF8.self)) { try step(.command(command)) }
    }
    if !connection.isOpen { try step(.disconnected) }
    if let conditions = try monitor.poll(at: now) {
      if conditions.availability == .available { adoptPlan() }
      try step(.hostPolled(conditions))
    }
    let demand = stateMachine.demand(at: now)
    if let grant = current?.shares.update(demand) { try step(.granted(grant)) }
    sendLogs()
  }

  private func adoptPlan() {
    let gpus = monitor.planFinder.gpus
    guard let plan = monitor.planFinder.plan, current == nil || current?.gpus != gpus else { return }
    current?.shares.release()
    current = (plan, gpus, MachineSharesFile(id: directory.path, reservation: plan.share))
    let notes = [gpus?.hasProblem == true ? gpus?.line : nil, plan.memoryNote].compactMap(\.self)
    if !notes.isEmpty { connection.send(.notice(notes.joined(separator: "; "))) }
  }

  // MARK: Inputs

  private func waitForEvents(_ signals: SignalPipe) throws {
    var entries = [
      pollfd(fd: connection.isOpen ? STDIN_FILENO : -1, events: Int16(POLLIN), revents: 0),
      pollfd(fd: connection.hasUnsentReports ? STDOUT_FILENO : -1, events: Int16(POLLOUT), revents: 0),
      pollfd(fd: signals.readEnd, events: Int16(POLLIN), revents: 0),
    ]
    guard poll(&entries, nfds_t(entries.count), Self.tickMilliseconds) >= 0 || errno == EINTR else {
      throw HeatsweepError("poll: \(String(cString: strerror(errno)))")
    }
    if entries[0].revents != 0 { try connection.receive() } else { connection.closeIfSilent() }
    // SIGCHLD only wakes up the event loop, which then reaps the worker. SIGHUP comes with the end of a login.
    if signals.receiveSignals().contains(where: [SIGTERM, SIGINT].contains) { try step(.terminated) }
  }

  private func reapWorkers() throws {
    for worker in workers {
      guard let exit = worker.reap() else { continue }
      lastExit = exit.description
      // A worker that has left on request has signed off, and its exit must not count against its trial.
      if !stateMachine.isTerminating(worker.name), ![.yielded, .dismissed].contains(exit.ending) {
        connection.send(.exited(identity: exit.identity.description, description: lastExit, crash: exit.crash))
      }
      try step(.exited(worker: worker.name, exit.ending))
    }
  }

  // MARK: Actions

  private func worker(named name: String) -> AgentWorker? {
    workers.first { $0.name == name }
  }

  private func startWorker(named name: String) throws {
    guard let worker = worker(named: name), let settings = worker.settings, let plan = current?.plan else { return }
    try worker.start(
      configuration, device: plan.device, digest: configuration.digest(of: settings), keyFile: keyFile,
      lockFile: lockFile)
  }

  // MARK: Reports

  private func sendLogs() {
    connection.flush()
    for worker in workers {
      guard let settings = worker.settings, connection.isWritable else { continue }
      worker.log.rewindIfTruncated()
      // Encoded as Base64, half of the maximum length still fits into a line.
      while connection.isWritable, let bytes = worker.log.readNewBytes(maxCount: AgentReport.maxLineLength / 2),
        !bytes.isEmpty
      {
        connection.send(.log(worker: settings.number, bytes: bytes))
      }
    }
  }

  private func flushReports() {
    let deadline = now + Self.flushTimeout
    sendLogs()
    while connection.hasUnsentReports, now < deadline {
      usleep(10_000)
      sendLogs()
    }
  }

  /// Returns whether the coordinator's port can be reached, and reports it if that is no longer so.
  private func checkConnection() -> Bool {
    guard let endpoint = try? Endpoint(configuration.endpoint), case .tcp(_, let port) = endpoint.transport
    else { return false }
    // If no worker is connected, a test connection shows whether the network is the cause.
    let error = ConnectionTable.hasConnection(toPort: port) ? nil : endpoint.connectionError
    if let error, wasCoordinatorReachable {
      connection.send(.unreachable(reason: "its workers cannot reach \(configuration.endpoint) (\(error))"))
    }
    wasCoordinatorReachable = error == nil
    return error == nil
  }
}
