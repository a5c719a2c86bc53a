import Files
import Foundation
import Processes

/// A private copy of a store that a coordinator on another machine is writing.
///
/// The connections to an SQLite database coordinate through shared memory, which a network file system does not share.
/// A reader on another machine, such as a cluster's login node, could see damaged data, and disturb the writer.
final class StoreCopy {
  private let folder: PrivateDirectory

  var path: String { "\(folder.path)/\(StudyStore.fileName)" }

  /// Returns `nil` if the store can be opened where it is.
  init?(ifNeededFor directory: URL) throws {
    guard FileLock.isHeldOnOtherMachine(OutputEntry.lock.url(in: directory).path) else { return nil }
    folder = try PrivateDirectory()
    let source = directory.appending(path: StudyStore.fileName).path
    for _ in 0..<20 {
      // Pages that change in the database while it is read are also in the write-ahead log, which is read later and
      // takes precedence. The exception is a log that is reset, and then gets another header (SQLite file format,
      // section 4.4).
      let header = try Self.contents(of: "\(source)-wal", maxBytes: Self.logHeaderBytes)
      let database = try Self.contents(of: source)
      let log = try Self.contents(of: "\(source)-wal")
      guard header == (try Self.contents(of: "\(source)-wal", maxBytes: Self.logHeaderBytes)) else { continue }
      do {
        try database?.write(to: URL(filePath: path))
        try log?.write(to: URL(filePath: "\(path)-wal"))
      } catch {
        throw HeatsweepError(error, at: folder.path)
      }
      return
    }
    throw HeatsweepError("\(source): changes too fast to be read on this machine; use that of the coordinator")
  }

  private static let logHeaderBytes = 32

  /// Returns `nil` if the file does not exist. It is opened for each call, which makes NFS discard what it has cached.
  private static func contents(of path: String, maxBytes: Int? = nil) throws -> Data? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else {
      if errno == ENOENT { return nil }
      throw FileError(path: path, action: "read", code: errno)
    }
    let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
    do {
      return try (maxBytes.map(file.read) ?? file.readToEnd()) ?? Data()
    } catch {
      throw HeatsweepError(error, at: path)
    }
  }
}
