import Cluster
import Coordination
import Files
import Foundation
import SQLite

/// The files of an output directory that move to a Kubernetes persistent volume and back: all that a coordinator
/// reads or writes, except for what can be computed again.
package struct StudyTransfer {
  /// The name under which the study's database is sent. It is renamed once all files that it refers to have arrived.
  private static let receivedDatabaseName = OutputEntry.receivedStore.rawValue

  /// The other files and folders to copy.
  private static let copiedPaths =
    [OutputEntry.models, .logs, .tensorboard, .datasets, .concepts, .properties, .laterEdits].map(\.rawValue) + [
      failurePath
    ]

  /// The file that records why the Jobs have failed.
  private static let failurePath = "\(BatchSystem.kubernetes.folderName)/failure"

  private let directory: URL

  package init(of directory: URL) {
    self.directory = directory
  }

  private var storePath: String { directory.appending(path: StudyStore.fileName).path }

  /// The size of the files, in bytes.
  package var size: Int {
    get throws {
      try (Self.copiedPaths + [StudyStore.fileName]).flatMap(paths).reduce(0) { size, path in
        size + (try directory.appending(path: path).resourceValues(forKeys: [.fileSizeKey]).fileSize ?? 0)
      }
    }
  }

  /// Sends the study, also while it is running.
  package func send(through channel: FileTransferChannel, progress: FileTransferChannel.Progress = { _, _ in }) throws {
    let scratch = try PrivateDirectory()
    defer { withExtendedLifetime(scratch) {} }
    // The database is read first, so that the files listed afterwards include the weights of all its results.
    let snapshot = URL(filePath: scratch.path).appending(path: StudyStore.fileName)
    try withUserFacingErrors(path: storePath) {
      try Database.read(storePath) { database in
        try DurableFile.removeIfPresent(snapshot.path)
        try database.execute("VACUUM INTO ?", [snapshot.path])
      }
    }
    let files = try Self.copiedPaths.flatMap(paths).map {
      FileTransferChannel.File(path: $0, at: directory.appending(path: $0))
    }
    try channel.send(
      files + [FileTransferChannel.File(path: Self.receivedDatabaseName, at: snapshot)], progress: progress)
  }

  /// Replaces the directory's study. If the transfer is interrupted or unreadable, the previous database stays.
  package func receive(from channel: FileTransferChannel, progress: FileTransferChannel.Progress = { _, _ in }) throws {
    let existing = try Self.copiedPaths.flatMap(paths)
    let received = try channel.receive(
      into: directory, allowedPaths: Self.copiedPaths + [Self.receivedDatabaseName], progress: progress)
    // Reading the received database validates it before it replaces the previous one.
    _ = try StoredStudy(directory: directory, fileName: Self.receivedDatabaseName)
    // The write-ahead log of the previous database would damage the new one. If a crash follows its removal, the
    // sender still has the whole study, and the transfer is repeated.
    try DurableFile.removeIfPresent("\(storePath)-wal")
    try DurableFile.removeIfPresent("\(storePath)-shm")
    try DurableFile.rename(directory.appending(path: Self.receivedDatabaseName).path, to: storePath)
    // Other files that the sender lacks are kept, since the user may have added them.
    for path in existing where !received.contains(path) && Self.isTemporary(path) {
      try DurableFile.removeIfPresent(directory.appending(path: path).path)
    }
  }

  /// Returns whether a file is a trial's checkpoint, an unfinished write, or the reason of a failure.
  private static func isTemporary(_ path: String) -> Bool {
    let name = URL(filePath: path).lastPathComponent
    let isInTrialFolder = path.wholeMatch(of: #/models/[^/]+/[^/]+/#) != nil
    let isCheckpoint = isInTrialFolder && name.hasPrefix(TrialFile.checkpointPrefix)
    return isCheckpoint || TemporaryFile.isTemporary(name: name) || path == failurePath
  }

  /// Returns the relative paths of the regular files at or below a relative path.
  private func paths(below path: String) throws -> [String] {
    let location = directory.appending(path: path).path
    var status = stat()
    guard lstat(location, &status) == 0 else {
      if errno == ENOENT { return [] }
      throw FileError(path: location, action: "read", code: errno)
    }
    switch status.st_mode & S_IFMT {
    case S_IFREG: return [path]
    case S_IFDIR:
      let names = try FileManager.default.contentsOfDirectory(atPath: location)
      return try names.sorted().flatMap { try paths(below: "\(path)/\($0)") }
    case S_IFLNK:
      // In a directory from someone else, a link could lead to any file of the user.
      throw HeatsweepError("\(location): is a symbolic link, which is not followed; remove it, or put a copy there")
    default: return []
    }
  }
}
