import Files
import Foundation

/// A file of features: a header, then the features of each image as Float32. It stays open, so that it may be removed.
final class FeatureFile: Sendable {
  /// The header has a line with the format, a line with the BLAKE2b digest of key and features, and spaces.
  static let headerSize = 128

  /// Another host can compute a valid digest of any numbers. Sums of the squares of these stay finite. If features are
  /// really larger, each host computes them itself.
  private static let maxReceivedMagnitude: Float = 1e9

  private let descriptor: Int32
  private let path: String

  init(descriptor: Int32, path: String) {
    self.descriptor = descriptor
    self.path = path
  }

  deinit {
    close(descriptor)
  }

  /// The finished file of a key, marked as recently used; `nil` if there is none. Removes a damaged file.
  /// - Parameter receivedName: the name in the directory of a file from another host; `nil` for a file that this host
  ///   has computed, whose name is the key.
  static func stored(
    in directory: CacheDirectory, key: String, receivedName: String? = nil, size: Int
  ) -> FeatureFile? {
    let path = directory.path(receivedName ?? key)
    guard FileManager.default.fileExists(atPath: path) else { return nil }
    guard let file = verified(path: path, key: key, size: size, isReceived: receivedName != nil) else {
      unlink(path)
      return nil
    }
    directory.touch(path)
    return file
  }

  private static func verified(path: String, key: String, size: Int, isReceived: Bool) -> FeatureFile? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return nil }
    let file = FeatureFile(descriptor: descriptor, path: path)
    var status = stat()
    guard fstat(descriptor, &status) == 0, Int(status.st_size) == headerSize + size else { return nil }
    do {
      let hash = hash(key: key)
      var isInRange = true
      try file.withChunks(size) { chunk in
        hash.update(chunk)
        guard isReceived, isInRange else { return }
        isInRange = chunk.bindMemory(to: Float.self).allSatisfy { abs($0) <= maxReceivedMagnitude }
      }
      guard isInRange else { return nil }
      // Offsets are counted from the end of the header, so that the header itself has a negative offset.
      var found = [UInt8](repeating: 0, count: headerSize)
      try found.withUnsafeMutableBytes { try file.read(into: $0, at: -headerSize) }
      return found == header(digest: hash.hexDigest) ? file : nil
    } catch {
      return nil
    }
  }

  static func header(digest: String) -> [UInt8] {
    let text = Array("heatsweep features 2\n\(digest)\n".utf8)
    return text + [UInt8](repeating: UInt8(ascii: " "), count: headerSize - text.count)
  }

  static func hash(key: String) -> BLAKE2b {
    var hash = BLAKE2b()
    hash.update(key)
    return hash
  }

  /// Fills `target` with the bytes from `offset`, counted from the end of the header.
  func read(into target: UnsafeMutableRawBufferPointer, at offset: Int) throws {
    var done = 0
    while done < target.count {
      let rest = UnsafeMutableRawBufferPointer(rebasing: target[done...])
      let count = pread(descriptor, rest.baseAddress, rest.count, off_t(Self.headerSize + offset + done))
      if count < 0, errno == EINTR { continue }
      // At the end of the file, pread returns 0 and does not set errno.
      guard count > 0 else { throw FileError(path: path, action: "read", code: count < 0 ? errno : EIO) }
      done += count
    }
  }

  private func withChunks(_ size: Int, _ body: (UnsafeRawBufferPointer) -> Void) throws {
    let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 1 << 20, alignment: 16)
    defer { buffer.deallocate() }
    for offset in stride(from: 0, to: size, by: buffer.count) {
      let chunk = UnsafeMutableRawBufferPointer(rebasing: buffer[..<min(buffer.count, size - offset)])
      try read(into: chunk, at: offset)
      body(UnsafeRawBufferPointer(chunk))
    }
  }
}
