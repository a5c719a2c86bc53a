import Foundation

/// Data of the coordinator that a worker on another machine copies, such as images or pretrained weights. Workers that
/// share the coordinator's output directory read the study's own files instead.
package struct RemoteData {
  /// A function that passes the bytes from an offset on to `receive`, in chunks and in order.
  package typealias Transfer = (_ offset: Int, _ receive: (Data) -> Void) throws -> Void

  /// BLAKE2b, to find out whether this machine already has the same data.
  package let digest: String

  /// The size of the data in bytes.
  package let size: Int

  private let transfer: Transfer

  /// The cache through which `contents` gets the data, so that it reaches a host only once; `nil` for none.
  package var cache: CacheDirectory?

  /// Receives a line from time to time while `contents` waits for the cache. Its errors end the wait.
  package var progress: (String) throws -> Void = { _ in }

  package init(digest: String, size: Int, transfer: @escaping Transfer) {
    self.digest = digest
    self.size = size
    self.transfer = transfer
  }

  /// Returns all of the data, in memory if no cache can be used. Throws `WorkerFault` if it arrives damaged.
  package func contents() throws -> Data {
    do {
      if let cache { return try entry(digest, in: cache, progress: progress).contents() }
    } catch let error as FileError {
      cache?.warn("\(error); each worker downloads its own copy instead")
    }
    var contents = Data(capacity: size)
    try transfer(0) { contents.append($0) }
    guard blake2b(contents) == digest else { throw WorkerFault("the study's data were damaged during the transfer") }
    return contents
  }

  /// Returns the entry of a key. If the cache has none, downloads the data, or completes an interrupted download.
  package func entry(_ key: String, in cache: CacheDirectory, progress: (String) throws -> Void) throws -> CacheEntry {
    try cache.entry(key, digest: digest, progress: progress) { file in
      let receivedCount = try file.contents().count
      var end = receivedCount <= size ? receivedCount : 0
      try cache.makeRoom(for: size - end)
      var failure: (any Error)?
      // Keeps the file of an interrupted transfer, so that the next transfer continues it.
      defer {
        if end < size, failure == nil { file.keep() }
      }
      try transfer(end) { part in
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
      try file.truncate(to: end)
    }
  }
}

/// A problem of the worker's machine, not of the trial. The worker returns the trial and exits.
package struct WorkerFault: Error, CustomStringConvertible {
  package let description: String

  package init(_ description: String) {
    self.description = description
  }
}
