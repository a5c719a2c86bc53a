import Foundation
import Synchronization

/// A file that is being written under a temporary name. `acquire` also locks it, so that only one process writes it. If
/// the process ends, the next one starts over, unless `keep` was called.
package final class DraftFile: Sendable {
  let path: String

  /// The path that error messages show.
  private let errorPath: String

  private let descriptor: Int32
  private let isPublished = Mutex(false)
  private let isKept = Mutex(false)

  /// - Parameter descriptor: the descriptor of an empty file.
  init(path: String, descriptor: Int32, errorPath: String) {
    self.path = path
    self.descriptor = descriptor
    self.errorPath = errorPath
  }

  deinit {
    guard !isPublished.withLock({ $0 }) else { return }
    // Unlinks before releasing the lock: the next process then finds the file gone, and creates a new file.
    if !isKept.withLock({ $0 }) { unlink(path) }
    close(descriptor)
  }

  /// - Parameter isContinued: whether to keep what an earlier process has written, instead of starting with an empty
  ///   file.
  /// - Returns: `nil` if another process holds the draft.
  /// - Throws: `FileError` if it cannot be created or locked.
  package static func acquire(path: String, isContinued: Bool = false) throws -> DraftFile? {
    let descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o644)
    guard descriptor >= 0 else { throw FileError(path: path, action: "create", code: errno) }
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
      let code = errno
      close(descriptor)
      if code == EWOULDBLOCK || code == EINTR { return nil }
      throw FileError(path: path, action: "lock", code: code)
    }
    // Between `open` and `flock`, the previous holder may have published or removed the file.
    var opened = stat()
    var current = stat()
    guard fstat(descriptor, &opened) == 0, stat(path, &current) == 0, opened.st_ino == current.st_ino else {
      close(descriptor)
      return nil
    }
    let draft = DraftFile(path: path, descriptor: descriptor, errorPath: path)
    if !isContinued { try draft.truncate(to: 0) }
    return draft
  }

  /// Keeps the unfinished file for the next process that acquires the draft.
  package func keep() {
    isKept.withLock { $0 = true }
  }

  /// Allocates disk space, so that a full disk is noticed before anything is computed.
  package func reserve(_ size: Int) throws {
    let code = posix_fallocate(descriptor, 0, off_t(size))
    // Some file systems do not support allocation.
    guard [0, EOPNOTSUPP, EINVAL].contains(code) else { throw error("allocate space for", code) }
  }

  package func truncate(to size: Int) throws {
    guard ftruncate(descriptor, off_t(size)) == 0 else { throw error("truncate", errno) }
  }

  package func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws {
    var done = 0
    while done < bytes.count {
      let rest = UnsafeRawBufferPointer(rebasing: bytes[done...])
      let count = pwrite(descriptor, rest.baseAddress, rest.count, off_t(offset + done))
      if count < 0, errno == EINTR { continue }
      guard count > 0 else { throw error("write", count < 0 ? errno : EIO) }
      done += count
    }
  }

  package func contents() throws -> Data {
    try Data(mappingFileAt: path)
  }

  /// Shows waiting processes that the holder makes progress, as every write does.
  package func touch() {
    futimens(descriptor, nil)
  }

  /// Returns the BLAKE2b digest of what has been written; see `CacheEntry.digest(progress:)`.
  func digest(progress: (String) throws -> Void) throws -> String {
    let copy = fcntl(descriptor, F_DUPFD_CLOEXEC, 0)
    guard copy >= 0 else { throw error("read", errno) }
    let digest = try CacheEntry(descriptor: copy, path: path).digest { line in
      touch()
      try progress(line)
    }
    guard let digest else { throw error("read", EIO) }
    return digest
  }

  /// Flushes and renames the file. Its exclusive lock becomes a shared one. Returns the descriptor, for the caller.
  package func publish(as path: String) throws -> Int32 {
    guard fsync(descriptor) == 0 else { throw error("flush", errno) }
    try DurableFile.rename(self.path, to: path)
    isPublished.withLock { $0 = true }
    flock(descriptor, LOCK_SH)
    return descriptor
  }

  private func error(_ action: String, _ code: Int32) -> FileError {
    FileError(path: errorPath, action: action, code: code)
  }
}
