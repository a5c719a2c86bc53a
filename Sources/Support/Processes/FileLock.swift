import Files
import Foundation

/// A lock on a file that one process at a time can hold. The system releases it when the process exits, even after a
/// crash.
///
/// It belongs to the open file, so that the process can close another descriptor of the file without releasing it.
package final class FileLock: Sendable {
  private let descriptor: Int32

  private init(_ path: String) throws {
    descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw HeatsweepError("\(path): \(String(cString: strerror(errno)))") }
  }

  deinit {
    close(descriptor)
  }

  /// Acquires the lock, and writes this process's ID and host to the file. Returns `nil` if another process holds the
  /// lock.
  package static func acquire(_ path: String) throws -> FileLock? {
    let file = try FileLock(path)
    guard tryLock(file.descriptor) else {
      if errno == EAGAIN || errno == EACCES { return nil }
      throw HeatsweepError("\(path): cannot be locked: \(String(cString: strerror(errno)))")
    }
    ftruncate(file.descriptor, 0)
    let text = "\(getpid())\n\(ProcessInfo.processInfo.hostName)\n"
    // If this fails, `holder` returns 0.
    _ = text.withCString { pwrite(file.descriptor, $0, strlen($0), 0) }
    return file
  }

  /// The ID of the process that holds the lock, 0 if it is unknown, `nil` if the lock is free.
  package static func holder(_ path: String) -> pid_t? {
    holderLines(path).map { $0.first.flatMap { pid_t($0) } ?? 0 }
  }

  /// Whether the lock is held by a process on another machine that shares the file system.
  package static func isHeldOnOtherMachine(_ path: String) -> Bool {
    holderLines(path)?.dropFirst().first.map { $0 != ProcessInfo.processInfo.hostName } ?? false
  }

  /// The lines that the holder has written; `nil` if the lock is free.
  private static func holderLines(_ path: String) -> [Substring]? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return nil }
    defer { close(descriptor) }
    var range = wholeFile
    guard fcntl(descriptor, getLock, &range) == 0, Int32(range.l_type) != F_UNLCK else { return nil }
    let text = (try? String(contentsOfFile: path, encoding: .utf8)) ?? ""
    return text.split(separator: "\n")
  }

  /// Waits for the lock, and holds it while `body` runs.
  package static func withLock<Value>(_ path: String, _ body: () throws -> Value) throws -> Value {
    let file = try FileLock(path)
    var range = wholeFile
    while fcntl(file.descriptor, setLockWaiting, &range) != 0 {
      guard errno == EINTR else { throw HeatsweepError("\(path): \(String(cString: strerror(errno)))") }
    }
    return try withExtendedLifetime(file, body)
  }

  /// Locks a file until it is closed. Returns `false`, and sets `errno`, if it is locked already or cannot be.
  package static func tryLock(_ descriptor: Int32) -> Bool {
    var range = wholeFile
    return fcntl(descriptor, setLock, &range) == 0
  }

  private static var wholeFile: flock {
    flock(l_type: Int16(F_WRLCK), l_whence: Int16(SEEK_SET), l_start: 0, l_len: 0, l_pid: 0)
  }

  // fcntl.h defines these commands only with _GNU_SOURCE.
  private static let getLock: Int32 = 36  // F_OFD_GETLK

  private static let setLock: Int32 = 37  // F_OFD_SETLK
  private static let setLockWaiting: Int32 = 38  // F_OFD_SETLKW
}
