import Cluster
import Files
import Foundation

/// A file in the output directory with the ssh addresses of the study's hosts. It exists as long as workers may be
/// running there, so that they can be stopped without their coordinator.
package struct ActiveHostsFile {
  private let directory: URL
  private let path: String

  package init(directory: URL) {
    self.directory = directory
    path = directory.appending(path: StudyStore.launchedHostsFileName).path
  }

  /// Writes the hosts as a host file, so that `HostFile.parse` validates them when they are read back.
  func write(_ hosts: [HostSettings]) throws {
    let locations = hosts.map { host in
      Location(
        host: host.address, name: host.name, user: host.user, port: host.port, jump: host.jump,
        identity: host.identity.map { URL(filePath: $0).absoluteURL.path }, directory: host.directory)
    }
    // JSON is valid YAML.
    try DurableFile.write(JSONEncoder.pretty.encode(["hosts": locations]), to: path)
  }

  /// Stops the workers on all hosts, which save their checkpoints. The output directory must be locked.
  /// - Returns: a line for each host that could not be reached.
  /// - Throws: `DocumentError` if other users may have written the file, since it lists hosts to log in to.
  package func stopWorkers() throws -> [String] {
    guard FileManager.default.fileExists(atPath: path) else { return [] }
    let listed = try HostFile.parse(
      text: HostFile.readUnlessWritableByOthers(path: path, knownContents: nil), name: path)
    let context = try HostContext.loadOrCreate(in: directory, bundle: .current(), workerSetup: nil)
    // ssh may exit before it has read its input, and writing to it must not kill this process.
    signal(SIGPIPE, SIG_IGN)
    // With the device `cpu`, `RemoteScript.check` skips the slow import of PyTorch.
    let hosts = listed.map { ManagedHost($0.applyingDevice(.cpu), context: context) { _ in } }
    let failures = Self.stopWorkers(on: hosts)
    if failures.isEmpty { remove() }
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

  func remove() {
    unlink(path)
  }

  private struct Location: Encodable {
    let host: String
    let name: String
    let user: String?
    let port: Int?
    let jump: String?
    let identity: String?
    let directory: String
  }
}

extension StudyStore {
  /// Ends a study that has no coordinator: stops the workers that it has left on its hosts, and changes the state
  /// `died` to `stopped`.
  /// - Returns: a line for each host that could not be reached.
  package static func stopWithoutCoordinator(in directory: URL) throws -> [String] {
    var status = try StudyStatus(directory: directory) { _ in nil }
    let lock = try lock(directory)
    defer { withExtendedLifetime(lock) {} }
    let failures = try ActiveHostsFile(directory: directory).stopWorkers()
    if status.state == .died {
      status.end()
      try StudyStore(StoredStudy(directory: directory)).save(status: status.json())
    }
    return failures
  }
}
