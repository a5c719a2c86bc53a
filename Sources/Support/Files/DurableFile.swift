import Foundation
import Synchronization

/// Atomic and durable writes: after a crash or power failure, a file has either its old or its new content.
package enum DurableFile {
  /// Writes `data` to a temporary file next to `path`, flushes it to disk and renames it. The temporary files that
  /// killed processes have left there are removed.
  /// - Parameter mode: the file's permissions; `nil` for the user's default.
  /// - Throws: `FileError`. The old file remains unchanged, and the temporary file is removed.
  package static func write(_ data: Data, to path: String, mode: mode_t? = nil) throws {
    try write(to: path, mode: mode) { append in try append(data) }
  }

  /// Writes a file in parts, with the same guarantees.
  package static func write(
    to path: String, mode: mode_t? = nil, _ content: (_ append: (Data) throws -> Void) throws -> Void
  ) throws {
    TemporaryFile.removeAbandoned(in: URL(filePath: path).deletingLastPathComponent())
    try writeAmongOthers(to: path, mode: mode, content)
  }

  /// Writes a file without looking through its directory.
  static func writeAmongOthers(
    to path: String, mode: mode_t? = nil, _ content: (_ append: (Data) throws -> Void) throws -> Void
  ) throws {
    // Removes the temporary file if it is not published.
    let draft = try TemporaryFile.create(for: path, mode: mode ?? 0o644)
    FaultPoint.fileCreated.hit()
    var size = 0
    try content { part in
      try part.withUnsafeBytes { try draft.write($0, at: size) }
      size += part.count
    }
    close(try draft.publish(as: path))
  }

  /// Renames a file that was flushed to disk, and flushes its directory.
  package static func rename(_ temporary: String, to path: String) throws {
    FaultPoint.fileFlushed.hit()
    guard Foundation.rename(temporary, path) == 0 else { throw FileError(path: path, action: "rename", code: errno) }
    FaultPoint.fileRenamed.hit()
    defer { FaultPoint.fileDurable.hit() }
    // A rename is durable only after the directory was flushed. Some file systems do not support that, so errors are
    // ignored.
    let parent = URL(fileURLWithPath: path).deletingLastPathComponent().path
    let directory = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard directory >= 0 else { return }
    fsync(directory)
    close(directory)
  }

  /// Removes a file. Throws `FileError` if it exists and cannot be removed.
  package static func removeIfPresent(_ path: String) throws {
    guard unlink(path) == 0 || errno == ENOENT else { throw FileError(path: path, action: "remove", code: errno) }
  }
}

/// Writes any number of `DurableFile`s, and looks through each of their directories only once.
package final class DurableFiles: Sendable {
  private let directories = Mutex<Set<URL>>([])

  package init() {}

  package func write(_ data: Data, to path: String) throws {
    let directory = URL(filePath: path).deletingLastPathComponent()
    if directories.withLock({ $0.insert(directory).inserted }) { TemporaryFile.removeAbandoned(in: directory) }
    try DurableFile.writeAmongOthers(to: path) { append in try append(data) }
  }
}

/// A failed operation on a file. Its description is one line with the path, and with what to do about a full disk.
package struct FileError: Error, Equatable, CustomStringConvertible {
  package let path: String

  /// The operation as a verb, such as `write`.
  package let action: String

  package let code: Int32

  package init(path: String, action: String, code: Int32) {
    self.path = path
    self.action = action
    self.code = code
  }

  package var reason: String { String(cString: strerror(code)) }

  package var description: String {
    isDiskFull ? HeatsweepError.diskFull(at: path).description : "\(path): cannot \(action) the file: \(reason)"
  }

  package var isDiskFull: Bool { code == ENOSPC || code == EDQUOT }
}

/// A point in the program at which tests inject crashes: just before or after something becomes durable or is sent to
/// another process. Tests iterate over all cases, so a new case is tested automatically.
package enum FaultPoint: String, CaseIterable, Sendable {
  // Any durable file.
  /// The temporary file exists and is empty.
  case fileCreated

  /// The file is flushed, but not renamed.
  case fileFlushed

  /// The file is renamed, but its directory is not flushed.
  case fileRenamed

  /// The file and its name are durable.
  case fileDurable

  // The coordinator.
  /// The output directory is locked, but nothing was read.
  case directoryLocked

  /// Changes are written, but not committed, so a crash discards all of them.
  case transactionOpen

  /// Changes are committed, but no message about them was sent.
  case transactionDurable

  /// The messages about committed changes were sent.
  case messagesSent

  // The worker.
  /// An assignment was received, but the trial has not started.
  case trialAssigned

  /// The result is stored on the worker's disk, but was not sent.
  case resultSaved

  /// The result was sent, but not acknowledged.
  case resultSent

  /// The result was acknowledged, but is still on the worker's disk.
  case resultAcknowledged

  /// The result was removed from the worker's disk, but no other trial was requested.
  case resultRemoved

  /// The function that is called at each fault point. It is `nil` except in test programs, which set it before any
  /// other thread is started.
  package nonisolated(unsafe) static var handler: (@Sendable (FaultPoint) -> Void)?

  package func hit() {
    Self.handler?(self)
  }
}
