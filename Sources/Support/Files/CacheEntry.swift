import Foundation

/// An open file of a `CacheDirectory`. It is locked against eviction, and stays readable even if it is removed.
package final class CacheEntry: Sendable {
  package let path: String
  private let descriptor: Int32

  init(descriptor: Int32, path: String) {
    self.descriptor = descriptor
    self.path = path
  }

  deinit {
    close(descriptor)
  }

  var status: stat {
    var status = stat()
    fstat(descriptor, &status)
    return status
  }

  package var size: Int { Int(status.st_size) }

  package func allowEviction() {
    flock(descriptor, LOCK_UN)
  }

  /// Maps the file into memory. The lock lasts as long as the data.
  package func contents() throws -> Data {
    try Data(mapping: fcntl(descriptor, F_DUPFD_CLOEXEC, 0), path: path)
  }

  /// Fills `target` with the bytes from `offset`.
  package func read(into target: UnsafeMutableRawBufferPointer, at offset: Int) throws {
    var done = 0
    while done < target.count {
      let rest = UnsafeMutableRawBufferPointer(rebasing: target[done...])
      let count = pread(descriptor, rest.baseAddress, rest.count, off_t(offset + done))
      if count < 0, errno == EINTR { continue }
      // At the end of the file, pread returns 0 and does not set errno.
      guard count > 0 else { throw FileError(path: path, action: "read", code: count < 0 ? errno : EIO) }
      done += count
    }
  }

  /// Returns the BLAKE2b digest; `nil` if the file cannot be read. With a mapped file, that would end the process.
  /// - Parameter progress: receives a line for every 256 MiB.
  func digest(progress: (String) throws -> Void) rethrows -> String? {
    let size = size
    let hash = BLAKE2b()
    let buffer = UnsafeMutableRawBufferPointer.allocate(byteCount: 1 << 20, alignment: 16)
    defer { buffer.deallocate() }
    for offset in stride(from: 0, to: size, by: buffer.count) {
      let chunk = UnsafeMutableRawBufferPointer(rebasing: buffer.prefix(size - offset))
      guard (try? read(into: chunk, at: offset)) != nil else { return nil }
      hash.update(UnsafeRawBufferPointer(chunk))
      if offset > 0, offset.isMultiple(of: 256 << 20) { try progress("Verifying a file: \(offset / 1_000_000) MB") }
    }
    return hash.hexDigest
  }
}
