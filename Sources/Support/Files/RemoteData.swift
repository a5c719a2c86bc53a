import Foundation

/// Data of the coordinator that a worker on another machine copies, such as images or pretrained weights. Workers that
/// share the coordinator's output directory read the study's own files instead.
package struct RemoteData {
  /// A function that passes the remaining bytes to `receive`, in chunks and in order. `received` holds the bytes that
  /// an interrupted transfer has already delivered.
  package typealias Transfer = (_ received: Data, _ receive: (Data) -> Void) throws -> Void

  /// BLAKE2b, to find out whether this machine already has the same data.
  package let digest: String

  /// The size of the data in bytes.
  package let size: Int

  /// The bytes are valid only if it throws no error.
  package let transfer: Transfer

  /// The cache through which `contents` gets the data, so that it reaches a host only once; `nil` for none.
  package var cache: CacheDirectory?

  /// Receives a line from time to time while `contents` waits for the cache. Its errors end the wait.
  package var progress: (String) throws -> Void = { _ in }

  package init(digest: String, size: Int, transfer: @escaping Transfer) {
    self.digest = digest
    self.size = size
    self.transfer = transfer
  }

  /// Returns all of the data, in memory if no cache can be used.
  package func contents() throws -> Data {
    do {
      if let cache { return try entry(digest, in: cache, progress: progress).contents() }
    } catch let error as FileError {
      cache?.warn("\(error); each worker downloads its own copy instead")
    }
    var contents = Data(capacity: size)
    try transfer(Data()) { contents.append($0) }
    return contents
  }

  /// Returns the entry of a key. If the cache has none, downloads the data, or completes an interrupted download.
  package func entry(_ key: String, in cache: CacheDirectory, progress: (String) throws -> Void) throws -> CacheEntry {
    try cache.entry(key, digest: digest, progress: progress) { file in
      let contents = try file.contents()
      let received = contents.count <= size ? contents : Data()
      var end = received.count
      try cache.makeRoom(for: size - end)
      var failure: (any Error)?
      // Keeps the file of an interrupted transfer, so that the next transfer continues it.
      defer {
        if end < size, failure == nil { file.keep() }
      }
      try transfer(received) { part in
        // A transfer that has begun cannot be stopped: after an error, the remaining bytes are ignored.
        guard failure == nil else { return }
        do {
          try part.withUnsafeBytes { try file.write($0, at: end) }
        } catch {
          failure = error
        }
        end += part.count
      }
      if let failure { throw failure }
      try file.truncate(to: size)
    }
  }
}
