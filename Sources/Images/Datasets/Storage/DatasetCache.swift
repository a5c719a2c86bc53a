import Files
import Foundation

/// A disk cache of prepared datasets. Its files are memory-mapped, so that all processes on a machine share them. The
/// key of a dataset is its `PreparedDataset.fileDigest` and, if it was prepared on this machine, also its `datasetKey`.
package struct DatasetCache: Sendable {
  package let directory: CacheDirectory
  let build: @Sendable () -> String

  /// - Parameter build: identifies the program, since another build may prepare images differently.
  package init(_ directory: CacheDirectory, build: @escaping @Sendable () -> String) {
    self.directory = directory
    self.build = build
  }

  /// A cache in a folder of its own, with the default limit.
  package init(url: URL, build: @escaping @Sendable () -> String) {
    self.init(CacheDirectory(url: url, kind: .images), build: build)
  }

  func dataset(digest: String, progress: (String) -> Void) -> PreparedDataset? {
    try? directory.entry(digest, progress: progress).map { try dataset(in: $0, key: digest, digest: digest) }
  }

  /// The dataset with this key. If the cache does not contain it, `write` creates it, and reports its progress.
  func dataset(
    key: String, progress: (String) throws -> Void,
    write: @escaping (DatasetDraft, (String) throws -> Void) throws -> Void
  ) throws -> PreparedDataset {
    let entry = try directory.entry(key, progress: progress) { file in
      try write(DatasetDraft(file: file) { [directory] in try directory.makeRoom(for: $0) }) { line in
        file.touch()
        try progress(line)
      }
      try progress("Writing the images to the disk")
    }
    let dataset = try dataset(in: entry, key: key)
    // Datasets with equal digests can differ in their views and patients. Workers need the views and patients of the
    // latest dataset. Without this key, they find the dataset by its files.
    try? directory.setKey(dataset.fileDigest, to: entry.path)
    return dataset
  }

  /// The dataset with this `fileDigest`. If the cache does not contain it, copies `remote`.
  func dataset(digest: String, progress: (String) throws -> Void, remote: RemoteData) throws -> PreparedDataset {
    try dataset(in: remote.entry(digest, in: directory, progress: progress), key: digest, digest: digest)
  }

  /// Throws `FileError`, and removes the key, if the entry has another format or another `fileDigest`.
  private func dataset(in entry: CacheEntry, key: String, digest: String? = nil) throws -> PreparedDataset {
    guard let dataset = PreparedDataset(file: try entry.contents(), path: entry.path),
      digest == nil || dataset.fileDigest == digest
    else {
      directory.removeKey(key)
      throw FileError(path: entry.path, action: "read", code: EIO)
    }
    return dataset
  }
}
