import Cluster
import Coordination
import Documents
import Files
import Foundation
import Processes
import ZeroMQ

/// Starts workers on the hosts of a host file through ssh: carries out the actions of a `HostStateMachine` per host.
package final class SSHLauncher: Launcher {
  private final class ManagedHost {
    var state: HostStateMachine
    var process: PipedProcess?
    var reportLines = LineBuffer(limit: AgentReport.maxLineLength)
    var finishedTrials = 0

    /// Whether a worker has exited since the agent last reset its count of failures.
    var hasFailures = false

    /// Whether one of its workers has connected to the coordinator.
    var hasJoined = false

    /// Whether its agent has reported that workers cannot connect, or that one has failed.
    var hasComplained = false

    var lastStatus: Event?

    /// The public key of the host's workers; `nil` without a valid key.
    var publicKey: String?

    /// Limits the number of messages that a faulty host can cause.
    var noticeLimiter = LogRateLimiter()

    init(_ state: HostStateMachine) {
      self.state = state
    }

    var settings: LaunchHost { state.host }
  }

  /// The file `launch.json` in the output directory, by which the next launch of the study finds its files on the
  /// hosts.
  private struct LaunchRecord: Codable {
    /// The study's ID on the hosts. It is random, because different users and studies may share a host.
    var sweepID = String(UUID().uuidString.lowercased().prefix(13))
  }

  private var hostFile: HostFile

  /// The device that the study requests. With `auto`, the host file decides.
  private let device: DeviceSetting

  /// The `--cache-limit` of the workers; `nil` for their default.
  private let cacheLimit: Double?

  private let bundle: ProgramBundle
  private let directory: URL
  private var studyDirectoryName = ""
  private let keyDirectory: KeyDirectory
  private var keysVersion: KeyDirectory.Version?

  /// The hosts that the launcher manages, including hosts that were removed from the host file.
  private var managedHosts: [ManagedHost] = []

  private var coordinatorAddress = (address: "", port: 0)

  /// Whether an earlier launch of the study may have left workers on the hosts.
  private var isResumed = false

  private var events: [LauncherEvent] = []
  private var nextPoll: Duration = .zero
  private var nextFileCheck: Duration = .zero
  private var isStopping = false

  package init(
    hostFile: HostFile, device: DeviceSetting, cacheLimit: Double? = nil, directory: URL, keys: KeyDirectory
  ) throws {
    self.hostFile = hostFile
    self.device = device
    self.cacheLimit = cacheLimit
    self.directory = directory
    self.keyDirectory = keys
    bundle = try ProgramBundle.current()
  }

  package var isRunning: Bool { managedHosts.contains { $0.process != nil } }

  package var hasWorkers: Bool { true }

  package var keepsWorkersOnTermination: Bool { false }

  /// Whether each host has a connected worker, or has said why not.
  package var haveHostsAnswered: Bool {
    managedHosts.allSatisfy { $0.hasJoined || $0.hasComplained || $0.state.isHeldUp || $0.state.goal != .run }
  }

  package var failure: String? {
    let hosts = managedHosts.filter { $0.state.goal != .leave }
    guard !hosts.isEmpty, !isStopping, hosts.allSatisfy({ $0.state.phase == .failed }) else { return nil }
    return "no host can run workers; see the messages above"
  }

  package var summary: [String] {
    managedHosts.map { "\($0.settings.name): finished \($0.finishedTrials.counted("trial"))" }
  }

  package func start(endpoint: String) throws {
    guard case .tcp(let address, let port) = try Endpoint(endpoint).transport else {
      throw HeatsweepError("\(endpoint): expected tcp://HOST:PORT, so that hosts can connect")
    }
    try directory.appending(path: "logs").makeDirectory()
    studyDirectoryName = try loadStudyDirectoryName()
    coordinatorAddress = (address, port)
    managedHosts = hosts.map(makeHost)
    try LaunchedHosts(directory: directory).write(hosts)
  }

  /// Ends the workers that a launch has left on its hosts, which save their checkpoints. The output directory must be
  /// locked.
  /// - Returns: a line for each host that could not be reached.
  package static func stopWorkers(leftIn directory: URL) throws -> [String] {
    guard let hostFile = try LaunchedHosts(directory: directory).read() else { return [] }
    return try SSHLauncher(hostFile: hostFile, device: .cpu, directory: directory, keys: .standard).haltHosts()
  }

  private func haltHosts() throws -> [String] {
    // ssh may exit before it has read its input.
    signal(SIGPIPE, SIG_IGN)
    studyDirectoryName = try loadStudyDirectoryName()
    isStopping = true
    managedHosts = hosts.map(makeHost)
    for host in managedHosts {
      perform(host.state.setGoal(.halt, at: .zero), host, .zero)
    }
    let start = ContinuousClock.now
    var failures: [String] = []
    while !managedHosts.isEmpty {
      _ = poll(at: .now - start)
      failures += managedHosts.filter { !$0.state.reason.isEmpty }.map { "\($0.settings.name): \($0.state.reason)" }
      managedHosts.removeAll { $0.state.phase == .stopped || !$0.state.reason.isEmpty }
      usleep(20_000)
    }
    if failures.isEmpty { LaunchedHosts(directory: directory).remove() }
    return failures
  }

  /// The name of the study's directory on hosts. It contains the inode of `launch.json`, which stays the same if the
  /// output directory is moved, so that running workers are found. In a copy it differs, since two launches must not
  /// share workers.
  private func loadStudyDirectoryName() throws -> String {
    let path = directory.appending(path: "launch.json").path
    let bytes = FileManager.default.contents(atPath: path)
    isResumed = bytes != nil
    let oldRecord = bytes.flatMap { try? JSONDecoder().decode(LaunchRecord.self, from: $0) }
    let record = oldRecord ?? LaunchRecord()
    if oldRecord == nil { try DurableFile.write(JSONEncoder().encode(record), to: path) }
    var status = stat()
    stat(path, &status)
    return "\(record.sweepID)-\(status.st_ino)"
  }

  private var hosts: [LaunchHost] { hostFile.hosts.map { $0.forStudy(on: device) } }

  private func makeHost(_ settings: LaunchHost) -> ManagedHost {
    ManagedHost(
      HostStateMachine(
        host: settings, bundle: bundle, coordinatorAddress: coordinatorAddress, seed: UInt64.random(in: 0...UInt64.max),
        mayHaveWorkers: isResumed))
  }

  package func handle(_ event: Event) {
    switch event {
    case .joined(let worker):
      host(of: worker.name)?.hasJoined = true
    case .finished(_, let worker, _, _):
      host(of: worker.name)?.finishedTrials += 1
    case .assigned(_, let worker, _):
      guard let host = host(of: worker.name), host.hasFailures, host.state.phase == .running else { return }
      host.hasFailures = false
      host.process?.write(Data("\(AgentCommand.resetFailures.rawValue)\n".utf8))
    default:
      break
    }
  }

  private func host(of worker: String) -> ManagedHost? {
    guard let dash = worker.lastIndex(of: "-") else { return nil }
    return managedHosts.first { $0.settings.name == worker[..<dash] }
  }

  package func stop(isComplete: Bool, at now: Duration) {
    guard !isStopping else { return }
    isStopping = true
    for host in managedHosts {
      perform(host.state.setGoal(.end(isComplete: isComplete), at: now), host, now)
    }
  }

  package func kill() {
    // Releasing a `PipedProcess` kills it.
    for host in managedHosts {
      host.process = nil
    }
    if !managedHosts.contains(where: \.state.mayHaveWorkers) { LaunchedHosts(directory: directory).remove() }
  }

  package func poll(at now: Duration) -> [LauncherEvent] {
    guard now >= nextPoll else { return [] }
    nextPoll = now + .milliseconds(50)
    for host in managedHosts {
      readOutput(of: host, now)
    }
    if !isStopping { checkFiles(now) }
    for host in managedHosts {
      perform(host.state.tick(at: now), host, now)
    }
    defer { events = [] }
    return events
  }

  private func displayStatus(of host: ManagedHost, _ now: Duration) {
    let isRemoved = host.state.goal == .leave
    let status: Event = isRemoved ? .hostRemoved(name: host.settings.name) : .hostChanged(host.state.status(at: now))
    guard !isStopping, status != host.lastStatus else { return }
    host.lastStatus = status
    events.append(.notification(status))
  }

  private func readOutput(of host: ManagedHost, _ now: Duration) {
    guard let process = host.process else { return }
    process.write()
    let bytes = process.read()
    // The output of a check is parsed as a whole, when the process has exited.
    if host.state.phase != .checking {
      do {
        try host.reportLines.append(bytes)
        while let line = try host.reportLines.next() {
          // Other lines are output of the user's startup files on the host.
          guard let report = try? JSONDecoder().decode(AgentReport.self, from: line) else { continue }
          perform(host.state.handle(report, at: now), host, now)
        }
      } catch {
        host.reportLines = LineBuffer(limit: AgentReport.maxLineLength)
        notify("\(error)", host, now)
        process.kill()
      }
    }
    guard let status = process.exitStatus else { return }
    host.process = nil
    let actions = host.state.processExited(status, output: process.outputText, errors: process.errorText, at: now)
    perform(actions, host, now)
  }

  private func perform(_ actions: [HostAction], _ host: ManagedHost, _ now: Duration) {
    for action in actions {
      do {
        try perform(action, host, now)
      } catch {
        // The error is handled like one of ssh, which exits with 255.
        perform(host.state.processExited(.exited(255), output: "", errors: "\(error)", at: now), host, now)
      }
    }
  }

  private func perform(_ action: HostAction, _ host: ManagedHost, _ now: Duration) throws {
    switch action {
    case .check: try startSSH(host, .check)
    case .copy: try startSSH(host, .copy, reading: bundle.archiveCommand)
    case .startAgent(let route, let workers): try startAgent(host, route, workers)
    case .send(let command): host.process?.write(Data("\(command.rawValue)\n".utf8))
    case .kill: host.process?.kill()
    case .log(let number, let bytes): appendLog(bytes, of: host.settings.workerName(number))
    case .workerExited(let identity, let description, let crash):
      host.hasFailures = true
      events.append(
        .workerExited(PeerIdentity(identity), description: description ?? "its process exited", crash: crash))
      guard !isStopping, let description else { break }
      host.hasComplained = true
      notify(description, host, now)
    case .workerAbsent(let name, let identity):
      // A host is believed only about its own workers.
      guard self.host(of: name) === host else { break }
      events.append(.formerWorkerEnded(name: name))
      guard let identity else { break }
      events.append(.workerExited(PeerIdentity(identity), description: "its process has ended", crash: nil))
    case .notify(let line):
      if host.state.phase == .running { host.hasComplained = true }
      notify(line, host, now)
    case .statusChanged: displayStatus(of: host, now)
    }
  }

  private func notify(_ line: String, _ host: ManagedHost, _ now: Duration) {
    guard let line = host.noticeLimiter.filter(line, at: now) else { return }
    notify("\(host.settings.name): \(line)")
  }

  private func notify(_ line: String) {
    events.append(.notification(.notice(line)))
  }

  /// - Parameter input: a shell command whose output the script reads; `nil` if the input is written to `host.process`.
  private func startSSH(
    _ host: ManagedHost, _ step: RemoteShell, reading input: String? = nil, forward: (port: Int, to: String)? = nil
  ) throws {
    let python = host.settings.mayUseGPU ? host.settings.python : ""
    let script = step.script(directory: host.settings.directory, digest: bundle.digest, python: python)
    var command = SSHCommand.arguments(for: host.settings, remote: step.command, forward: forward)
    if let input {
      // The input command only fails if ssh does, whose last error message is displayed.
      command = ["/bin/sh", "-c", #"{ printf '%s\n' "$0"; \#(input); } 2>/dev/null | "$@""#, script] + command
    }
    host.reportLines = LineBuffer(limit: AgentReport.maxLineLength)
    host.process = try PipedProcess(command)
    if input == nil { host.process?.write(Data("\(script)\n".utf8)) }
  }

  private func startAgent(_ host: ManagedHost, _ route: CoordinatorRoute, _ count: Int) throws {
    let settings = host.settings
    let key = host.state.goal == .halt ? nil : try keyDirectory.key(forHost: settings.name)
    host.publicKey = key?.keyPair.publicKey
    // If `count` is 0, the agent only stops running workers, and needs no key.
    guard key != nil || count == 0 else {
      throw HeatsweepError(
        "\(SSHCommand.missingKey): it was revoked; create a new one with 'heatsweep keys make \(settings.name)'")
    }
    let configuration = AgentConfiguration(
      studyDirectoryName: studyDirectoryName, host: settings.name, endpoint: route.endpoint, key: key?.text ?? "",
      workers: (0..<count).map { index in
        let name = settings.workerName(index + 1)
        let size = try? FileManager.default.attributesOfItem(atPath: logPath(of: name))[.size] as? UInt64
        return .init(number: index + 1, name: name, logOffset: size ?? 0)
      }, threads: settings.threads, device: settings.device, python: settings.python, environment: settings.environment,
      cacheLimit: cacheLimit, hours: settings.hours, isIdleOnly: settings.isIdleOnly, nice: settings.nice,
      share: host.state.share)
    try startSSH(host, .agent, forward: count > 0 ? route.forwardedPort.map { ($0, route.forwardTarget) } : nil)
    host.process?.write(try JSONEncoder().encode(configuration) + Data("\n".utf8))
  }

  private func logPath(of worker: String) -> String {
    directory.appending(path: "logs/\(worker).log").path
  }

  /// Appends to a worker's log, up to 256 MB. Errors are ignored, since logs are not worth stopping a study for.
  private func appendLog(_ bytes: Data, of worker: String) {
    let descriptor = open(logPath(of: worker), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
    guard descriptor >= 0 else { return }
    let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    if let size = try? file.seekToEnd(), size < 256 << 20 { try? file.write(contentsOf: bytes) }
  }

  private func checkFiles(_ now: Duration) {
    if now >= nextFileCheck {
      nextFileCheck = now + .seconds(1)
      do {
        if try hostFile.refresh() { applyHostFile(now) }
      } catch {
        notify("\(error); the previous version of the host file stays in effect")
      }
    }
    let version = keyDirectory.version
    // If the list cannot be read, the next call tries again.
    guard version != keysVersion, let list = try? keyDirectory.allowList() else { return }
    keysVersion = version
    for host in managedHosts where host.state.goal != .leave {
      let publicKey = list.keys.first { $0.name == host.settings.name }?.publicKey
      guard publicKey != host.publicKey else { continue }
      host.publicKey = publicKey
      perform(host.state.reconnect(at: now), host, now)
    }
  }

  private func applyHostFile(_ now: Duration) {
    for settings in hosts {
      guard let host = managedHosts.first(where: { $0.settings.name == settings.name }) else {
        managedHosts.append(makeHost(settings))
        notify("host file: added \(settings.name)")
        continue
      }
      if host.state.goal == .leave {
        notify("host file: added \(settings.name)")
      } else if settings != host.settings {
        notify("host file: changed \(settings.name)")
      }
      var actions = host.state.update(settings, at: now)
      actions += host.state.setGoal(.run, at: now)
      perform(actions, host, now)
    }
    let names = hosts.map(\.name)
    for host in managedHosts where host.state.goal != .leave && !names.contains(host.settings.name) {
      notify("host file: removed \(host.settings.name)")
      perform(host.state.setGoal(.leave, at: now), host, now)
    }
    do {
      try LaunchedHosts(directory: directory).write(
        hosts + managedHosts.filter { $0.state.goal == .leave }.map(\.settings))
    } catch {
      notify("\(error)")
    }
  }
}
