import Cluster
import Coordination
import Files
import Foundation
import Processes

/// The ssh process of one host. Passes its output to a `HostStateMachine`, and carries out the resulting actions.
final class ManagedHost {
  private(set) var state: HostStateMachine

  /// The running ssh process, if any. Releasing it kills the process.
  private var process: SSHProcess?

  /// The public key of the host's workers; `nil` without a valid key.
  private var publicKey: String?

  private let context: HostContext
  private let emit: (LauncherEvent) -> Void
  private var reportLines = LineBuffer(maxLineLength: AgentReport.maxLineLength)
  private var lastStatus: Event?

  /// What the agent was last told of `SSHLauncher.hasPendingTrials`, and when; `nil` unless the process is an agent.
  private var heartbeat: (hasPendingTrials: Bool, time: Duration)?

  /// Limits the number of messages that a faulty host can cause.
  private var noticeLimiter = LogRateLimiter()

  init(_ settings: HostSettings, remains: HostRemains, context: HostContext, emit: @escaping (LauncherEvent) -> Void) {
    self.context = context
    self.emit = emit
    state = HostStateMachine(
      host: settings, bundle: context.programBundle, coordinatorAddress: context.workerSetup?.coordinatorAddress,
      seed: .random(in: 0...UInt64.max), remains: remains)
  }

  var settings: HostSettings { state.host }
  var hasProcess: Bool { process != nil }
  var isRemoved: Bool { state.goal == .remove }

  /// Passes an input to the state machine, and performs the actions that it returns, up to the first that fails.
  func step(at now: Duration, _ input: (inout HostStateMachine) -> [HostAction]) {
    do {
      for action in input(&state) {
        try perform(action, at: now)
      }
    } catch {
      step(at: now) { $0.processFailed(with: error as? SSHFailure ?? SSHFailure("\(error)"), at: now) }
    }
  }

  /// Handles an event of the study that concerns one of the host's workers.
  func handle(_ event: Event) {
    switch event {
    case .joined: state.workerDidConnect()
    // A worker that gets a trial has started successfully, so earlier failures no longer count against its restarts.
    case .assigned where state.availability != nil: send(AgentCommand.resetFailures.rawValue)
    default: break
    }
  }

  /// Tells the agent whether the study needs more workers, if that has changed or a heartbeat is due.
  func update(hasPendingTrials new: Bool, at now: Duration) {
    guard let (old, time) = heartbeat, new != old || now - time >= AgentCommand.heartbeatInterval else { return }
    heartbeat = (new, now)
    send((new ? AgentCommand.trialsPending : .noTrialsPending).rawValue)
  }

  /// Reconnects if the workers' key was replaced or revoked.
  func updateKey(publicKey: String?, at now: Duration) {
    guard publicKey != self.publicKey else { return }
    self.publicKey = publicKey
    step(at: now) { $0.reconnect() }
  }

  /// Kills the ssh process without telling the state machine, since the run is over.
  func tearDown() {
    process = nil
  }

  /// Flushes the pending input of ssh, and passes the agent's reports and the exit of ssh to the state machine.
  func readOutput(at now: Duration) {
    guard let process else { return }
    let bytes = process.poll()
    do {
      try reportLines.append(bytes)
      while let line = try reportLines.next() {
        // Other lines are the output of `RemoteScript.check`, or of the user's login scripts.
        guard let report = try? JSONDecoder().decode(AgentReport.self, from: line) else { continue }
        step(at: now) { $0.handle(report, at: now) }
      }
    } catch {
      // A line has exceeded the limit. The exit of the killed process schedules another attempt.
      reportLines = LineBuffer(maxLineLength: AgentReport.maxLineLength)
      notify("\(error)", at: now)
      process.end()
    }
    let pipes = process.pipes
    guard let status = pipes.exitStatus else { return step(at: now) { $0.handle(errors: pipes.errorText, at: now) } }
    self.process = nil
    heartbeat = nil
    step(at: now) { $0.processExited(status, output: pipes.outputText, errors: pipes.errorText, at: now) }
  }

