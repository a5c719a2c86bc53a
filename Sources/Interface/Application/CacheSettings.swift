import Datasets
import Files
import Foundation
import Processes
import Studies
import Terminal
import Training

/// The location and the size limit of the cache for images, pretrained weights and features of frozen layers.
package struct CacheSettings: Sendable {
  /// The directory that the user has set; `nil` for the default.
  private let path: String?

  /// The limit that the user has set, in GB; `nil` for the default.
  package let explicitLimit: Double?

  /// The directory whose entries are used too.
  private var inherited: URL?

  package init(path: String?, limit: Double?) {
    // An empty path usually comes from a shell variable that is not set.
    self.path = path == "" ? nil : path
    explicitLimit = limit
  }

  private var limitInGB: Double { explicitLimit ?? Double(CacheDirectory.defaultMaxBytes) / 1e9 }

  var maxFeatureBytes: Int { Int(limitInGB * 1e9) }

  /// The cache directory; `nil` if a limit of 0 disables the cache.
  var directory: URL? {
    guard limitInGB > 0 else { return nil }
    return path.map { URL(filePath: $0) } ?? UserDirectory.cache()
  }

  /// Returns settings that add entries only to a folder which goes with the workers of a coordinator; `nil` if there is
  /// no cache.
  package func forWorkers(ofCoordinatorAt address: String) -> (settings: CacheSettings, folder: WorkerCache)? {
    guard let directory else { return nil }
    let folder = WorkerCache(in: directory, forCoordinatorAt: address)
    var settings = CacheSettings(path: folder.url.path, limit: explicitLimit)
    settings.inherited = directory
    return (settings, folder)
  }

  /// Throws `UsageError` if the limit is out of range.
  package func validate() throws {
    guard (0...1_000_000).contains(limitInGB) else {
      throw UsageError("--cache-limit: expected a number from 0 to 1000000, found \(limitInGB)")
    }
  }

  /// The options that give another process the same cache.
  package var arguments: [String] {
    var arguments: [String] = []
    if let path { arguments += ["--cache", URL(filePath: path).path] }
    if let explicitLimit { arguments += ["--cache-limit", "\(explicitLimit)"] }
    return arguments
  }

  /// Returns a warning if the features and crops of a study do not fit into the cache or onto its disk.
  func warning(for study: Study, like trials: [Trial]) -> String? {
    let (features, crops) = study.estimatedCacheUsage(like: trials)
    let free = directory.flatMap { DiskSpace(directory: $0).freeBytes(ifTooFewFor: features + crops) }
    let disk = free.map {
      """
      the cache needs about \((features + crops).formattedBytes), and its disk has \($0.formattedBytes) free. Give \
      `run` a --cache on another disk
      """
    }
    // Without a cache, small features stay in memory.
    guard features > Double(directory == nil ? FeatureCache.maxBytesInMemory : maxFeatureBytes) else { return disk }
    let limit = """
      the stored features take about \(features.formattedBytes), which exceeds the limit of the cache. Give \
      `run` the option --cache-limit \(String(format: "%.0f", (features / 1e9).rounded(.up))), or they are computed \
      again and again, which takes many times as long
      """
    return disk.map { "\(limit). With that, \($0)" } ?? limit
  }

  /// Returns the settings with which the study of an output directory was last run, so that other commands keep its
  /// images in the same place. If another user could have written a stored `--cache`, the cache is disabled.
  package static func lastUsed(in directory: URL) throws -> CacheSettings {
    guard let stored = try StoredLaunch.read(in: directory) else { return CacheSettings(path: nil, limit: nil) }
    if stored.settings.contains(.cache), try !stored.isTrusted(in: directory) {
      return CacheSettings(path: nil, limit: 0)
    }
    let cacheOptions = stored.settings.filter { $0.name == .cache || $0.name == .cacheLimit }
    return try cacheOptions.validateStoredValues().cache
  }

  /// Returns a store that shows its progress on standard error, and keeps images in memory if there is no cache.
  /// - Parameter warn: called with one line if the cache cannot be used; `nil` to print it.
  package func makeDatasetStore(warn: (@Sendable (String) -> Void)? = nil) -> DatasetStore {
    let progress = ProgressLine()
    let warn = warn ?? { progress.print("warning: \($0)") }
    // Other builds of the program may preprocess images differently.
    let build = { @Sendable in (try? CurrentExecutable.buildID()) ?? CurrentExecutable.version }
    return DatasetStore(
      cache: folder(for: .images, warn: warn).map { DatasetCache($0, build: build) },
      report: { progress.update($0) }, warn: warn)
  }

  /// Returns the cache of features, which calls `warn` with one line if it cannot store them, or finds damaged ones.
  package func makeFeatureCache(warn: @escaping @Sendable (String) -> Void) -> FeatureCache {
    FeatureCache(directory: folder(for: .features, warn: warn))
  }

  /// Returns the folder for a kind of entries, which shares the disk with the others; `nil` if there is no cache.
  package func folder(for kind: CacheDirectory.Kind, warn: @escaping @Sendable (String) -> Void) -> CacheDirectory? {
    let names: [CacheDirectory.Kind: String] = [.images: "datasets", .features: "features", .data: "received"]
    guard let directory, let url = names[kind].flatMap({ directory.perUserFolder($0, warn: warn) }) else { return nil }
    let others = names.filter { $0.key != kind }.compactMap { directory.perUserFolder($0.value) { _ in } }
    var folder = CacheDirectory(url: url, kind: kind, maxBytes: maxFeatureBytes, otherFolders: others, warn: warn)
    folder.inherited = names[kind].flatMap { inherited?.perUserFolder($0) { _ in } }
    return folder
  }
}
