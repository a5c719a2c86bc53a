import Cluster
import Coordination
import Documents
import Files
import Foundation
import Processes
import ZeroMQ

/// Starts workers on the hosts of a host file through ssh, and applies changes of that file and of the hosts' keys.
package final class SSHLauncher: Launcher {
  private var hostFile: HostFile

  /// The device that the study requests. With `auto`, the host file decides.
  private let device: DeviceSetting

  /// The `--cache-limit` of the workers in GB; `nil` for their default.
  private let cacheLimit: Double?

  private let memory: WorkerMemory
  private let bundle: ProgramBundle
  private let directory: URL
  private let keys: KeyDirectory
  private var keysVersion: KeyDirectory.Version?

  /// `nil` before `start` and after `stop`, when no hosts may be added.
  private var context: HostContext?

  /// All hosts, including those that were removed from the host file. A host whose destination has changed counts as
  /// removed, and as a new one with the same name.
  private var hosts: [ManagedHost] = []

  private var finishedCounts: [String: Int] = [:]
  private var excludedNames: Set<String> = []
  private var hasPendingTrials = true

  private var events: [LauncherEvent] = []
  private var nextPoll: Duration = .zero
  private var nextHostFileCheck: Duration = .zero

  package init(
    hostFile: HostFile, device: DeviceSetting, cacheLimit: Double? = nil, memory: WorkerMemory = WorkerMemory(),
    directory: URL, keys: KeyDirectory
  ) throws {
    self.hostFile = hostFile
    self.device = device
    self.cacheLimit = cacheLimit
    self.memory = memory
    self.directory = directory
    self.keys = keys
    bundle = try ProgramBundle.current()
  }

  /// Whether an ssh process is worth waiting for, which a further attempt at a host that cannot start is not.
  package var isRunning: Bool {
    hosts.contains { $0.hasProcess && !($0.state.isShuttingDown ? $0.state.wasNeverReached : $0.state.cannotStart) }
  }

  /// Always `true`, since hosts may be added at any time.
  package var hasWorkers: Bool { true }

  /// Whether each host has a connected worker, or a known reason why it has none.
  package var haveAllHostsReported: Bool { hosts.allSatisfy(\.state.hasConnectedOrFailed) }

  /// Whether a host was reached, and will get workers later.
  package var hasPausedHost: Bool { hosts.contains(where: \.state.isPaused) }

  package var failure: String? {
    let activeHosts = hosts.filter { $0.state.goal == .run }
    // Once any host has been usable, those that cannot be reached are waited for.
    let isNoneUsable = hosts.allSatisfy { $0.state.hasFailed || $0.state.cannotStart }
    guard !activeHosts.isEmpty, isNoneUsable || activeHosts.allSatisfy(\.state.hasFailed) else { return nil }
    return "no host can run workers, so the study ends; see the messages above, and check the hosts in \(hostFile.path)"
  }

  package var summary: [String] {
    hosts.map(\.settings.name).uniqued().map { "\($0): finished \(finishedCounts[$0, default: 0].counted("trial"))" }
  }

  package func start(endpoint: String) throws {
    guard case .tcp(let address, let port) = try Endpoint(endpoint).transport else {
      throw HeatsweepError("\(endpoint): expected tcp://HOST:PORT, so that hosts can connect")
    }
    let setup = HostContext.WorkerSetup(coordinatorAddress: (address, port), keys: keys, cacheLimitGB: cacheLimit)
    let context = try HostContext(in: directory, bundle: bundle, workerSetup: setup)
    self.context = context
    // Hosts that were removed since the previous run may still have its workers or files.
    var previous: [HostLists.Item] = listedHosts.map { ($0, .workers) }
    do {
      previous = try HostLists(directory: directory).read()
    } catch {
      notify("warning: \(error)")
    }
    hosts = (listedHosts + previous.map(\.host).filter { !isListed($0) }).map { settings in
      makeHost(settings, remains: previous.first { $0.host.isSameHost(as: settings) }?.remains ?? .nothing, context)
    }
    for host in hosts.dropFirst(listedHosts.count) {
      host.step(at: .zero) { $0.setGoal(.remove, at: .zero) }
    }
    try writeLists()
  }

  package func poll(at now: Duration) -> [LauncherEvent] {
    guard now >= nextPoll else { return [] }
    nextPoll = now + .milliseconds(50)
    for host in hosts {
      host.readOutput(at: now)
    }
    if let context {
      checkHostFile(context, at: now)
      checkKeys(at: now)
    }
    // Two destinations may be the same machine, so a new one waits while the old one is cleaned up.
    let busyNames = hosts.filter { $0.isRemoved && $0.hasProcess }.map(\.settings.name)
    for host in hosts where host.isRemoved || host.hasProcess || !busyNames.contains(host.settings.name) {
      host.step(at: now) { $0.tick(at: now) }
      host.update(hasPendingTrials: hasPendingTrials, at: now)
    }
    let excluded = hosts.map(\.state).excludedKeyNames
    if excluded != excludedNames { events.append(.excludedKeysChanged(excluded)) }
    excludedNames = excluded
    defer { events = [] }
    return events
  }

  package func handle(_ event: Event, status: StudyStatus) {
    hasPendingTrials = status.hasPendingTrials
    switch event {
    case .joined(let worker), .assigned(_, let worker, _):
      hosts.first { !$0.isRemoved && $0.settings.hasWorker(named: worker.name) }?.handle(event)
    case .finished(_, let worker, _, _):
      let host = hosts.first { $0.settings.hasWorker(named: worker.name) }
      if let name = host?.settings.name { finishedCounts[name, default: 0] += 1 }
    default: break
    }
  }

  package func stop(isComplete: Bool, at now: Duration) {
    context = nil
    for host in hosts {
      host.step(at: now) { $0.setGoal(.shutDown(isComplete: isComplete), at: now) }
    }
  }

  package func kill() {
    for host in hosts {
      host.tearDown()
    }
    // If this fails, the earlier lists only cause an unnecessary attempt to clean up.
    try? HostLists(directory: directory).write(hosts.map { ($0.settings, $0.state.remains) })
  }

  private var listedHosts: [HostSettings] {
    hostFile.hosts.map { listed in
      var host = listed.applyingDevice(device)
      host.workerMemory = memory
      return host
    }
  }

  private func isListed(_ host: HostSettings) -> Bool {
    listedHosts.contains(where: host.isSameHost)
  }

  /// The listed hosts may get workers at any time.
  private func writeLists() throws {
    try HostLists(directory: directory).write(hosts.map { ($0.settings, $0.isRemoved ? $0.state.remains : .workers) })
  }

  private func makeHost(_ settings: HostSettings, remains: HostRemains, _ context: HostContext) -> ManagedHost {
    ManagedHost(settings, remains: remains, context: context) { [weak self] in self?.events.append($0) }
  }

  private func notify(_ line: String) {
    events.append(.notification(.notice(line)))
  }

  /// Reconnects the hosts whose keys were replaced or revoked.
  private func checkKeys(at now: Duration) {
    let version = keys.version
    // If the list of allowed keys cannot be read, the next call tries again.
    guard version != keysVersion, let list = try? keys.allowList() else { return }
    keysVersion = version
    for host in hosts where !host.isRemoved {
      host.updateKey(publicKey: list.keys.first { $0.name == host.settings.name }?.publicKey, at: now)
    }
  }

  private func checkHostFile(_ context: HostContext, at now: Duration) {
    guard now >= nextHostFileCheck else { return }
    nextHostFileCheck = now + .seconds(1)
    do {
      if try hostFile.reloadIfChanged() { applyHostFile(context, at: now) }
    } catch {
      notify("\(error); the previous version of the host file stays in effect")
    }
  }

  private func applyHostFile(_ context: HostContext, at now: Duration) {
    for host in hosts where !host.isRemoved && !isListed(host.settings) {
      notify("host file: removed \(host.settings.name)")
      host.step(at: now) { $0.setGoal(.remove, at: now) }
    }
    for settings in listedHosts {
      guard let host = hosts.first(where: { $0.settings.isSameHost(as: settings) }) else {
        hosts.append(makeHost(settings, remains: .nothing, context))
        notify("host file: added \(settings.name)")
        continue
      }
      if host.isRemoved || settings != host.settings {
        notify("host file: \(host.isRemoved ? "added" : "changed") \(settings.name)")
      }
      host.step(at: now) { $0.update(settings) }
      host.step(at: now) { $0.setGoal(.run, at: now) }
    }
    do {
      try writeLists()
    } catch {
      notify("\(error)")
    }
  }
}
