import Cluster
import Foundation

/// The workers that keep running on a study's hosts after its coordinator has ended.
package enum OrphanedWorkers {
  /// Stops the workers on all hosts, which save their checkpoints. The output directory must be locked.
  /// - Returns: a line for each host that could not be reached.
  package static func stop(in directory: URL) throws -> [String] {
    let file = ActiveHostsFile(directory: directory)
    guard let activeHosts = try file.read() else { return [] }
    // An agent stops the workers, so the bundle of this executable is needed on the hosts.
    let context = try HostContext.loadOrCreate(in: directory, bundle: ProgramBundle.current(), workerSetup: nil)
    // ssh may exit before it has read its input, and writing to it must not kill this process.
    let previousHandler = signal(SIGPIPE, SIG_IGN)
    defer { signal(SIGPIPE, previousHandler) }
    let failures = stopWorkers(on: activeHosts.map { ManagedHost($0, context: context, emit: { _ in }) })
    if failures.isEmpty { file.remove() }
    return failures
  }

  /// Polls the hosts' ssh processes until each host has stopped or failed once. Returns a line per failure.
  private static func stopWorkers(on allHosts: [ManagedHost]) -> [String] {
    var hosts = allHosts
    for host in hosts {
      host.step(at: .zero) { $0.setGoal(.stopOrphans, at: .zero) }
    }
    var failures: [String] = []
    let start = ContinuousClock.now
    while !hosts.isEmpty {
      let now = ContinuousClock.now - start
      for host in hosts {
        host.readOutput(at: now)
        host.step(at: now) { $0.tick(at: now) }
        if let reason = host.state.failureReason { failures.append("\(host.settings.name): \(reason)") }
      }
      hosts.removeAll { $0.state.phase == .stopped || $0.state.failureReason != nil }
      usleep(20_000)
    }
    return failures
  }
}

extension StudyStore {
  /// Ends a study that has no coordinator: stops its orphaned workers and, if the coordinator has died, records the
  /// study as stopped.
  /// - Returns: a line for each host that could not be reached.
  package static func stopWithoutCoordinator(in directory: URL) throws -> [String] {
    // The status is read before locking, since a locked directory counts as running.
    let status = try StudyStatus(directory: directory) { _ in nil }
    let lock = try lock(directory)
    defer { withExtendedLifetime(lock) {} }
    if status.state == .died { try markStopped(status, in: directory) }
    return try OrphanedWorkers.stop(in: directory)
  }

  /// Saves a crashed coordinator's status as ended, unless another one has run since. The directory must be locked.
  package static func markStopped(_ crashed: StudyStatus, in directory: URL) throws {
    let study = try StoredStudy(directory: directory)
    guard study.generation == crashed.generation else { return }
    var status = crashed
    status.end()
    try StudyStore(study).save(status: status.json())
  }
}
