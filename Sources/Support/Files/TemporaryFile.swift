import Foundation

/// Hidden files that are being written. Each is locked by its process, so that others can tell which ones a kill has
/// left behind. The Python package follows the same convention.
package enum TemporaryFile {
  private static let directorySuffix = ".d"

  /// Returns a temporary name in the directory of a path.
  package static func path(for path: String) -> String {
    let url = URL(fileURLWithPath: path)
    // The name is random, since processes in different containers may have the same ID and share a directory.
    let name = ".\(url.lastPathComponent).\(UUID().uuidString).partial"
    return url.deletingLastPathComponent().appendingPathComponent(name).path
  }

  package static func isTemporary(name: String) -> Bool {
    name.hasSuffix(".partial") && name.hasPrefix(".") && UUID(uuidString: String(name.dropLast(8).suffix(36))) != nil
  }

  /// Creates and locks the temporary file of a path.
  static func create(for target: String, mode: mode_t) throws -> DraftFile {
    while true {
      let path = path(for: target)
      let descriptor = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode)
      guard descriptor >= 0 else { throw FileError(path: target, action: "create", code: errno) }
      let draft = DraftFile(path: path, descriptor: descriptor, errorPath: target)
      // Until it is locked, another process may take the file for abandoned.
      let isTaken = flock(descriptor, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK
      if !isTaken, access(path, F_OK) == 0 { return draft }
    }
  }

  /// Calls `body` with a new directory beside a path, and then removes it, unless it was renamed.
  package static func withDirectory(for target: URL, _ body: (URL) throws -> Void) throws {
    removeAbandoned(in: target.deletingLastPathComponent())
    // NFS locks only regular files.
    let lock = try create(for: target.path, mode: 0o600)
    let directory = URL(filePath: lock.path + directorySuffix)
    defer { withExtendedLifetime(lock) { try? FileManager.default.removeItem(at: directory) } }
    try directory.makeDirectory(depth: 1)
    try body(directory)
  }

  package static func removeAbandoned(in directory: URL) {
    for path in paths(in: directory) {
      let descriptor = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
      guard descriptor >= 0 else { continue }
      defer { close(descriptor) }
      guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else { continue }
      try? FileManager.default.removeItem(atPath: path + directorySuffix)
      unlink(path)
    }
  }

  /// Also removes those that are still being written, whose `write` then fails.
  package static func removeAll(in directory: URL) {
    for path in paths(in: directory) {
      try? FileManager.default.removeItem(atPath: path)
    }
  }

  private static func paths(in directory: URL) -> [String] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? []
    return names.filter(isTemporary).map { "\(directory.path)/\($0)" }
  }
}
