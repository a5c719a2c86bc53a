import Coordination
import Files
import Foundation

/// Copies files between two processes through a `PipeConnection`. The receiver does not trust the sender.
///
/// The sender lists its files with their digests, and the receiver asks for those that it lacks, so that a repeated
/// transfer resumes an interrupted one. Each file is verified by its digest and synced before it is renamed into place.
package struct FileTransferChannel {
  package struct File {
    /// The path relative to the receiver's directory.
    let path: String

    /// Returns `nil` if the file no longer exists, like a checkpoint of a running study.
    let contents: () throws -> Data?

    package init(path: String, contents: @escaping () throws -> Data?) {
      self.path = path
      self.contents = contents
    }

    package init(path: String, at url: URL) {
      self.init(path: path) {
        let descriptor = open(url.path, O_RDONLY | O_CLOEXEC)
        if descriptor < 0, errno == ENOENT { return nil }
        // The data takes ownership of the descriptor. For -1, the initializer throws the error of `open`.
        return try Data(mapping: descriptor, path: url.path)
      }
    }
  }

  /// A callback with the numbers of transferred and total bytes. It throws to cancel the transfer.
  package typealias Progress = (_ copied: Int, _ total: Int) throws -> Void

  private struct Entry: Codable, Equatable {
    let path: String
    let size: UInt
    let digest: String
  }

  private static let chunkBytes = 1 << 20

  /// 16 TiB, which is more than any real file, and keeps a size within the range of `Int`.
  private static let maxFileBytes: UInt = 1 << 44

  private let connection: PipeConnection

  /// Creates a channel, by default on the standard streams. `PipeConnection.init` describes the parameters.
  package init(
    input: Int32 = STDIN_FILENO, output: Int32 = STDOUT_FILENO, checkCancellation: @escaping () throws -> Void = {}
  ) throws {
    connection = try PipeConnection(input: input, output: output, checkCancellation: checkCancellation)
  }

  /// Sends files in their order, and returns when the receiver has stored them.
  package func send(_ files: [File], progress: Progress = { _, _ in }) throws {
    let entries = try files.compactMap { try readAndHash($0)?.entry }
    try connection.write(message: entries)
    let wanted = try connection.readMessage(Set<String>.self)
    let total = entries.filter { wanted.contains($0.path) }.reduce(0) { $0 + Int($1.size) }
    var copied = 0
    for file in files where wanted.contains(file.path) {
      // The file is read and hashed again, since a log may have grown since it was listed.
      guard let (entry, contents) = try readAndHash(file) else { continue }
      try connection.write(message: entry)
      for offset in stride(from: 0, to: contents.count, by: Self.chunkBytes) {
        try progress(copied + offset, total)
        try connection.write(contents.dropFirst(offset).prefix(Self.chunkBytes))
      }
      copied += contents.count
    }
    // `nil` ends the list, and the receiver answers once it has stored all files.
    try connection.write(message: Entry?.none)
    _ = try connection.readMessage(Bool.self)
  }

  /// Stores the files of a sender in a directory, and returns the paths of all that it has listed.
  /// - Parameter allowedPaths: the files and subdirectories that the sender may write.
  @discardableResult package func receive(
    into directory: URL, allowedPaths: [String], progress: Progress = { _, _ in }
  ) throws -> Set<String> {
    func location(of entry: Entry) throws -> URL {
      try Self.validate(entry, allowedPaths: allowedPaths)
      return directory.appending(path: entry.path)
    }

    let entries = try connection.readMessage([Entry].self)
    let wanted = try entries.filter { entry in
      try readAndHash(File(path: entry.path, at: location(of: entry)))?.entry != entry
    }
    try connection.write(message: wanted.map(\.path))
    // The sum is only displayed. It wraps around, so that a malicious list cannot crash the receiver.
    let total = wanted.reduce(0) { $0 &+ Int($1.size) }
    var copied = 0
    while let entry = try connection.readMessage(Entry?.self) {
      try store(entry, at: location(of: entry)) { try progress(copied + $0, total) }
      copied += Int(entry.size)
    }
    try connection.write(message: true)
    return Set(entries.map(\.path))
  }

  /// Throws `HeatsweepError` unless the sender may write the file.
  private static func validate(_ entry: Entry, allowedPaths: [String]) throws {
    // `models/../a` escapes from `models`. Longer names are rejected too: a system call would cut `..\0a` at the NUL.
    let mayEscape = entry.path.utf8.split(separator: UInt8(ascii: "/")).contains { $0.starts(with: "..".utf8) }
    // `models` allows `models/a`, but not `models2/a`.
    let isAllowed = allowedPaths.contains { "\(entry.path)/".hasPrefix("\($0)/") }
    guard isAllowed, !mayEscape else { throw HeatsweepError("\(entry.path.firstLine): is not a file of a study") }
    guard entry.size < maxFileBytes else { throw HeatsweepError("\(entry.path.firstLine): is too large to copy") }
  }

  /// Returns `nil` if the file no longer exists. Sends heartbeats, so call it only while the peer awaits a message.
  private func readAndHash(_ file: File) throws -> (entry: Entry, contents: Data)? {
    guard let contents = try file.contents() else { return nil }
    var hash = BLAKE2b()
    for offset in stride(from: 0, to: contents.count, by: Self.chunkBytes) {
      hash.update(contents.dropFirst(offset).prefix(Self.chunkBytes))
      try connection.writeHeartbeat()
    }
    return (Entry(path: file.path, size: UInt(contents.count), digest: hash.hexDigest), contents)
  }

  private func store(_ entry: Entry, at file: URL, progress: (Int) throws -> Void) throws {
    try file.deletingLastPathComponent().makeDirectory(depth: entry.path.count { $0 == "/" })
    try DurableFile.write(to: file.path) { append in
      var hash = BLAKE2b()
      for offset in stride(from: 0, to: Int(entry.size), by: Self.chunkBytes) {
        try progress(offset)
        let chunk = try connection.read(count: min(Self.chunkBytes, Int(entry.size) - offset))
        hash.update(chunk)
        try append(chunk)
      }
      guard hash.hexDigest == entry.digest else { throw PipeConnection.Failure.corrupted }
    }
  }
}
