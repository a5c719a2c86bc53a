import Files
import Foundation
import Images
import Networks
import Synchronization
import TestKit
import Training
import TrialTestKit

/// A temporary directory for features, and the warnings of its caches.
final class FeatureSandbox: Sendable {
  let url = FileManager.default.temporaryDirectory.appending(path: "features-\(UUID().uuidString)")
  private let lines = Mutex<[String]>([])

  deinit {
    try? FileManager.default.removeItem(at: url)
  }

  var warnings: [String] { lines.withLock { $0 } }

  /// A new cache, as in another process.
  func cache(at other: URL? = nil, limit: Int = CacheDirectory.defaultMaxBytes) -> FeatureCache {
    let directory = CacheDirectory(url: other ?? url, kind: .features, maxBytes: limit) { line in
      self.lines.withLock { $0.append(line) }
    }
    return FeatureCache(directory: directory)
  }

  func files(_ suffix: String = ".features") -> [URL] {
    let names = (try? FileManager.default.contentsOfDirectory(atPath: url.path)) ?? []
    return names.filter { $0.hasSuffix(suffix) }.sorted().map { url.appending(path: $0) }
  }
}

/// A request for the features of a split.
struct FeatureRequest {
  /// The 32 training images of `TrainingSamples`, whose features fill one file. The other splits repeat some of them.
  static let images: ImageSets = {
    let images = TrainingSamples.images.training
    return ImageSets(training: images, validation: images.subset(16..<32), test: images.subset(0..<8))
  }()

  var images = Self.images
  var parameters = Network.compact.initialParameters(seed: 5)
  var part = DatasetSplit.training
  var isShared = true
  var isCancelled: () -> Bool = { false }

  func features(from cache: FeatureCache, report: @escaping (String) -> Void = { _ in }) throws -> FeatureSet {
    try cache.features(
      of: part, in: images, network: .compact, parameters: parameters, isShared: isShared
    ) { progress in
      if isCancelled() { throw CancellationError() }
      report(progress.description)
    }
  }

  /// The features of these images.
  func values(from cache: FeatureCache, images: [Int] = Array(0..<32)) throws -> [Float] {
    try features(from: cache).tensor(images).array
  }

  /// The number of batches that a cache computes for this request.
  func batchesComputed(by cache: FeatureCache) throws -> Int {
    var asked = 0
    var request = self
    request.isCancelled = {
      asked += 1
      return false
    }
    _ = try request.features(from: cache)
    return asked
  }
}
