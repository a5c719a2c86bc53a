import Coordination
import Files
import Foundation

/// Copies files between two processes through a pair of pipes, such as those of `kubectl exec`.
///
/// The sender lists its files with their digests, and the receiver asks for those that it lacks, so that a repeated
/// transfer resumes an interrupted one. Each file is verified by its digest and synced before it is renamed into place.
package struct FileTransferChannel {
  /// A failure of the connection, or of the other process.
  package enum Failure: Error, CustomStringConvertible {
    case closed, timedOut, corrupted

    package var description: String {
      switch self {
      case .closed: "the connection was closed"
      case .timedOut: "no answer for \(KubernetesTiming.idleTimeout.components.seconds) s"
      case .corrupted: "the data was damaged on its way"
      }
    }
  }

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
        return descriptor < 0 && errno == ENOENT ? nil : try Data(mapping: descriptor, path: url.path)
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
  private static let maxFileBytes: UInt = 1 << 44

  /// A byte that a process sends before a message while it computes digests, so that its peer does not time out.
  private static let heartbeat = Data(" ".utf8)

  private let input: Int32
  private let output: Int32
  private let checkInterruption: () throws -> Void

  /// The descriptors have to stay open, and are set to non-blocking.
  /// - Parameter checkInterruption: called while waiting for the other process; it throws to cancel the transfer.
  package init(
    input: Int32 = STDIN_FILENO, output: Int32 = STDOUT_FILENO, checkInterruption: @escaping () throws -> Void = {}
  ) {
    self.input = input
    self.output = output
    self.checkInterruption = checkInterruption
    for descriptor in [input, output] {
      _ = fcntl(descriptor, F_SETFL, fcntl(descriptor, F_GETFL) | O_NONBLOCK)
    }
  }

  /// Sends files in their order, and returns when the receiver has stored them.
  package func send(_ files: [File], progress: Progress = { _, _ in }) throws {
    let entries = try files.compactMap { try hashSendingHeartbeats($0)?.entry }
    try write(message: entries)
    let wanted = try readMessage(Set<String>.self)
    let total = entries.filter { wanted.contains($0.path) }.reduce(0) { $0 + Int($1.size) }
    var copied = 0
    for file in files where wanted.contains(file.path) {
      // The file is read and hashed again, since a log may have grown since it was listed.
      guard let (entry, contents) = try hashSendingHeartbeats(file) else { continue }
      try write(message: entry)
      for offset in stride(from: 0, to: contents.count, by: Self.chunkBytes) {
        try progress(copied + offset, total)
        try write(contents.dropFirst(offset).prefix(Self.chunkBytes))
      }
      copied += contents.count
    }
    // `nil` ends the list, and the receiver answers once it has stored all files.
    try write(message: Entry?.none)
    _ = try readMessage(Bool.self)
  }

  /// Stores the files of a sender in a directory, and returns the paths of all that it has listed.
  /// - Parameter allowedPaths: the files and folders of the directory that the sender may write.
  @discardableResult package func receive(
    into directory: URL, allowedPaths: [String], progress: Progress = { _, _ in }
  ) throws -> Set<String> {
    func location(of entry: Entry) throws -> URL {
      let isInside = entry.path.utf8.split(separator: UInt8(ascii: "/")).allSatisfy { !$0.starts(with: "..".utf8) }
      let isAllowed = allowedPaths.contains { "\(entry.path)/".hasPrefix("\($0)/") }
      guard isInside, isAllowed, entry.size < Self.maxFileBytes else {
        throw HeatsweepError("\(entry.path.firstLine): is not a file of a study")
      }
      return directory.appending(path: entry.path)
    }

    let entries = try readMessage([Entry].self)
    let wanted = try entries.filter { entry in
      try hashSendingHeartbeats(File(path: entry.path, at: location(of: entry)))?.entry != entry
    }
    try write(message: wanted.map(\.path))
    // The sum is only displayed. It wraps around, so that a malicious list cannot crash the receiver.
    let total = wanted.reduce(0) { $0 &+ Int($1.size) }
    var copied = 0
    while let entry = try readMessage(Entry?.self) {
      try store(entry, at: location(of: entry)) { try progress(copied + $0, total) }
      copied += Int(entry.size)
    }
    try write(message: true)
    return Set(entries.map(\.path))
  }

  /// Reads a file; `nil` if it is gone. The other process has to be waiting for a message, to skip the heartbeats.
  private func hashSendingHeartbeats(_ file: File) throws -> (entry: Entry, contents: Data)? {
    guard let contents = try file.contents() else { return nil }
    var hash = BLAKE2b()
    for offset in stride(from: 0, to: contents.count, by: Self.chunkBytes) {
      hash.update(contents.dropFirst(offset).prefix(Self.chunkBytes))
      try write(Self.heartbeat)
    }
    return (Entry(path: file.path, size: UInt(contents.count), digest: hash.hexDigest), contents)
  }

  private func store(_ entry: Entry, at file: URL, progress: (Int) throws -> Void) throws {
    try file.deletingLastPathComponent().makeDirectory()
    try DurableFile.write(to: file.path) { append in
      var hash = BLAKE2b()
      for offset in stride(from: 0, to: Int(entry.size), by: Self.chunkBytes) {
        try progress(offset)
        let chunk = try read(count: min(Self.chunkBytes, Int(entry.size) - offset))
        hash.update(chunk)
        try append(chunk)
      }
      guard hash.hexDigest == entry.digest else { throw Failure.corrupted }
    }
  }

  /// A message is JSON, after its length in eight hexadecimal digits.
  private func write(message: some Encodable) throws {
    let json = try JSONEncoder().encode(message)
    try write(Data(String(format: "%08x", json.count).utf8) + json)
  }

  private func readMessage<Message: Decodable>(_: Message.Type) throws -> Message {
    var first = Self.heartbeat
    while first == Self.heartbeat {
      first = try read(count: 1)
    }
    guard let count = UInt32(String(decoding: try first + read(count: 7), as: UTF8.self), radix: 16) else {
      throw Failure.corrupted
    }
    let json = try read(count: Int(count))
    guard let message = try? JSONDecoder().decode(Message.self, from: json) else { throw Failure.corrupted }
    return message
  }

  private func write(_ bytes: Data) throws {
    var rest = bytes
    while !rest.isEmpty {
      let count = try transfer(output, event: POLLOUT) {
        rest.withUnsafeBytes { Glibc.write(output, $0.baseAddress, $0.count) }
      }
      rest = rest.dropFirst(count)
    }
  }

  private func read(count: Int) throws -> Data {
    var bytes = Data()
    var buffer = [UInt8](repeating: 0, count: min(count, 65_536))
    while bytes.count < count {
      let limit = min(buffer.count, count - bytes.count)
      let received = try transfer(input, event: POLLIN) { Glibc.read(input, &buffer, limit) }
      bytes.append(buffer, count: received)
    }
    return bytes
  }

  /// Repeats a system call until it has transferred some bytes, and returns their number.
  private func transfer(_ descriptor: Int32, event: Int32, _ call: () -> Int) throws -> Int {
    let deadline = ContinuousClock.now + KubernetesTiming.idleTimeout
    while true {
      let count = call()
      if count > 0 { return count }
      guard count < 0, errno == EAGAIN || errno == EINTR else { throw Failure.closed }
      guard .now < deadline else { throw Failure.timedOut }
      try checkInterruption()
      var entry = pollfd(fd: descriptor, events: Int16(event), revents: 0)
      poll(&entry, 1, 100)
    }
  }
}
