import Coordination
import Files
import Foundation

/// Copies files between two processes through a pair of pipes, such as those of `kubectl exec`.
///
/// The sender lists its files with their digests, and the receiver asks for those that it lacks, so that a repeated
/// copy continues an interrupted one. Each file is checked and durable before it gets its name.
package struct FileStream {
  /// The other process has ended.
  package struct Broken: Error {}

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

  /// Receives the copied and the total bytes. Its errors stop the copy.
  package typealias Progress = (_ copied: Int, _ total: Int) throws -> Void

  private struct Entry: Codable, Equatable {
    let path: String
    let size: UInt
    let digest: String

    init(path: String, contents: Data) {
      self.path = path
      size = UInt(contents.count)
      digest = blake2b(contents)
    }
  }

  private static let chunkBytes = 1 << 20

  private let input: FileHandle
  private let output: FileHandle

  /// The descriptors have to block, and stay open.
  package init(input: Int32 = STDIN_FILENO, output: Int32 = STDOUT_FILENO) {
    self.input = FileHandle(fileDescriptor: input)
    self.output = FileHandle(fileDescriptor: output)
  }

  /// Sends files in their order, and returns when the receiver has stored them.
  package func send(_ files: [File], progress: Progress = { _, _ in }) throws {
    let entries = try files.compactMap { file in try file.contents().map { Entry(path: file.path, contents: $0) } }
    try write(message: entries)
    let wanted = try readMessage(Set<String>.self)
    let total = Self.size(of: entries.filter { wanted.contains($0.path) })
    var copied = 0
    for file in files where wanted.contains(file.path) {
      // A log may have grown since it was listed.
      guard let contents = try file.contents() else { continue }
      try write(message: Entry(path: file.path, contents: contents))
      for offset in stride(from: 0, to: contents.count, by: Self.chunkBytes) {
        try progress(copied + offset, total)
        try write(contents.dropFirst(offset).prefix(Self.chunkBytes))
      }
      copied += contents.count
    }
    try write(message: Entry?.none)
    _ = try readMessage(Bool.self)
  }

  /// Stores the files of a sender in a directory, and returns the paths of all that it has listed.
  /// - Parameter roots: the files and folders of the directory that the sender may write.
  @discardableResult package func receive(
    into directory: URL, roots: [String], progress: Progress = { _, _ in }
  ) throws -> Set<String> {
    func location(of entry: Entry) throws -> URL {
      let isPlain = entry.path.utf8.split(separator: UInt8(ascii: "/")).allSatisfy { !$0.starts(with: "..".utf8) }
      guard isPlain, entry.size < 1 << 44, roots.contains(where: { "\(entry.path)/".hasPrefix("\($0)/") }) else {
        throw HeatsweepError("\(entry.path.firstLine): is not a file of a study")
      }
      return directory.appending(path: entry.path)
    }

    let entries = try readMessage([Entry].self)
    let wanted = try entries.filter { entry in
      let contents = try File(path: entry.path, at: location(of: entry)).contents()
      return contents.map { Entry(path: entry.path, contents: $0) } != entry
    }
    try write(message: wanted.map(\.path))
    let total = Self.size(of: wanted)
    var copied = 0
    while let entry = try readMessage(Entry?.self) {
      try store(entry, at: location(of: entry)) { try progress(copied + $0, total) }
      copied += Int(entry.size)
    }
    try write(message: true)
    return Set(entries.map(\.path))
  }

  private static func size(of entries: [Entry]) -> Int {
    entries.reduce(0) { $0 &+ Int($1.size) }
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
      guard hash.hexDigest == entry.digest else { throw HeatsweepError("\(file.path): was damaged during the copy") }
    }
  }

  /// A message is JSON, after its length in eight hexadecimal digits.
  private func write(message: some Encodable) throws {
    let json = try JSONEncoder().encode(message)
    try write(Data(String(format: "%08x", json.count).utf8) + json)
  }

  private func readMessage<Message: Decodable>(_: Message.Type) throws -> Message {
    guard let count = UInt32(String(decoding: try read(count: 8), as: UTF8.self), radix: 16) else { throw Broken() }
    return try JSONDecoder().decode(Message.self, from: read(count: Int(count)))
  }

  private func write(_ bytes: Data) throws {
    guard (try? output.write(contentsOf: bytes)) != nil else { throw Broken() }
  }

  private func read(count: Int) throws -> Data {
    guard let bytes = try? input.read(upToCount: count), bytes.count == count else { throw Broken() }
    return bytes
  }
}
