import DatasetSources
import Files
import Foundation
import Processes
import Synchronization

/// Provides prepared datasets. It reuses a dataset that is already open or in the machine's cache, and otherwise
/// prepares it from the image files.
package final class DatasetStore: Sendable {
  /// The cache on disk; `nil` to keep datasets in memory, where each process has its own copy.
  private let cache: DatasetCache?

  /// Receives a line of progress from time to time, and `nil` at the end.
  package let report: @Sendable (String?) -> Void

  /// Receives a line if the cache cannot be used.
  private let warn: @Sendable (String) -> Void

  private struct Request: Equatable {
    let settings: DatasetSettings
    let seed: UInt64
  }

  /// The open datasets, whose files remain in the cache. `request` is `nil` for datasets that were looked up by digest.
  private let opened = Mutex<[(dataset: PreparedDataset, request: Request?)]>([])

  package init(
    cache: DatasetCache? = nil, report: @escaping @Sendable (String?) -> Void = { _ in },
    warn: @escaping @Sendable (String) -> Void = { _ in }
  ) {
    self.cache = cache
    self.report = report
    self.warn = warn
  }

  /// Returns the dataset with this `fileDigest`, or `nil` if it has not been prepared on this machine.
  package func dataset(digest: String, progress: (String) -> Void = { _ in }) -> PreparedDataset? {
    if let known = opened.withLock({ $0.first { $0.dataset.fileDigest == digest }?.dataset }) { return known }
    guard let dataset = cache?.dataset(digest: digest, progress: progress) else { return nil }
    keep(dataset, for: nil)
    return dataset
  }

  /// Returns the dataset with these settings, which is prepared if necessary.
  /// - Parameter progress: receives a line from time to time. Its errors stop the preparation.
  /// - Throws: `DatasetError`, `UnusableFiles`, and the errors of `progress`.
  package func dataset(
    _ settings: DatasetSettings, seed: UInt64, progress: (String) throws -> Void
  ) throws -> PreparedDataset {
    let request = Request(settings: settings.forPreparation, seed: seed)
    if let known = opened.withLock({ $0.first { $0.request == request }?.dataset }) {
      return try known.applying(settings)
    }
    defer { report(nil) }
    try progress("Looking for images")
    let dataset = try prepare(settings, seed: seed, progress: progress)
    keep(dataset, for: request)
    return dataset
  }

  private func keep(_ dataset: PreparedDataset, for request: Request?) {
    opened.withLock { opened in
      // At most one in-memory dataset is kept. Datasets that are mapped from files take no memory of their own.
      opened.removeAll { $0.dataset.path == nil }
      opened.append((dataset, request))
    }
  }

  /// Reads, crops, resizes, normalizes, splits and balances the images, unless the cache has them. Equal files,
  /// settings and seeds give equal bytes on every machine. Each split is interleaved by class.
  package func prepare(
    _ stated: DatasetSettings, seed: UInt64, progress: (String) throws -> Void
  ) throws -> PreparedDataset {
    let listed = try DatasetLister(stated).manifest()
    if listed.entries.isEmpty { try UnusableFiles(listed.unusableFiles).check(skipping: false) }
    let masked = try MaskAssignment(to: listed, stated)
    let settings = masked.settings

    func write(to draft: DatasetDraft, progress: (String) throws -> Void) throws {
      try DatasetWriter(masked.manifest, settings: settings, seed: seed).write(to: draft, progress: progress)
    }

    let cached = try fromCache { cache in
      let key = datasetKey(settings, masked.manifest, seed: seed, build: cache.build())
      return try cache.dataset(key: key, progress: progress, write: write)
    }
    if let cached { return try cached.applying(settings) }
    let draft = DatasetDraft(file: nil, checkSpace: Self.memoryCheck(location: settings.source.path))
    try write(to: draft, progress: progress)
    guard let dataset = PreparedDataset(file: try draft.data()) else {
      preconditionFailure("a dataset that was just written is valid")
    }
    return try dataset.applying(settings)
  }

  /// Returns the dataset with this `fileDigest` from the cache, or else downloads it from `remote`. Returns `nil` if
  /// the received data is not a valid dataset.
  package func dataset(
    digest: String, progress: (String) throws -> Void, remote: RemoteData
  ) throws -> PreparedDataset? {
    var dataset = try fromCache { try $0.dataset(digest: digest, progress: progress, remote: remote) }
    if dataset == nil {
      try Self.memoryCheck(location: "images of the study")(remote.size)
      dataset = PreparedDataset(file: try remote.contents())
    }
    if let dataset { keep(dataset, for: nil) }
    return dataset
  }

  /// Returns `nil` if there is no cache, or if it cannot be used.
  private func fromCache(_ body: (DatasetCache) throws -> PreparedDataset) throws -> PreparedDataset? {
    guard let cache else { return nil }
    do {
      return try body(cache)
    } catch let error as FileError {
      warn(
        """
        \(error.path): cannot \(error.action) the file: \(error.reason); keeping the images in memory instead, where \
        each process needs its own copy
        """
      )
      return nil
    }
  }

  private static let maxMemoryFraction = 0.5

  /// Returns a function that throws if a number of bytes exceeds `maxMemoryFraction` of the memory. The memory size is
  /// looked up only once, since the function may be called for each image and the lookup is slower than reading a small
  /// image.
  static func memoryCheck(location: String) -> @Sendable (Int) throws -> Void {
    let memory = Double(AvailableMemory().total)
    return { size in
      guard Double(size) > maxMemoryFraction * memory else { return }
      let gigabytes = [Double(size), memory].map { String(format: "%.1f GB", $0 / 1e9) }
      throw DatasetError(
        location,
        """
        the prepared images take \(gigabytes[0]), but this machine has \(gigabytes[1]) of memory. Free disk space for \
        the cache, or set a smaller `size`
        """)
    }
  }
}
