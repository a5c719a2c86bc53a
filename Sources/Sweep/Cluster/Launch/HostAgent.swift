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
/// records.
package final class HostAgent {
  private let configuration: AgentConfiguration
  private let directory: URL
  private let start = ContinuousClock.now
  private var input = LineBuffer(limit: 4 << 20)
  private var workers: [AgentWorker] = []
  private var userActivity = UserActivity()

  /// The reason why no workers may run at the moment; empty if they may.
  private var restriction = ""

  private var hasCheckedConnection = false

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
    let lock = try acquireLock()
    defer { withExtendedLifetime(lock) {} }
    try findRunningWorkers()
    let keyFile = directory.appending(path: "\(configuration.host).key").path
    if !workers.isEmpty { try SecretFile.write(configuration.key, to: keyFile) }
    while try waitForInput(signals) {
      let command = try input.next().flatMap { AgentCommand(rawValue: String(decoding: $0, as: UTF8.self)) }
      switch command {
      case .stop:
        stopWorkers(workers)
        return
      case .finish:
        stopWorkers(workers)
        try? FileManager.default.removeItem(at: directory)
        // Removes the study's directory if it is empty. Hosts with the same home directory may still have files there.
        rmdir(directory.deletingLastPathComponent().path)
        return
      case .resetFailures:
        for worker in workers {
          worker.slot.resetFailures()
        }
      case nil: break
      }
      reap(workers, mayRestart: true)
      updateRestriction()
      if restriction.isEmpty {
        try startDueWorkers(keyFile)
      } else {
        for worker in workers {
          worker.stop(at: now)
        }
      }
      sendLogs()
      checkConnection()
    }
  }

  /// Stops workers that the configuration no longer contains or that were started with another configuration. Reports
  /// which workers are running, and which are not, so that their trials need not wait for a timeout.
  private func findRunningWorkers() throws {
    let digests = Dictionary(try configuration.workers.map { ($0.name, try configuration.digest(of: $0)) }) { $1 }
    let recorded = try AgentWorker.recorded(in: directory)
    stopWorkers(recorded.filter { $0.isRunning && $0.record?.configurationDigest != digests[$0.slot.name] })
    workers = configuration.workers.map {
      AgentWorker(number: $0.number, name: $0.name, directory: directory, logOffset: $0.logOffset)
    }
    let unrecorded = workers.filter { worker in !recorded.contains { $0.slot.name == worker.slot.name } }
    for worker in recorded + unrecorded where !worker.isRunning {
      report(.absent(name: worker.slot.name, identity: worker.formerIdentity))
    }
    updateRestriction()
    for worker in workers where worker.isRunning {
      report(.started(worker: worker.number))
    }
  }

  /// Makes this the host's only agent. An older agent may still be waiting on a lost connection, and has no state to
  /// lose.
  private func acquireLock() throws -> FileLock {
    let path = directory.appending(path: "agent.lock").path
    for attempt in 0..<500 {
      if let lock = try FileLock.acquire(path) { return lock }
      if let holder = FileLock.holder(path), holder > 0 { kill(holder, attempt < 100 ? SIGTERM : SIGKILL) }
      usleep(20_000)
    }
    throw HeatsweepError("\(path): locked by another process")
  }

  private func updateRestriction() {
    guard !workers.isEmpty else { return }
    let old = restriction
    restriction = ""
    if let hours = configuration.hours, !hours.contains(minute: WorkingHours.currentMinute) {
      restriction = "runs workers only at \(hours)"
    } else if configuration.isIdleOnly, let user = userActivity.activeUser(at: now) {
      restriction = "\(user) is using it"
    }
    updateShares()
    if restriction != old { report(.restriction(reason: restriction)) }
  }

  /// Acquires the parts of the host that have become free, or leaves them to other studies while no workers may run.
  private func updateShares() {
    guard restriction.isEmpty else {
      for worker in workers {
        worker.slot.releaseShare()
      }
      return
    }
    let readyCount = workers.count { $0.slot.acquire(configuration.share) || $0.isRunning }
    if readyCount == 0 {
      restriction = "waiting, since \(configuration.share?.otherUse ?? "another study is using it")"
    }
  }

  private func startDueWorkers(_ keyFile: String) throws {
    for (worker, settings) in zip(workers, configuration.workers) where worker.slot.isStartDue(at: now) {
      guard worker.slot.acquire(configuration.share) else { continue }
      try worker.start(settings, configuration, key: keyFile, at: now)
      report(.started(worker: worker.number))
    }
  }

  private func stopWorkers(_ workers: [AgentWorker]) {
    // The deadline is later than the time at which `AgentWorker.stop` kills a process.
    let deadline = now + .seconds(9)
    while workers.contains(where: \.isRunning), now < deadline {
      for worker in workers {
        worker.stop(at: now)
      }
      usleep(50_000)
      reap(workers, mayRestart: false)
    }
    sendLogs()
  }

  /// Waits up to 200 ms for commands and signals. Returns whether the agent should continue.
  private func waitForInput(_ signals: SignalPipe) throws -> Bool {
    var entries = [STDIN_FILENO, signals.readEnd].map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
    poll(&entries, 2, 200)
    // SIGCHLD, the exit of a worker, only ends the wait: the caller then checks all workers.
    if entries[1].revents != 0, signals.receiveSignals().contains(where: { $0 != SIGCHLD }) { return false }
    return try entries[0].revents == 0 || input.fill(from: STDIN_FILENO)
  }

  private func reap(_ workers: [AgentWorker], mayRestart: Bool) {
    for worker in workers {
      guard let exit = worker.reap(at: now, mayRestart: mayRestart) else { continue }
      report(
        .exited(
          worker: worker.number, identity: exit.identity.description, description: exit.description,
          crash: exit.crash, isClean: exit.isClean, willRestart: worker.slot.nextStart != nil))
    }
  }

  private func sendLogs() {
    for worker in workers {
      while let bytes = worker.log.next() {
        report(.log(worker: worker.number, bytes: bytes))
      }
    }
  }

  /// Reports, at most once, that workers cannot reach the coordinator's port. After 15 seconds, a worker that is
  /// rejected or crashes has exited.
  private func checkConnection() {
    guard !hasCheckedConnection, workers.contains(where: { $0.isRunning && now - $0.slot.startTime >= .seconds(15) })
    else { return }
    hasCheckedConnection = true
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

/// The first line of the agent's standard input, as a JSON object. Contains secret keys, so it must not be passed as an
/// argument.
struct AgentConfiguration: Codable, Equatable {
  struct Worker: Codable, Equatable {
    var number: Int
    var name: String

    /// The size in bytes of the part of its log that was transferred already.
    var logOffset: UInt64
  }

  /// The name of the study's directory on hosts. It contains a directory per host, since hosts may share a home
  /// directory.
  var studyDirectoryName: String

  var host: String
  var endpoint: String

  /// The content of the key file that all workers of the host use.
  var key: String

  /// The workers to run; empty if the agent should only stop workers.
  var workers: [Worker]

  var threads: Int
  var device: DeviceSetting
  var python: String
  var environment: [String: String]

  /// The hours in which workers may run; see `LaunchHost` for this and the following settings.
  var hours: WorkingHours?

  var isIdleOnly = false
  var nice = 0
  var share: MachineShare?

  /// Remains valid if another host with the same home directory replaces the file, unlike the path in `/proc/self/exe`.
  static var programPath: String { CommandLine.arguments[0] }

  /// The end of the shell script that starts a worker: executes its command line, `"$@"`.
  var workerScript: String {
    guard nice > 0 else { return "exec \"$@\" </dev/null" }
    // If the kernel schedules Unix sessions as groups (autogroup), the nice value of a process matters only within its
    // session.
    return "{ echo \(nice) >/proc/$$/autogroup; } 2>/dev/null; exec nice -n \(nice) \"$@\" </dev/null"
  }

  /// A digest of everything that a worker is started with. Workers with another digest have to be restarted.
  func digest(of worker: Worker) throws -> String {
    var configuration = self
    configuration.workers = [worker]
    // Workers keep running if only their log has grown.
    configuration.workers[0].logOffset = 0
    // The agent applies these settings while workers are running.
    configuration.hours = nil
    configuration.isIdleOnly = false
    configuration.share = nil
    let encoder = JSONEncoder()
    encoder.outputFormatting = .sortedKeys
    return sha256(try encoder.encode(configuration) + Data(Self.programPath.utf8))
  }
}

package enum AgentCommand: String {
  case stop

  /// Stop the workers and remove their files, since the study is complete or the host was removed from the host file.
  case finish

  /// Forgets the failures of the workers; see `Launcher.handle`.
  case resetFailures = "reset-failures"
}

/// A line of the agent's standard output, as a JSON object. `worker` is the worker's number in the configuration.
package enum AgentReport: Codable, Equatable {
  /// The reason why no workers may run at the moment has changed. It is empty if they may.
  case restriction(reason: String)

  /// A worker is running. It may have been running before the agent was started.
  case started(worker: Int)

  /// No process of this worker is left from earlier agents. `identity` identifies the last such process, if it is
  /// known.
  case absent(name: String, identity: String?)

  case log(worker: Int, bytes: Data)

  /// A worker has exited; see `WorkerSlot.ExitReport`. `willRestart` says whether the agent will restart it.
  case exited(worker: Int, identity: String, description: String, crash: String?, isClean: Bool, willRestart: Bool)

  /// A problem to be displayed that does not stop the workers.
  case warning(reason: String)

  /// The maximum length of a line in bytes, so that a host cannot exhaust the memory of the coordinator's machine.
  static let maxLineLength = 131_072
}

/// A worker process that a `HostAgent` started. It keeps running when the agent exits, and the host's next agent finds
/// it by its `Record`.
final class AgentWorker {
  /// Identifies a running process, and what it was started with. Stored in a file next to the worker's log.
  struct Record: Codable {
    var processID: pid_t

    /// The process's start time in clock ticks, since process IDs are reused.
    var startTicks: String

    var identity: String
    var configurationDigest: String

    fileprivate var isAlive: Bool { AgentWorker.startTicks(of: processID) == startTicks }
  }

  let number: Int
  private let directory: URL
  let slot: WorkerSlot
  var log: LogFollower
  private(set) var record: Record?

  /// The identity of the process that an earlier agent has recorded, even if it has ended.
  private(set) var formerIdentity: String?

  /// Whether this agent started the process and therefore can get its exit status.
  private var isChild = false

  /// The time at which the process is killed; `nil` if it was not told to exit.
  private var killTime: Duration?

  /// - Parameter number: counts from 1; 0 for a process that will only be inspected or stopped.
  init(number: Int = 0, name: String, directory: URL, logOffset: UInt64 = 0) {
    self.number = number
    self.directory = directory
    slot = WorkerSlot(name: name, in: directory)
    log = LogFollower(path: slot.logPath, offset: logOffset)
    guard let bytes = FileManager.default.contents(atPath: recordPath),
      let record = try? JSONDecoder().decode(Record.self, from: bytes)
    else { return }
    formerIdentity = record.identity
    guard record.isAlive else { return }
    self.record = record
    slot.recordStart(of: record.processID, as: PeerIdentity(record.identity), at: .zero)
  }

  private static let recordSuffix = ".process"

  private var recordPath: String { directory.appending(path: slot.name + Self.recordSuffix).path }

  /// Returns the workers that have a record in the directory. They include workers that the agent's configuration no
  /// longer contains, and workers that have ended unnoticed.
  static func recorded(in directory: URL) throws -> [AgentWorker] {
    try FileManager.default.contentsOfDirectory(atPath: directory.path).filter { $0.hasSuffix(recordSuffix) }
      .map { AgentWorker(name: String($0.dropLast(recordSuffix.count)), directory: directory) }
  }

  var isRunning: Bool { record != nil }

  /// Starts the process in a new Unix session, so that it survives the end of the ssh connection.
  func start(
    _ settings: AgentConfiguration.Worker, _ configuration: AgentConfiguration, key keyFile: String, at now: Duration
  ) throws {
    let identity = slot.makeIdentity()
    let command = [
      AgentConfiguration.programPath, "worker", "--connect", configuration.endpoint, "--threads",
      "\(configuration.threads)", "--device", configuration.device.rawValue, "--python", configuration.python, "--name",
      slot.name, "--identity", identity.description, "--directory", directory.path, "--key", keyFile,
    ]
    // Backtraces need a program of the Swift toolchain, which is not copied to hosts.
    let environment = ["SWIFT_BACKTRACE": "enable=no"].merging(configuration.environment) { $1 }
    // The shell waits for a line of input before it executes the worker, since the next agent would not find a worker
    // without a record.
    let (readEnd, writeEnd) = try makePipe(isBlocking: true)
    defer {
      for end in [readEnd, writeEnd] {
        close(end)
      }
    }
    let process = try ChildProcess.spawn(
      command: ["/bin/sh", "-c", "read -r go || exit 1; \(configuration.workerScript)", "sh"] + command,
      standardInput: readEnd, environment: environment, log: slot.logPath, startsNewSession: true)
    let record = Record(
      processID: process, startTicks: Self.startTicks(of: process) ?? "", identity: identity.description,
      configurationDigest: try configuration.digest(of: settings))
    try DurableFile.write(JSONEncoder().encode(record), to: recordPath)
    _ = "go\n".withCString { write(writeEnd, $0, strlen($0)) }
    self.record = record
    isChild = true
    slot.recordStart(of: process, as: identity, at: now)
  }

  func reap(at now: Duration, mayRestart: Bool) -> WorkerSlot.ExitReport? {
    guard let record else { return nil }
    // `nil` while the process is running, and always for a process that an earlier agent started.
    let status = ChildProcess.exitStatus(of: record.processID)
    guard status != nil || (!isChild && !record.isAlive) else { return nil }
    let wasStopped = killTime != nil
    self.record = nil
    killTime = nil
    try? FileManager.default.removeItem(atPath: recordPath)
    return slot.recordExit(
      status, at: now, mayRestart: mayRestart && (wasStopped || status != .exited(0)), wasStopped: wasStopped)
  }

  /// Tells the process to save a checkpoint and exit. Must be called until it has exited: kills it after eight seconds.
  func stop(at now: Duration) {
    guard let record, record.isAlive else { return }
    if killTime == nil {
      killTime = now + .seconds(8)
      kill(record.processID, SIGTERM)
    } else if let killTime, now >= killTime {
      kill(-record.processID, SIGKILL)
    }
  }

  /// Returns the time at which a process started, in clock ticks; `nil` if the process has exited, even if it is still
  /// a zombie.
  private static func startTicks(of process: pid_t) -> String? {
    let text = try? String(contentsOfFile: "/proc/\(process)/stat", encoding: .utf8)
    // The fields are read from the third one on, since the second one, a name in parentheses, may itself contain spaces
    // and parentheses.
    let fields = text?.split(separator: ")").last?.split(separator: " ") ?? []
    let startTimeIndex = 19
    guard fields.count > startTimeIndex else { return nil }
    let isZombie = fields[0] == "Z"
    return isZombie ? nil : String(fields[startTimeIndex])
  }
}

/// The kernel's table of TCP connections, which shows whether workers are connected to their coordinator.
package enum ConnectionTable {
  /// - Parameter table: lines such as `0: 0100007F:9C40 D12F12C6:15B3 01 ...`: number, local and remote address, and
  ///   state (01 if established).
  package static func hasConnection(toPort port: Int, in table: String) -> Bool {
    table.contains(String(format: ":%04X 01 ", port))
  }

  /// Whether there is an established connection to the port of `tcp://HOST:PORT`, at any address.
  package static func hasConnection(to endpoint: String) -> Bool {
    let port = endpoint.split(separator: ":").last.flatMap { Int($0) } ?? 0
    return ["tcp", "tcp6"].contains { name in
      // The kernel returns only about 27 lines per read. Foundation's other functions would stop after the first read.
      let table = try? FileHandle(forReadingAtPath: "/proc/self/net/\(name)")?.readToEnd()
      return hasConnection(toPort: port, in: String(decoding: table ?? Data(), as: UTF8.self))
    }
  }
}

/// Reads a log file in chunks while it grows.
struct LogFollower {
  let path: String
  var offset: UInt64

  /// The next chunk, or `nil` if there is nothing new. Starts over if the file was truncated.
  mutating func next() -> Data? {
    guard let file = FileHandle(forReadingAtPath: path), let size = try? file.seekToEnd(), size != offset else {
      return nil
    }
    if size < offset { offset = 0 }
    // A chunk of this size, encoded as Base64, fits into `AgentReport.maxLineLength`.
    guard (try? file.seek(toOffset: offset)) != nil, let bytes = try? file.read(upToCount: 65_536) else { return nil }
    offset += UInt64(bytes.count)
    return bytes
  }
}
