import ArgumentParser
import Cluster
import Datasets
import Files
import Foundation
import Processes
import Training

/// The location and size of the cache for preprocessed images and features of frozen layers.
struct CacheOptions: ParsableArguments {
  @Option(
    help: .value(
      "directory",
      """
      Cache directory for preprocessed images and features of frozen layers (default: $HEATSWEEP_CACHE, or \
      ~/.cache/heatsweep).
      """
    ))
  var cache: String?

  @Option(
    name: .customLong("cache-limit"),
    help: .value(
      "gigabytes", "Maximum size of the layer features in the cache, in GB (default: 8); 0 disables the whole cache."))
  var givenLimit: Double?

  var cacheLimit: Double { givenLimit ?? 8 }

  func validate() throws {
    guard (0...1_000_000).contains(cacheLimit) else {
      throw ValidationError("--cache-limit: expected a number from 0 to 1000000, found \(cacheLimit)")
    }
  }

  var maxFeatureBytes: Int { Int(cacheLimit * 1e9) }

  /// Options that give a worker process the same cache.
  var workerArguments: [String] {
    var arguments: [String] = []
    if let cache { arguments += ["--cache", URL(filePath: cache).path] }
    return arguments + ["--cache-limit", "\(cacheLimit)"]
  }

  /// Returns the options with which the study of an output directory was last run, so that other commands keep its
  /// images in the same place. If another user has chosen that place, the images stay in memory.
  static func ofLastLaunch(in directory: URL) throws -> CacheOptions {
    guard let stored = try StoredLaunch.read(in: directory) else { return try parse([]) }
    if stored.settings.contains(.cache), try !stored.isOwn(in: directory) { return try parse(["--cache-limit", "0"]) }
    return try stored.settings.filter { [.cache, .cacheLimit].contains($0.name) }.parsed().sweep.cache
  }

  /// Returns a store that shows its progress on standard error, and keeps images in memory if there is no cache.
  /// - Parameter warn: called with one line if the cache cannot be used; `nil` to print it.
  func makeDatasetStore(warn: (@Sendable (String) -> Void)? = nil) -> DatasetStore {
    let progress = ProgressLine()
    let folder = cacheLimit > 0 ? directory?.ownCacheFolder("datasets") : nil
    return DatasetStore(
      cache: folder.map { DatasetCache(url: $0, build: Self.programBuild) },
      report: { progress.update($0) }, warn: warn ?? { progress.print("warning: \($0)") })
  }

  /// Identifies this version of the program, since other versions may preprocess images differently.
  private static func programBuild() -> String {
    (try? CurrentExecutable.buildID()) ?? CurrentExecutable.version
  }

  /// - Parameter warn: called at most once, with one line, if features cannot be stored.
  func makeFeatureCache(warn: @escaping @Sendable (String) -> Void) -> FeatureCache {
    FeatureCache(
      directory: cacheLimit > 0 ? directory?.ownCacheFolder("features") : nil, maxBytes: maxFeatureBytes,
      warn: warn)
  }

  /// The cache directory; `nil` if the user has no home directory.
  var directory: URL? {
    guard let cache, !cache.isEmpty else { return Self.defaultDirectory }
    return URL(filePath: cache)
  }

  /// `$HEATSWEEP_CACHE`, or the directory of the XDG base directory specification.
  private static var defaultDirectory: URL? {
    let environment = ProcessInfo.processInfo.environment
    if let path = environment["HEATSWEEP_CACHE"], !path.isEmpty { return URL(filePath: path) }
    let base = environment["XDG_CACHE_HOME"] ?? environment["HOME"] ?? ""
    return base.isEmpty ? nil : UserDirectory.cache
  }
}

extension URL {
  /// Returns a folder in this cache directory. If the directory or the folder belongs to another user, the current user
  /// gets a separate one beside it: images are private, and models should not be trained on features that others can
  /// change.
  fileprivate func ownCacheFolder(_ name: String) -> URL {
    let folder = appending(path: name)
    var status = stat()
    let exists = stat(folder.path, &status) == 0 || stat(path, &status) == 0
    return exists && status.st_uid != geteuid() ? appending(path: "\(name)-\(geteuid())") : folder
  }
}
