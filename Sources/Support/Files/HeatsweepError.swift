import Foundation

/// An error with a message of one line for the user: the file, field or option, the problem, and how to fix it.
package struct HeatsweepError: Error, Equatable, CustomStringConvertible {
  /// The problems on which code acts.
  package enum Kind: Sendable {
    case diskFull

    /// A newer version of heatsweep has written the output directory.
    case newerVersion

    case other
  }

  package let description: String
  package let kind: Kind

  package init(_ description: String, kind: Kind = .other) {
    self.description = description
    self.kind = kind
  }

  /// Wraps an error that was thrown while working on files below `path`.
  package init(_ error: any Error, at path: String) {
    switch error {
    case let error as HeatsweepError: self = error
    case _ where error.isDiskFull: self = .diskFull(at: path)
    case is FileError: self = HeatsweepError("\(error)")
    default: self = HeatsweepError("\(path): \(reason(of: error))")
    }
  }

  /// Returns the error for a full disk or quota, which a write below `path` has met.
  package static func diskFull(at path: String) -> HeatsweepError {
    HeatsweepError(
      "\(path): no space left on the disk; nothing stored was lost. Free some space, then run the same command again",
      kind: .diskFull)
  }
}

extension Error {
  /// Whether the disk or the user's quota is full, whichever library reported it.
  package var isDiskFull: Bool {
    if let error = self as? FileError { return error.isDiskFull }
    if let error = self as? HeatsweepError { return error.kind == .diskFull }
    let error = self as NSError
    if error.domain == NSPOSIXErrorDomain { return [ENOSPC, EDQUOT].contains(Int32(error.code)) }
    if error.domain == NSCocoaErrorDomain, error.code == CocoaError.Code.fileWriteOutOfSpace.rawValue { return true }
    return (error.userInfo[NSUnderlyingErrorKey] as? any Error)?.isDiskFull ?? false
  }
}

/// The system's message, since the description of Foundation's errors often says only that a function failed.
package func reason(of error: any Error) -> String {
  let outer = error as NSError
  let inner = outer.userInfo[NSUnderlyingErrorKey] as? NSError ?? outer
  return inner.domain == NSPOSIXErrorDomain ? String(cString: strerror(Int32(inner.code))) : error.localizedDescription
}

extension String {
  /// This text as a word of a shell command, such as one in a message that the user can paste.
  package var shellWord: String {
    wholeMatch(of: /[\w\-.\/:=,+@%]+/) != nil ? self : "'\(replacing("'", with: "'\\''"))'"
  }
}

extension URL {
  /// The result of `stat`; `nil` if there is no such file.
  package var fileStatus: stat? {
    var status = stat()
    return stat(path, &status) == 0 ? status : nil
  }

  package var inode: UInt64 { UInt64(fileStatus?.st_ino ?? 0) }

  /// The bytes that this user can still write to the disk of an existing file; `nil` if that is unknown.
  package var freeBytes: Int? {
    ((try? FileManager.default.attributesOfFileSystem(forPath: path))?[.systemFreeSize] as? NSNumber)?.intValue
  }

  /// Creates the directory and its missing parents, closed to other users. Existing ones stay as they are.
  /// - Parameter depth: the number of levels by which it lies below an output directory. These get the usual mode, so
  ///   that the mode of the output directory alone decides who may read it.
  /// - Throws: `HeatsweepError` with the path.
  package func makeDirectory(depth: Int = 0) throws {
    do {
      try createDirectories(depth: depth)
    } catch {
      if error.isDiskFull { throw HeatsweepError.diskFull(at: path) }
      throw HeatsweepError("\(path): cannot create the directory: \(error.reason)")
    }
  }

  /// Foundation sets the mode in a second step, so another process could see a private directory that is still open.
  func createDirectories(depth: Int = 0) throws(FileError) {
    let mode: mode_t = depth > 0 ? 0o755 : 0o700
    if mkdir(path, mode) == 0 { return }
    var code = errno
    if code == ENOENT, pathComponents.count > 1 {
      try URL(filePath: (path as NSString).deletingLastPathComponent).createDirectories(depth: depth - 1)
      if mkdir(path, mode) == 0 { return }
      code = errno
    }
    guard let status = fileStatus, status.st_mode & S_IFMT == S_IFDIR else {
      throw FileError(path: path, action: "create", code: code)
    }
  }
}
