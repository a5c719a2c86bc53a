import Files
import Foundation

/// What a study has on a host: a directory with the key, checkpoints and logs of its workers, and a folder in the
/// host's cache with its images and features.
///
/// A link in the directory leads to that folder, so that an agent finds it whatever its settings are. Hosts that share
/// a cache share the folder too. Each has a file in its subfolder `hosts`, and the last one removes it.
struct HostFiles {
  let directory: URL
  private let host: String

  private var cacheLink: String { directory.appending(path: "cache").path }

  private var linkedCache: URL? {
    (try? FileManager.default.destinationOfSymbolicLink(atPath: cacheLink)).map { URL(filePath: $0) }
  }

  /// - Parameter base: heatsweep's working directory on the host.
  init(_ configuration: AgentConfiguration, in base: URL) {
    directory = base.appending(path: "sweeps/\(configuration.studyDirectoryName)/\(configuration.host)")
    host = configuration.host
  }

  /// Makes a folder the study's cache, and gives up an earlier one at another place.
  func adoptCache(_ folder: URL) throws {
    if linkedCache?.path != folder.path {
      try releaseCache()
      try FileManager.default.createSymbolicLink(atPath: cacheLink, withDestinationPath: folder.path)
    }
    // Workers report a cache that they cannot use, and do without it.
    try? folder.appending(path: "hosts").makeDirectory()
    try? Data().write(to: folder.appending(path: "hosts/\(host)"))
  }

  /// No worker may be running. The link goes after its folder, so that another agent can complete the removal.
  func remove() throws {
    try releaseCache()
    try Self.removeIfPresent(directory)
    // This removes the study's directory only if no host with the same home directory still has files there.
    rmdir(directory.deletingLastPathComponent().path)
  }

  private func releaseCache() throws {
    guard let folder = linkedCache else { return }
    unlink(folder.appending(path: "hosts/\(host)").path)
    if rmdir(folder.appending(path: "hosts").path) == 0 || errno == ENOENT { try Self.removeIfPresent(folder) }
    unlink(cacheLink)
  }

  /// Throws `HeatsweepError` if a file is left. On NFS, an open file keeps its folder, and is renamed to `.nfs...`.
  private static func removeIfPresent(_ folder: URL) throws {
    let paths = FileManager.default.subpaths(atPath: folder.path) ?? []
    for file in paths.sorted(by: >).map({ folder.appending(path: $0) }) + [folder] {
      guard Glibc.remove(file.path) != 0, errno != ENOENT, errno != EBUSY else { continue }
      // Another host may be removing the folder too. One that could not be listed is an error.
      guard errno != ENOTEMPTY || access(file.path, R_OK) != 0 else { continue }
      throw HeatsweepError("\(file.path): cannot be removed: \(String(cString: strerror(errno)))")
    }
  }
}
