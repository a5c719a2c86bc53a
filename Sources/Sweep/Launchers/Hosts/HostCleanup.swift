import Cluster
import Files
import Foundation

/// Deals with what a study has left on its hosts after its coordinator has ended. The output directory must be locked.
package enum HostCleanup {
  /// Stops the workers on all hosts, which save their checkpoints.
  /// - Returns: a line for each host that could not be reached.
  package static func stopWorkers(in directory: URL) throws -> [String] {
    try reach(.stopOrphans, in: directory)
  }

  /// Removes the files of a study that is over from the hosts that were not connected at its end.
  /// - Returns: a warning for each host that could not be reached.
  package static func removeFiles(in directory: URL) -> [String] {
    do {
      return try reach(.remove, in: directory).map {
        "images of the study may be left on \($0). The next `heatsweep run` of the study tries again to remove them"
      }
    } catch {
      return ["\(error)"]
    }
  }

  /// Does the same for the external tests of a study that are not running, and removes the lists of finished ones.
  package static func removeFilesOfTests(in directory: URL) -> [String] {
    let folder = OutputEntry.tests.url(in: directory)
    defer { rmdir(folder.path) }
    return ((try? FileManager.default.contentsOfDirectory(atPath: folder.path)) ?? []).flatMap { name -> [String] in
      let test = folder.appending(path: name)
      guard hasListedHosts(in: test), let lock = try? StudyStore.lock(test) else { return [] }
      let warnings = withExtendedLifetime(lock) { removeFiles(in: test) }
      if warnings.isEmpty, OutputEntry.store.url(in: test).fileStatus == nil { removeDirectory(ofTest: test) }
      return warnings
    }
  }

  /// Removes the directory of a finished external test, except what is needed to reach hosts that still have its files.
  package static func removeDirectory(ofTest directory: URL) {
    let kept = hasListedHosts(in: directory) ? [OutputEntry.hostLaunchRecord, .hostsWithFiles].map(\.rawValue) : []
    let names = (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? []
    for name in names where !kept.contains(name) {
      try? FileManager.default.removeItem(at: directory.appending(path: name))
    }
    rmdir(directory.path)
  }

  private static func hasListedHosts(in directory: URL) -> Bool {
    // A link could lead out of the output directory.
    (try? FileManager.default.destinationOfSymbolicLink(atPath: directory.path)) == nil
      && OutputEntry.hostsWithFiles.url(in: directory).fileStatus != nil
  }

  /// Polls the hosts' ssh processes until each host has stopped or failed once. Returns a line per failure.
  private static func reach(_ goal: HostStateMachine.Goal, in directory: URL) throws -> [String] {
    let lists = HostLists(directory: directory)
    let items = try lists.read()
    guard !items.isEmpty else {
      try lists.write([])
      return []
    }
    // An agent does the work, so the bundle of this executable is needed on the hosts.
    let context = try HostContext(in: directory, bundle: ProgramBundle.current(), workerSetup: nil)
    // ssh may exit before it has read its input, and writing to it must not kill this process.
    let previousHandler = signal(SIGPIPE, SIG_IGN)
    defer { signal(SIGPIPE, previousHandler) }
    let hosts = items.map { ManagedHost($0.host, remains: $0.remains, context: context, emit: { _ in }) }
    for host in hosts {
      host.step(at: .zero) { $0.setGoal(goal, at: .zero) }
    }
    var busyHosts = hosts
    let start = ContinuousClock.now
    while !busyHosts.isEmpty {
      let now = ContinuousClock.now - start
      for host in busyHosts {
        host.readOutput(at: now)
        host.step(at: now) { $0.tick(at: now) }
        host.update(hasPendingTrials: false, at: now)
      }
      busyHosts.removeAll { $0.state.phase == .stopped || $0.state.failureReason != nil }
      usleep(20_000)
    }
    try lists.write(hosts.map { ($0.settings, $0.state.remains) })
    return hosts.compactMap { host in host.state.failureReason.map { "\(host.settings.name): \($0)" } }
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
    return try HostCleanup.stopWorkers(in: directory)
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
