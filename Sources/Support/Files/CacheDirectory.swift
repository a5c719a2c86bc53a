import Foundation

/// A directory of files that can be created again, shared by several processes. The least recently used ones are
/// removed when it becomes too large. While a file is being written, it is a draft with a temporary name.
package struct CacheDirectory: Sendable {
  package let url: URL
  private let fileExtension: String
  private let mode: Int

  package init(url: URL, fileExtension: String, mode: Int = 0o755) {
    self.url = url
    self.fileExtension = fileExtension
    self.mode = mode
  }

  package func path(_ key: String) -> String {
    url.appending(path: "\(key).\(fileExtension)").path
  }

  private func draftPath(_ key: String) -> String {
    url.appending(path: "\(key).partial").path
  }

  package func touch(_ path: String) {
    utimes(path, nil)
  }

  /// The exclusive right to write the file of a key; `nil` if another process holds it.
  /// - Parameter isContinued: whether to keep the part of the file that another process has written.
  /// - Throws: `FileError` if the directory cannot be used.
  package func acquire(_ key: String, isContinued: Bool = false) throws -> DraftFile? {
    do {
      try FileManager.default.createDirectory(
        at: url, withIntermediateDirectories: true, attributes: [.posixPermissions: mode])
    } catch {
      throw FileError(path: url.path, action: "create", code: (error as? CocoaError)?.underlyingErrno ?? EACCES)
    }
    return try DraftFile.acquire(path: draftPath(key), isContinued: isContinued)
  }

  /// Removes abandoned drafts, and the least recently used files until the rest has at most `maxBytes`. Keeps locked
  /// files.
  /// - Parameter key: the key of the draft that this process holds.
  package func evict(maxBytes: Int, excluding key: String) {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: url.path)) ?? []
    let paths = names.map { url.appending(path: $0).path }
    for path in paths where path.hasSuffix(".partial") && path != draftPath(key) {
      // Acquires the draft unless a process is still writing it. The deinitializer of `DraftFile` then removes the
      // file.
      _ = try? DraftFile.acquire(path: path)
    }
    let finished = paths.filter { $0.hasSuffix(".\(fileExtension)") }
    let files = finished.compactMap(File.init).sorted { ($0.lastUse, $0.path) < ($1.lastUse, $1.path) }
    var total = files.reduce(0) { $0 + $1.size }
    for file in files where total > maxBytes {
      if file.remove() { total -= file.size }
    }
    // Removes links to files that no longer exist.
    for path in finished where !FileManager.default.fileExists(atPath: path) {
      unlink(path)
    }
  }

  private struct File {
    let path: String
    let size: Int
    let lastUse: Date

    /// - Returns: `nil` for links and directories.
    init?(path: String) {
      let attributes = try? FileManager.default.attributesOfItem(atPath: path)
      guard attributes?[.type] as? FileAttributeType == .typeRegular, let size = attributes?[.size] as? Int,
        let lastUse = attributes?[.modificationDate] as? Date
      else { return nil }
      self.path = path
      self.size = size
      self.lastUse = lastUse
    }

    func remove() -> Bool {
      let descriptor = open(path, O_RDWR | O_CLOEXEC)
      guard descriptor >= 0 else { return false }
      defer { close(descriptor) }
      return flock(descriptor, LOCK_EX | LOCK_NB) == 0 && unlink(path) == 0
    }
  }
}

extension CocoaError {
  fileprivate var underlyingErrno: Int32? {
    if let error = underlying as? POSIXError { return error.code.rawValue }
    guard let error = userInfo[NSUnderlyingErrorKey] as? NSError else { return nil }
    return Int32(error.code)
  }
}
