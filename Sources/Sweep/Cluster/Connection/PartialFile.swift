import Coordination
import Files
import Foundation

/// A file that is received in chunks. After an interruption, the next transfer continues it, even in another process.
package final class PartialFile {
  /// The number of bytes received so far, by this transfer and by interrupted ones.
  package private(set) var size = 0

  private let path: String
  private let digest: String
  private let draft: DraftFile
  private var hash = BLAKE2b()

  /// Whether the next transfer can continue the draft after this object is released.
  private var isKept: Bool

  /// Differs from `DurableFile`'s suffix, since workers that share the directory remove its temporary files.
  private static let suffix = ".incoming"

  /// The number of interrupted transfers that are kept per directory: a checkpoint and the weights of a trial.
  private static let maxInterrupted = 2

  /// Throws `FileError`. `digest` is the BLAKE2b digest of the complete file.
  package init(path: String, digest: String, maxSize: Int) throws {
    self.path = path
    self.digest = digest
    let url = URL(filePath: path)
    let directory = url.deletingLastPathComponent().path
    let name = "\(directory)/.\(url.lastPathComponent.prefix(64)).\(digest)"
    let continued = try DraftFile.acquire(path: name + Self.suffix, isContinued: true)
    isKept = continued != nil
    // Two workers that share a directory may send the same file simultaneously.
    let own = continued == nil ? try DraftFile.acquire(path: "\(name).\(UUID().uuidString)\(Self.suffix)") : nil
    guard let draft = continued ?? own else { throw FileError(path: path, action: "create", code: EAGAIN) }
    self.draft = draft
    let received = try draft.contents()
    if received.count <= maxSize {
      hash.update(received)
      size = received.count
    }
    try draft.truncate(to: size)
    Self.removeInterrupted(in: directory, keeping: Self.maxInterrupted)
    FaultPoint.fileCreated.hit()
  }

  /// Keeps the latest `count` files, and files that a process is receiving.
  package static func removeInterrupted(in directory: String, keeping count: Int) {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
    let files = names.filter { $0.hasPrefix(".") && $0.hasSuffix(suffix) }.compactMap { name in
      let path = "\(directory)/\(name)"
      return URL(filePath: path).fileStatus.map { (path: path, time: $0.st_mtim.tv_sec) }
    }
    // A draft that can be acquired is not being received. Its deinitializer removes it.
    for file in files.sorted(by: { $0.time > $1.time }).dropFirst(count) {
      _ = try? DraftFile.acquire(path: file.path)
    }
  }

  deinit {
    if isKept, size > 0 { draft.keep() }
  }

  package func append(_ chunk: Data) throws {
    hash.update(chunk)
    try chunk.withUnsafeBytes { try draft.write($0, at: size) }
    size += chunk.count
  }

  /// Makes the complete file durable under its final name. Returns `false` if its digest is wrong.
  package func finish() throws -> Bool {
    isKept = false
    guard hash.hexDigest == digest else { return false }
    close(try draft.publish(as: path))
    return true
  }

  /// Returns the contents of the complete file, or `nil` if the digest is wrong. Otherwise, the draft is kept, in case
  /// the same file is sent again.
  package func contents() throws -> Data? {
    isKept = hash.hexDigest == digest
    // The bytes are copied, since another transfer may truncate the draft.
    return isKept ? try draft.contents().withUnsafeBytes { Data($0) } : nil
  }
}

package enum ChunkReader {
  /// Returns the requested chunk of some contents, which must extend beyond the requested position.
  package static func read(_ request: ChunkRequest, from contents: Data) -> FileChunk {
    let bytes = contents.dropFirst(request.offset).prefix(request.size)
    return FileChunk(digest: request.digest, offset: request.offset, payload: Data(bytes))
  }

  /// Returns the requested chunk; `nil` if the file ends before the requested position.
  package static func read(_ request: ChunkRequest, from file: FileHandle) -> FileChunk? {
    guard (try? file.seek(toOffset: UInt64(request.offset))) != nil,
      let bytes = try? file.read(upToCount: request.size), !bytes.isEmpty
    else { return nil }
    return FileChunk(digest: request.digest, offset: request.offset, payload: bytes)
  }
}