  private func perform(_ action: HostAction, at now: Duration) throws {
    switch action {
    case .runPreflightCheck: try start(.check)
    case .copyExecutable: try startCopy()
    case .startAgent(let route, let count):
      try startAgent(route, workerCount: count)
      heartbeat = (true, now)
    case .send(let command): send(command.rawValue)
    case .kill: process?.end()
    case .log(let number, let bytes):
      StudyLogs(of: context.outputDirectory).append(bytes, to: logFile(of: number).path)
    case .workerExited(let identity, let description, let crash):
      emit(.workerExited(PeerIdentity(identity), description: description, crash: crash))
      notify(description, at: now)
    case .workerNotRunning(let name, let identity):
      // Reports about the workers of other hosts are not trusted.
      guard settings.hasWorker(named: name) else { return }
      emit(.previousRunWorkerExited(name: name))
      if let identity { emit(.workerExited(PeerIdentity(identity), description: "its process has ended", crash: nil)) }
    case .notify(let line): notify(line, at: now)
    case .statusChanged: emitStatusIfChanged(at: now)
    }
  }

  private func emitStatusIfChanged(at now: Duration) {
    let status: Event = isRemoved ? .hostRemoved(name: settings.name) : .hostChanged(state.status(at: now))
    guard !state.isShuttingDown, status != lastStatus else { return }
    lastStatus = status
    emit(.notification(status))
  }

  private func notify(_ line: String, at now: Duration) {
    guard let line = noticeLimiter.filter(line, at: now) else { return }
    emit(.notification(.notice("\(settings.name): \(line)")))
  }

  private func send(_ line: String) {
    process?.pipes.write(Data("\(line)\n".utf8))
  }

  private func logFile(of worker: Int) -> URL {
    context.outputDirectory.appending(path: "logs/\(settings.workerName(worker)).log")
  }

  private func script(_ kind: RemoteScript) -> String {
    kind.script(for: settings, digest: context.programBundle.digest)
  }

  private func start(_ kind: RemoteScript, tunnel: SSHTunnel? = nil) throws {
    reportLines = LineBuffer(maxLineLength: AgentReport.maxLineLength)
    let command = SSHCommand.arguments(for: settings, remoteCommand: kind.command, tunnel: tunnel)
    process = try SSHProcess(command, for: settings, hasTunnel: tunnel != nil)
    send(script(kind))
  }

  /// Pipes the script (`$0`) and then the archive into ssh (`$@`). The errors of `tar` are hidden, since a broken pipe
  /// would be displayed instead of the error of ssh that has caused it.
  private func startCopy() throws {
    let pipeline = #"{ printf '%s\n' "$0"; \#(context.programBundle.archiveCommand); } 2>/dev/null | "$@""#
    let ssh = SSHCommand.arguments(for: settings, remoteCommand: RemoteScript.copy.command)
    process = try SSHProcess(["/bin/sh", "-c", pipeline, script(.copy)] + ssh, for: settings)
  }

  /// - Parameter route: `nil` for an agent that starts no workers and only stops orphaned ones, so it needs no key.
  private func startAgent(_ route: CoordinatorRoute?, workerCount: Int) throws {
    let key = try context.workerSetup?.keys.key(forHost: settings.name)
    publicKey = key?.keyPair.publicKey
    if route != nil, key == nil {
      let fix = "create a new one with 'heatsweep keys make \(settings.name)'"
      throw SSHFailure("no valid key: it was revoked; \(fix)", needsUserAction: true)
    }
    let workers = stride(from: 1, through: workerCount, by: 1).map { number in
      let logSize = UInt64(logFile(of: number).fileStatus?.st_size ?? 0)
      return AgentConfiguration.Worker(number: number, name: settings.workerName(number), logOffset: logSize)
    }
    // The cache of `local` is the coordinator's.
    let hasOwnCache = !settings.keepsCache && !settings.isLocal && context.workerSetup?.cacheLimitGB != 0
    var plans = state.facts?.plans(for: settings) ?? []
    for index in plans.indices {
      plans[index].share = plans[index].share.naming(context.outputDirectory.absoluteURL.path)
    }
    let configuration = AgentConfiguration(
      studyDirectoryName: context.studyDirectoryName, host: settings.name, endpoint: route?.endpoint ?? "",
      key: key?.text ?? "", workers: workers, threads: settings.threads,
      device: settings.device,
      python: settings.python, environment: settings.environment, cacheLimit: context.workerSetup?.cacheLimitGB,
      cacheFolderName: hasOwnCache ? "study-\(context.studyDirectoryName)" : nil,
      hours: settings.hours, isIdleOnly: settings.isIdleOnly, nice: settings.nice,
      plans: route == nil ? [] : plans)
    try start(.agent, tunnel: route?.tunnel)
    send(String(decoding: try JSONEncoder().encode(configuration), as: UTF8.self))
  }
}
