import Datasets
import Files
import Foundation
import Processes
import Terminal
import Training

/// The location and size of the cache for preprocessed images and features of frozen layers.
package struct CacheSettings {
  /// The directory that the user has named; `nil` for the default.
  private let path: String?

  /// The limit that the user has set, in GB; `nil` for the default.
  package let givenLimit: Double?

  package init(path: String?, limit: Double?) {
    self.path = path
    givenLimit = limit
  }

  /// The maximum size of the features in GB; 0 disables the whole cache.
  var limit: Double { givenLimit ?? 8 }

  /// Throws `UsageError` if the limit is out of range.
  package func validate() throws {
    guard (0...1_000_000).contains(limit) else {
      throw UsageError("--cache-limit: expected a number from 0 to 1000000, found \(limit)")
    }
  }

  var maxFeatureBytes: Int { Int(limit * 1e9) }

  /// Options that give a worker process the same cache.
  var workerArguments: [String] {
    var arguments: [String] = []
    if let path { arguments += ["--cache", URL(filePath: path).path] }
    return arguments + ["--cache-limit", "\(limit)"]
  }

  /// Returns the settings with which the study of an output directory was last run, so that other commands keep its
  /// images in the same place. If another user has chosen that place, the images stay in memory.
  package static func ofLastLaunch(in directory: URL) throws -> CacheSettings {
    guard let stored = try StoredLaunch.read(in: directory) else { return CacheSettings(path: nil, limit: nil) }
    if stored.settings.contains(.cache), try !stored.isOwn(in: directory) {
      return CacheSettings(path: nil, limit: 0)
    }
    try stored.settings.filter { $0.name == .cacheLimit }.validateStoredValues()
    return stored.settings.cache
  }

  /// Returns a store that shows its progress on standard error, and keeps images in memory if there is no cache.
  /// - Parameter warn: called with one line if the cache cannot be used; `nil` to print it.
  package func makeDatasetStore(warn: (@Sendable (String) -> Void)? = nil) -> DatasetStore {
    let progress = ProgressLine()
    let folder = limit > 0 ? directory?.ownCacheFolder("datasets") : nil
    return DatasetStore(
      cache: folder.map { DatasetCache(url: $0, build: Self.programBuild) },
      report: { progress.update($0) }, warn: warn ?? { progress.print("warning: \($0)") })
  }

  /// Identifies this version of the program, since other versions may preprocess images differently.
  private static func programBuild() -> String {
    (try? CurrentExecutable.buildID()) ?? CurrentExecutable.version
  }

  /// - Parameter warn: called at most once, with one line, if features cannot be stored.
  package func makeFeatureCache(warn: @escaping @Sendable (String) -> Void) -> FeatureCache {
    FeatureCache(
      directory: limit > 0 ? directory?.ownCacheFolder("features") : nil, maxBytes: maxFeatureBytes,
      warn: warn)
  }

  /// The cache directory; `nil` if the user has no home directory.
  package var directory: URL? {
    guard let path, !path.isEmpty else { return Self.defaultDirectory }
    return URL(filePath: path)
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
