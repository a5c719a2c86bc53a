import Files
import Foundation
import ZeroMQ

/// Files that only this user can access: with mode 0600, in directories with mode 0700.
package enum SecretFile {
  private static let fileMode: mode_t = 0o600
  private static let directoryMode: mode_t = 0o700

  /// Returns the secret in a file; `nil` if the file does not exist. Throws `HeatsweepError` if other users can access
  /// it.
  package static func read(_ path: String) throws -> String? {
    // Non-blocking, in case the path is a named pipe.
    let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
    guard descriptor >= 0 else {
      if errno == ENOENT { return nil }
      throw HeatsweepError("\(path): cannot be read: \(String(cString: strerror(errno)))")
    }
    let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    var status = stat()
    guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG, status.st_size <= 1 << 20,
      let text = String(data: (try? file.readToEnd()) ?? Data(), encoding: .utf8)
    else { throw HeatsweepError("\(path): expected a key file") }
    try requirePrivate(status, path, mode: fileMode)
    return text
  }

  package static func write(_ text: String, to path: String) throws {
    try DurableFile.write(Data(text.utf8), to: path, mode: fileMode)
  }

  /// Creates a private directory, or checks an existing one. Throws `HeatsweepError`.
  static func prepareDirectory(_ url: URL) throws {
    try url.makeDirectory()
    try requirePrivateDirectory(url.path)
  }

  /// Throws `HeatsweepError` if other users own the directory or can access it.
  static func requirePrivateDirectory(_ path: String) throws {
    var status = stat()
    guard stat(path, &status) == 0 else { throw HeatsweepError("\(path): \(String(cString: strerror(errno)))") }
    guard status.st_mode & S_IFMT == S_IFDIR else { throw HeatsweepError("\(path): expected a directory") }
    guard status.st_uid == geteuid() else { throw HeatsweepError("\(path): belongs to another user") }
    try requirePrivate(status, path, mode: directoryMode)
  }

  private static func requirePrivate(_ status: stat, _ path: String, mode: mode_t) throws {
    guard status.st_mode & 0o077 != 0 else { return }
    let current = "0" + String(status.st_mode & 0o777, radix: 8)
    throw HeatsweepError(
      "\(path): other users can access it (mode \(current)); run: chmod \(String(mode, radix: 8)) \(path.shellWord)")
  }
}

extension Endpoint {
  /// Throws `HeatsweepError` unless only this user can access an ipc socket, since ipc has no authentication.
  package func requirePrivate() throws {
    guard case .ipc(let path) = transport else { return }
    // An abstract socket has no file, and therefore no permissions.
    guard !path.hasPrefix("@") else {
      throw HeatsweepError("\(self): any user of this machine could connect; use a path in a directory with mode 0700")
    }
    do {
      try SecretFile.requirePrivateDirectory(URL(filePath: path).deletingLastPathComponent().path)
    } catch let error as HeatsweepError {
      throw HeatsweepError("\(self): the socket must be private: \(error)")
    }
  }
}
