import Cluster
import Coordination
import Files
import Foundation
import Processes

/// A worker process that a `HostAgent` started. It keeps running when the host's next agent takes over, which finds it
/// by its `Record`.
final class AgentWorker {
  /// Identifies a running process, and what it was started with. Stored in a file next to the worker's log.
  struct Record: Codable {
    var processID: pid_t

    /// The start time in clock ticks, since process IDs are reused; `nil` if it exited before that could be read.
    var startTicks: String?

    var identity: String
    var configurationDigest: String

    fileprivate var isAlive: Bool { startTicks != nil && AgentWorker.startTicks(of: processID) == startTicks }
  }

  private static let recordSuffix = ".process"

  /// `nil` if the agent's configuration no longer contains the worker, so that it is only stopped.
  let settings: AgentConfiguration.Worker?

  private let recordPath: String
  private let directory: URL
  var log: LogReader

  private let slot: WorkerSlot

  /// The running process; `nil` if there is none.
  private(set) var record: Record?

  /// The `PeerIdentity` of the process that a previous agent has recorded, even if it has ended.
  private(set) var previousIdentity: String?

  /// Whether this agent started the process and therefore can get its exit status.
  private var isChild = false

  var name: String { slot.name }
  var isRunning: Bool { record != nil }

  /// Returns the configured workers, followed by all others that have a record in the directory.
  static func load(_ configured: [AgentConfiguration.Worker], in directory: URL) throws -> [AgentWorker] {
    let recordedNames = try FileManager.default.contentsOfDirectory(atPath: directory.path)
      .filter { $0.hasSuffix(recordSuffix) }.map { String($0.dropLast(recordSuffix.count)) }
    return (configured.map(\.name) + recordedNames).uniqued().map { name in
      AgentWorker(name: name, settings: configured.first { $0.name == name }, directory: directory)
    }
  }

  /// Adopts the process that a previous agent has recorded, if it is running. Its start time is taken to be the
  /// agent's.
  private init(name: String, settings: AgentConfiguration.Worker?, directory: URL) {
    self.settings = settings
    self.directory = directory
    recordPath = directory.appending(path: name + Self.recordSuffix).path
    slot = WorkerSlot(name: name, in: directory)
    log = LogReader(path: slot.logPath, offset: settings?.logOffset ?? 0)
    guard let bytes = FileManager.default.contents(atPath: recordPath),
      let record = try? JSONDecoder().decode(Record.self, from: bytes)
    else { return }
    previousIdentity = record.identity
    guard record.isAlive else { return }
    self.record = record
    slot.recordStart(of: record.processID, as: PeerIdentity(record.identity))
  }

  /// Returns whether the running process has this configuration, so that it need not be restarted.
  func wasStarted(with configuration: AgentConfiguration) throws -> Bool {
    guard let settings, let record else { return false }
    return try record.configurationDigest == configuration.digest(of: settings)
  }

  /// Starts the process in a new Unix session, which the kernel schedules as a group.
  func start(
    _ configuration: AgentConfiguration, device: DeviceSetting, digest: String, keyFile: String, lockFile: String
  ) throws {
    let identity = slot.makeIdentity()
    var command = [AgentConfiguration.programPath, "worker", "--connect", configuration.endpoint]
    command += ["--threads", "\(configuration.threads)", "--device", device.rawValue]
    command += ["--python", configuration.python, "--name", name, "--identity", identity.description]
    command += ["--directory", directory.path, "--key", keyFile, "--agent-lock", lockFile]
    if let limit = configuration.cacheLimit { command += ["--cache-limit", "\(limit)"] }
    if let folder = configuration.cacheFolder { command += ["--cache", folder.path] }
    // The shell waits for a line of input before it executes the worker, since the next agent would not find a worker
    // without a record.
    let (readEnd, writeEnd) = try makePipe(isBlocking: true)
    defer {
      close(readEnd)
      close(writeEnd)
    }
    let process = try ChildProcess.spawn(
      command: ["/bin/sh", "-c", "read -r go || exit 1; \(configuration.execCommand)", "sh"] + command,
      standardInput: readEnd, environment: configuration.environment, log: slot.logPath, startsNewSession: true)
    let record = Record(
      processID: process, startTicks: Self.startTicks(of: process), identity: identity.description,
      configurationDigest: digest)
    // If this throws, the pipe is closed without a line, so the shell exits.
    try DurableFile.write(JSONEncoder().encode(record), to: recordPath)
    _ = "go\n".withCString { write(writeEnd, $0, strlen($0)) }
    self.record = record
    isChild = true
    slot.recordStart(of: process, as: identity)
  }

  /// Returns how the process has ended; `nil` if it is running, or if there is none.
  func reap() -> WorkerSlot.ExitReport? {
    guard let record else { return nil }
    // The status is `nil` while the process is running, and always for a process that a previous agent started.
    let status = ChildProcess.exitStatus(of: record.processID)
    guard status != nil || (!isChild && !record.isAlive) else { return nil }
    self.record = nil
    try? FileManager.default.removeItem(atPath: recordPath)
    return slot.recordExit(status)
  }

  func signal(_ number: Int32) {
    if let record, record.isAlive { Glibc.kill(record.processID, number) }
  }

  /// Kills the process and its children.
  func kill() {
    if let record, record.isAlive { Glibc.kill(-record.processID, SIGKILL) }
  }

  /// Returns the time at which a process started, in clock ticks; `nil` if the process has exited, even if it is still
  /// a zombie.
  private static func startTicks(of process: pid_t) -> String? {
    ProcessStatus(process).flatMap { $0.isZombie ? nil : $0.startTicks }
  }
}
