import Cluster
import Files
import Foundation
import Logging
import Terminal

/// What a study may have on a host.
package enum HostRemains: Comparable, Sendable {
  case nothing

  /// See `HostFiles`.
  case files

  /// Workers, and their files.
  case workers
}

/// The lists in an output directory of the hosts on which a study may have workers or files, by which `HostCleanup`
/// reaches them without the host file. A list exists only while it has a host.
struct HostLists {
  typealias Item = (host: HostSettings, remains: HostRemains)

  private struct Entry: Codable {
    let host: String
    let name: String
    let user: String?
    let port: Int?
    let jump: String?
    let identity: String?
    let directory: String
  }

  private struct List: Codable {
    let hosts: [Entry]

    /// See `HostContext.studyDirectoryName`; `nil` in the lists of version 4.0.
    let folder: String?
  }

  /// The shorter list comes last, so that a crash in between loses no host.
  private static let lists: [(OutputEntry, HostRemains)] = [(.hostsWithFiles, .files), (.activeHosts, .workers)]

  let directory: URL

  func write(_ items: [Item]) throws {
    for (file, remains) in Self.lists {
      let entries = items.filter { $0.remains >= remains }.map(\.host).map { host in
        Entry(
          host: host.address, name: host.name, user: host.user, port: host.port, jump: host.jump,
          identity: host.identity.map { URL(filePath: $0).absoluteURL.path }, directory: host.directory)
      }
      guard !entries.isEmpty else {
        unlink(file.url(in: directory).path)
        continue
      }
      let json = try JSONEncoder.pretty.encode(
        List(hosts: entries, folder: HostContext.studyDirectoryName(in: directory)))
      UserRecord.add(String(decoding: json, as: UTF8.self))
      try DurableFile.write(json, to: file.url(in: directory).path)
    }
  }

  /// Returns the hosts, with only their names, logins and directories.
  /// - Throws: an error unless this user has written the lists, since they name hosts to log in to.
  func read() throws -> [Item] {
    var items: [Item] = []
    for (file, remains) in Self.lists.reversed() {
      let new = try hosts(in: file.url(in: directory).path).filter { host in
        !items.contains { $0.host.isSameHost(as: host) }
      }
      items += new.map { ($0, remains) }
    }
    return items
  }

  private func hosts(in path: String) throws -> [HostSettings] {
    guard FileManager.default.fileExists(atPath: path) else { return [] }
    let text = try HostFile.readUnlessWritableByOthers(path: path, knownContents: nil)
    let list = try? JSONDecoder().decode(List.self, from: Data(text.utf8))
    let names = (list?.hosts ?? []).map(\.name).joined(separator: ", ")
    guard let list, UserRecord.contains(text) else {
      throw HeatsweepError(
        """
        \(path): your home directory has no record that you started workers on these hosts, so they are not contacted. \
        They may have images of the study: \(names)
        """)
    }
    if let folder = list.folder, try folder != HostContext.studyDirectoryName(in: directory) {
      // The original may still be running, so its files are not touched.
      Logger.console.warning(
        """
        \(path): this directory is a copy. If the original is gone, delete its files on \(names): \
        sweeps/\(folder), and study-\(folder) in the cache
        """)
      return []
    }
    return list.hosts.map { entry in
      var host = HostSettings(name: entry.name, address: entry.host)
      host.user = entry.user
      host.port = entry.port
      host.jump = entry.jump
      host.identity = entry.identity
      host.directory = entry.directory
      return host
    }
  }
}
