import Foundation

/// Atomic and durable writes: after a crash or power failure, a file has either its old or its new content.
package enum DurableFile {
  /// Writes `data` to a temporary file next to `path`, flushes it to disk and renames it.
  /// - Parameter mode: the file's permissions; `nil` for the user's default.
  /// - Throws: `FileError`. The old file remains unchanged, and the temporary file is removed.
  package static func write(_ data: Data, to path: String, mode: mode_t? = nil) throws {
    try write(to: path, mode: mode) { append in try append(data) }
  }

  /// Writes a file in parts, with the same guarantees.
  package static func write(
    to path: String, mode: mode_t? = nil, _ content: (_ append: (Data) throws -> Void) throws -> Void
  ) throws {
    let temporary = temporaryPath(for: path)
    let descriptor = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode ?? 0o644)
    guard descriptor >= 0 else { throw FileError(path: path, action: "create", code: errno) }
    FaultPoint.fileCreated.hit()
    // Removes the temporary file if it is not published.
    let draft = DraftFile(path: temporary, descriptor: descriptor, errorPath: path)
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

  /// A path in the same directory with a name that `removeTemporaryFiles` recognizes.
  package static func temporaryPath(for path: String) -> String {
    let url = URL(fileURLWithPath: path)
    // The name is random, since processes in different containers may have the same ID and share a directory.
    let name = ".\(url.lastPathComponent).\(UUID().uuidString).partial"
    return url.deletingLastPathComponent().appendingPathComponent(name).path
  }

  package static func isTemporary(name: String) -> Bool {
    name.hasPrefix(".") && name.hasSuffix(".partial")
  }

  /// Removes a file. Throws `FileError` if it exists and cannot be removed.
  package static func removeIfPresent(_ path: String) throws {
    guard unlink(path) == 0 || errno == ENOENT else { throw FileError(path: path, action: "remove", code: errno) }
  }

  /// Removes files of processes that were killed, and those that are still being written: their `write` then fails.
  package static func removeTemporaryFiles(in directory: String) {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
    for name in names where isTemporary(name: name) {
      try? FileManager.default.removeItem(atPath: "\(directory)/\(name)")
    }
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
