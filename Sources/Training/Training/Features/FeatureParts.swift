import Files
import Foundation

/// Gets the files with the features of a set of images. Each file has those of a part of the images as Float32, so that
/// several workers can compute them together. Workers on one host cooperate through locked files, and workers on
/// several hosts through a `FileExchange`.
struct FeatureParts {
  private struct Part {
    let batches: Range<Int>
    let key: String
    let size: Int

    /// Files from other hosts are kept apart, for trials that must not depend on other hosts.
    var receivedKey: String { "\(key)-received" }
  }

  /// Another host can compute a valid digest of any numbers. Sums of the squares of these stay finite. If features are
  /// really larger, each host computes them itself.
  private static let maxReceivedMagnitude: Float = 1e9

  private let extractor: FeatureExtractor
  private let directory: CacheDirectory
  private let exchange: (any FileExchange)?
  private let parts: [Part]

  /// - Parameter source: identifies the images, the weights, and how this machine rounds.
  init(_ extractor: FeatureExtractor, of source: String, in directory: CacheDirectory, exchange: (any FileExchange)?) {
    self.extractor = extractor
    self.directory = directory
    self.exchange = exchange
    parts = stride(from: 0, to: extractor.batchCount, by: extractor.batchesPerPart).enumerated().map { number, first in
      let batches = first..<min(first + extractor.batchesPerPart, extractor.batchCount)
      return Part(
        batches: batches, key: extractor.key(source: source, part: number), size: extractor.size(ofBatches: batches))
    }
  }

  /// A file per part. Throws `FileError`, and the errors of `progress` and of the exchange.
  func files(_ progress: FeatureCache.ProgressHandler) throws -> [CacheEntry] {
    var files: [String: CacheEntry] = [:]
    let start = ContinuousClock.now
    var exchange = exchange
    while true {
      for part in parts where files[part.key] == nil {
        files[part.key] = try directory.entry(part.key) ?? (self.exchange == nil ? nil : received(part))
      }
      let missing = parts.filter { files[$0.key] == nil }
      // The limit of the cache applies to features that are in use, too.
      for file in files.values {
        file.allowEviction()
      }
      guard !missing.isEmpty else { return parts.compactMap { files[$0.key] } }
      let earlierCount = files.count
      switch try exchange?.nextStep(toGet: missing.map(\.key)) ?? .computeAlone {
      case .compute(let key):
        guard let part = missing.first(where: { $0.key == key }), let file = try compute(part, progress) else { break }
        files[key] = file
        try exchange?.publish(fileAt: file.path, key: key)
      case .download(let key, let digest, let size):
        guard let part = missing.first(where: { $0.key == key }), let draft = try directory.acquire(part.receivedKey)
        else { break }
        let missingCount = missing.reduce(0) { $0 + $1.size } / (4 * extractor.shape.count)
        let images = (done: extractor.imageCount - missingCount, total: extractor.imageCount)
        try progress(FeatureProgress(activity: "receiving features of frozen layers", images: images))
        // A file that is missing or damaged at the coordinator is computed here.
        files[key] =
          try received(part) ?? download(part, digest: digest, size: size, to: draft) ?? compute(part, progress)
      case .wait: break
      case .computeAlone:
        exchange = nil
        for part in missing {
          files[part.key] = try compute(part, progress)
          files[part.key]?.allowEviction()
        }
      }
      guard files.count == earlierCount else { continue }
      try progress(.waiting(for: .now - start))
      usleep(100_000)
    }
  }

  private func received(_ part: Part) throws -> CacheEntry? {
    guard let file = try directory.entry(part.receivedKey) else { return nil }
    let isInRange = try file.contents().withUnsafeBytes { bytes in
      bytes.bindMemory(to: Float.self).allSatisfy { abs($0) <= Self.maxReceivedMagnitude }
    }
    guard isInRange else {
      directory.removeKey(part.receivedKey)
      return nil
    }
    return file
  }

  /// Computes a part. Returns `nil` if another process on this host is computing the part.
  private func compute(_ part: Part, _ progress: FeatureCache.ProgressHandler) throws -> CacheEntry? {
    guard let draft = try directory.acquire(part.key) else { return nil }
    // Another process may have published the file in the meantime.
    if let file = try directory.entry(part.key) { return file }
    directory.removeKey(part.receivedKey)
    try directory.makeRoom(for: part.size)
    try draft.reserve(part.size)
    var completed = 0
    try extractor.forEachBatch(part.batches, progress) { batch in
      try batch.withBytes { bytes in
        // Omits the padding of the last batch.
        let features = UnsafeRawBufferPointer(rebasing: bytes.prefix(part.size - completed))
        try draft.write(features, at: completed)
        completed += features.count
      }
    }
    let file = try directory.publish(draft, key: part.key)
    let imageCount = part.size / (4 * extractor.shape.count)
    exchange?.log("computed the features of \(imageCount) images (\(part.key.prefix(8)))")
    return file
  }

  /// Downloads a part. Returns `nil` if the coordinator has no valid file.
  private func download(_ part: Part, digest: String, size: Int, to draft: DraftFile) throws -> CacheEntry? {
    guard let exchange, size == part.size else { return nil }
    try directory.makeRoom(for: size)
    try draft.reserve(size)
    var offset = 0
    let isIntact = try exchange.download(digest: digest, size: size) { chunk in
      try chunk.withUnsafeBytes { try draft.write($0, at: offset) }
      offset += chunk.count
    }
    guard isIntact else { return nil }
    _ = try directory.publish(draft, key: part.receivedKey)
    return try received(part)
  }
}
