import Foundation

/// A folder in a host's cache for the workers of one coordinator, which no agent cleans up after. Each holds a shared
/// lock, and the last one to leave removes the folder. If that one is killed, any later worker does.
package final class WorkerCache {
  private static let prefix = "workers-"

  package let url: URL
  private var descriptor: Int32 = -1

  /// A cache that cannot be written is left to the workers, which report it and do without.
  package init(in cache: URL, forCoordinatorAt address: String) {
    url = cache.appending(path: "\(Self.prefix)\(geteuid())-\(sha256(Data(address.utf8)).prefix(16))")
    while (try? url.createDirectories()) != nil {
      descriptor = open(Self.lockFile(in: url), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0o600)
      guard descriptor >= 0 ? flock(descriptor, LOCK_SH) == 0 : errno == ENOENT else { break }
      // The last of the earlier workers may have removed the folder meanwhile.
      if Self.isLockFile(descriptor, of: url) { break }
      close(descriptor)
    }
    removeUnused()
  }

  deinit {
    close(descriptor)
  }

  package func leave() {
    close(exchange(&descriptor, with: -1))
    removeUnused()
  }

  private func removeUnused() {
    let cache = url.deletingLastPathComponent()
    let names = (try? FileManager.default.contentsOfDirectory(atPath: cache.path)) ?? []
    for folder in names.filter({ $0.hasPrefix("\(Self.prefix)\(geteuid())-") }).map({ cache.appending(path: $0) }) {
      let descriptor = open(Self.lockFile(in: folder), O_RDWR | O_CLOEXEC | O_NOFOLLOW)
      defer { close(descriptor) }
      guard flock(descriptor, LOCK_EX | LOCK_NB) == 0, Self.isLockFile(descriptor, of: folder),
        folder.resolvingSymlinksInPath().lastPathComponent == folder.lastPathComponent
      else { continue }
      // The lock goes last, so that new workers wait. On NFS, an open file keeps its folder until the process ends.
      let paths = (FileManager.default.subpaths(atPath: folder.path) ?? []).filter { $0 != "lock" }.sorted(by: >)
      for path in paths + ["lock", ""] {
        remove(folder.path + "/" + path)
      }
    }
  }

  private static func lockFile(in folder: URL) -> String { folder.appending(path: "lock").path }

  private static func isLockFile(_ descriptor: Int32, of folder: URL) -> Bool {
    var opened = stat()
    return fstat(descriptor, &opened) == 0 && URL(filePath: lockFile(in: folder)).fileStatus?.st_ino == opened.st_ino
  }
}
