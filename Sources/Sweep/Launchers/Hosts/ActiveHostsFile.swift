import Cluster
import Files
import Foundation

/// A file in the output directory with the ssh addresses of the study's hosts. It exists as long as workers may be
/// running there, so that `OrphanedWorkers` can stop them without their coordinator.
struct ActiveHostsFile {
  private let path: String

  init(directory: URL) {
    path = directory.appending(path: StudyStore.activeHostsFileName).path
  }

  /// Writes the hosts as a host file, so that `HostFile.parse` validates them when they are read back.
  func write(_ hosts: [HostSettings]) throws {
    let entries = hosts.map { host in
      HostEntry(
        host: host.address, name: host.name, user: host.user, port: host.port, jump: host.jump,
        identity: host.identity.map { URL(filePath: $0).absoluteURL.path }, directory: host.directory)
    }
    // JSON is valid YAML.
    let json = try JSONEncoder.pretty.encode(["hosts": entries])
    UserRecord.add(String(decoding: json, as: UTF8.self))
    try DurableFile.write(json, to: path)
  }

  /// Returns the hosts; `nil` if there is no file. Only their names, logins and directories are stored.
  /// - Throws: an error unless this user has written the file, since it lists hosts to log in to.
  func read() throws -> [HostSettings]? {
    guard FileManager.default.fileExists(atPath: path) else { return nil }
    let text = try HostFile.readUnlessWritableByOthers(path: path, knownContents: nil)
    guard UserRecord.contains(text) else {
      throw HeatsweepError(
        """
        \(path): your home directory has no record that you started workers on these hosts, so they are not contacted; \
        remove the file. Workers without a coordinator exit within ten minutes
        """)
    }
    return try HostFile.parse(text: text, name: path)
  }

  /// Ignores errors, since a leftover file only causes an unnecessary attempt to stop workers.
  func remove() {
    unlink(path)
  }

  private struct HostEntry: Encodable {
    let host: String
    let name: String
    let user: String?
    let port: Int?
    let jump: String?
    let identity: String?
    let directory: String
  }
}
