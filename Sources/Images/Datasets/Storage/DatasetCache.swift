import Files
import Foundation
import Images

/// A disk cache of prepared datasets. Its files are memory-mapped, so that all processes on a machine share them. A
/// locally prepared file is named by its `datasetKey`, with a symbolic link named by its `PreparedDataset.fileDigest`.
/// A file received from another machine is named by its digest.
package struct DatasetCache: Sendable {
  private let directory: CacheDirectory
  let build: @Sendable () -> String

  /// - Parameter build: identifies the program, since another build may prepare images differently.
  package init(url: URL, build: @escaping @Sendable () -> String) {
    directory = CacheDirectory(url: url, fileExtension: "images", mode: 0o700)
    self.build = build
  }

  /// Returns the path at which the dataset with this `fileDigest` is looked for.
  package func path(digest: String) -> String {
    directory.path(digest)
  }

  func dataset(digest: String) -> PreparedDataset? {
    try? load(path(digest: digest), digest: digest)
  }

  /// The dataset with this key. If the cache does not contain it, `write` creates it.
  func dataset(
    key: String, progress: (String) throws -> Void, write: (DatasetDraft) throws -> Void
  ) throws -> PreparedDataset {
    let dataset = try loadOrCreate(key, progress) { file in
      try write(DatasetDraft(file: file) { [self] size in try makeRoom(for: size, key: key) })
    }
    let link = directory.path(dataset.fileDigest)
    let target = URL(filePath: directory.path(key)).lastPathComponent
    // Datasets with equal digests can differ in their views and patients. Workers need the views and patients of the
    // latest dataset.
    if (try? FileManager.default.destinationOfSymbolicLink(atPath: link)) != target {
      unlink(link)
      symlink(target, link)
    }
    return dataset
  }

  /// The dataset with this `fileDigest`. If the cache does not contain it, copies `remote`.
  func dataset(digest: String, progress: (String) throws -> Void, remote: RemoteData) throws -> PreparedDataset {
    try loadOrCreate(digest, progress, isContinued: true) { file in
      let contents = try file.contents()
      let received = contents.count <= remote.size ? contents : Data()
      var end = received.count
      try makeRoom(for: remote.size - end, key: digest)
      var failure: (any Error)?
      // Keeps the file of an interrupted transfer, so that the next transfer continues it.
      defer {
        if end < remote.size, failure == nil { file.keep() }
      }
      try remote.transfer(received) { part in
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
      try file.truncate(to: remote.size)
    }
  }

  /// Loads the file of a key. If it does not exist, `write` creates it, or completes the file of an interrupted
  /// process.
  private func loadOrCreate(
    _ key: String, _ progress: (String) throws -> Void, isContinued: Bool = false, write: (DraftFile) throws -> Void
  ) throws -> PreparedDataset {
    let path = directory.path(key)
    while true {
      if let dataset = try load(path) { return dataset }
      guard let draft = try directory.acquire(key, isContinued: isContinued) else {
        try progress("Waiting for another process that prepares the same images")
        usleep(100_000)
        continue
      }
      // Another process may have published the file in the meantime.
      if FileManager.default.fileExists(atPath: path) { continue }
      try write(draft)
      try progress("Writing the images to the disk")
      let file = try Data(mapping: draft.publish(as: path), path: path)
      guard let dataset = PreparedDataset(file: file, path: path) else {
        unlink(path)
        throw FileError(path: path, action: "read", code: EIO)
      }
      return dataset
    }
  }

  /// Loads a file and marks it as used. Removes it if it is damaged or has another digest.
  private func load(_ path: String, digest: String? = nil) throws -> PreparedDataset? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else {
      let code = errno
      // `ENOTDIR` means that the path leads through a file. Creating the directory then gives a better error.
      if code == ENOENT || code == ENOTDIR { return nil }
      throw FileError(path: path, action: "open", code: code)
    }
    // The lock lasts as long as the dataset is used. During this time, other processes do not remove the file.
    flock(descriptor, LOCK_SH | LOCK_NB)
    let file = try Data(mapping: descriptor, path: path)
    guard let dataset = PreparedDataset(file: file, path: path), digest == nil || dataset.fileDigest == digest else {
      guard unlink(path) == 0 || errno == ENOENT else { throw FileError(path: path, action: "remove", code: errno) }
      return nil
    }
    directory.touch(path)
    return dataset
  }

  /// Evicts the least recently used datasets until the remaining datasets take at most a fifth of the space that will
  /// be free after writing `size` bytes.
  private func makeRoom(for size: Int, key: String) throws {
    func freeBytes() -> Int {
      let attributes = try? FileManager.default.attributesOfFileSystem(forPath: directory.url.path)
      // If the free space is unknown, a full disk is noticed when the file is written.
      return (attributes?[.systemFreeSize] as? NSNumber)?.intValue ?? .max
    }

    directory.evict(maxBytes: max(freeBytes() - size, 0) / 5, excluding: key)
    guard freeBytes() > size else { throw FileError(path: directory.url.path, action: "write", code: ENOSPC) }
  }
}
