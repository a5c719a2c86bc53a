import Cluster
import Files
import Foundation

/// A file in the output directory that says how to reach the hosts of a launch. It exists as long as workers may be
/// running there, so that they can be stopped without their coordinator.
package struct LaunchedHosts {
  private let path: String

  package init(directory: URL) {
    path = directory.appending(path: StudyStore.launchedHostsFileName).path
  }

  package var exists: Bool { FileManager.default.fileExists(atPath: path) }

  /// Writes the hosts as a host file, so that its values are checked like those of any other.
  func write(_ hosts: [LaunchHost]) throws {
    let locations = hosts.map { host in
      Location(
        host: host.address, name: host.name, user: host.user, port: host.port, jump: host.jump,
        identity: host.identity.map { URL(filePath: $0).absoluteURL.path }, directory: host.directory)
    }
    // JSON is YAML.
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.prettyPrinted, .sortedKeys, .withoutEscapingSlashes]
    try DurableFile.write(encoder.encode(["hosts": locations]), to: path)
  }

  /// Returns `nil` if no workers are left. Throws `DocumentError` if others may have written the file: it says where a
  /// program is run under the user's account.
  func read() throws -> HostFile? {
    exists ? try HostFile(ownPath: path) : nil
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
  /// Ends a study that has no coordinator: stops the workers that it has left on its hosts. A study that has died is
  /// stopped afterwards.
  /// - Returns: a line for each host that could not be reached.
  package static func stopWithoutCoordinator(in directory: URL) throws -> [String] {
    var status = try StudyStatus(directory: directory) { _ in nil }
    let lock = try lock(directory)
    defer { withExtendedLifetime(lock) {} }
    let failures = try SSHLauncher.stopWorkers(leftIn: directory)
    if status.state == .died {
      status.end()
      try StudyStore(StoredStudy(directory: directory)).save(status: status.json())
    }
    return failures
  }
}
