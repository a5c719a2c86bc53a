import DatasetSources
import Files
import Foundation
import Images

/// The dataset cache of a process, and the receivers of messages about datasets.
public struct DatasetEnvironment: Sendable {
  /// `nil` to keep datasets in memory, where each process has its own copy.
  public var cache: DatasetCache?

  /// Whether image files that cannot be read are left out.
  public var skipsDamagedFiles = false

  /// Receives a line of progress from time to time, and `nil` at the end.
  public var report: @Sendable (String?) -> Void

  /// Receives a line if the cache cannot be used.
  public var warn: @Sendable (String) -> Void

  public init(
    cache: DatasetCache? = nil, report: @escaping @Sendable (String?) -> Void = { _ in },
    warn: @escaping @Sendable (String) -> Void = { _ in }
  ) {
    self.cache = cache
    self.report = report
    self.warn = warn
  }

  public func dataset(digest: String) -> PreparedDataset? {
    cache?.dataset(digest: digest)
  }

  /// The dataset with a key, from the cache if possible. Errors of `progress` stop the preparation.
  func dataset(
    location: String, key: (_ build: String) -> String, progress: (String) throws -> Void,
    write: (DatasetDraft) throws -> Void
  ) throws -> PreparedDataset {
    let cached = try fromCache { try $0.dataset(key: key($0.build()), progress: progress, write: write) }
    if let cached { return cached }
    let draft = DatasetDraft(file: nil) { try Self.checkMemory(for: $0, location: location) }
    try write(draft)
    guard let dataset = PreparedDataset(file: try draft.data()) else {
      preconditionFailure("a dataset that was just written is valid")
    }
    return dataset
  }

  /// The dataset whose images have this digest, from the cache or else from `remote`; `nil` if that is no dataset.
  public func dataset(
    digest: String, progress: (String) throws -> Void, remote: RemoteData
  ) throws -> PreparedDataset? {
    let cached = try fromCache { try $0.dataset(digest: digest, progress: progress, remote: remote) }
    if let cached { return cached }
    try Self.checkMemory(for: remote.size, location: "images of the study")
    return PreparedDataset(file: try remote.contents())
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

  private static func checkMemory(for size: Int, location: String) throws {
    let memory = Double(ProcessInfo.processInfo.physicalMemory)
    guard Double(size) > maxMemoryFraction * memory else { return }

    func gigabytes(_ bytes: Double) -> String {
      String(format: "%.1f GB", bytes / 1e9)
    }

    throw DatasetError(
      location,
      """
      the prepared images take \(gigabytes(Double(size))), and the memory has \(gigabytes(memory)). Free disk space \
      for the cache, or set a smaller `size`
      """)
  }
}
