import Files
import Foundation

/// Gets the files with the features of a set of images. Each file has a part of the images, so that several workers can
/// compute them together. Workers on one host cooperate through locked files, and workers on several hosts through a
/// `FileExchange`.
struct FeatureParts {
  private struct Part {
    let batches: Range<Int>
    let key: String
    let size: Int

    /// Files from other hosts are kept apart, for trials that must not depend on other hosts.
    var receivedName: String { "\(key)-received" }
  }

  private let extractor: FeatureExtractor
  private let directory: CacheDirectory
  private let maxBytes: Int
  private let exchange: (any FileExchange)?
  private let parts: [Part]

  /// - Parameters:
  ///   - source: identifies the images, the weights, and how this machine rounds.
  ///   - maxBytes: the maximum size of all files in the directory.
  init(
    _ extractor: FeatureExtractor, of source: String, in directory: CacheDirectory, maxBytes: Int,
    exchange: (any FileExchange)?
  ) {
    self.extractor = extractor
    self.directory = directory
    self.maxBytes = maxBytes
    self.exchange = exchange
    parts = stride(from: 0, to: extractor.batchCount, by: extractor.batchesPerPart).enumerated().map { number, first in
      let batches = first..<min(first + extractor.batchesPerPart, extractor.batchCount)
      return Part(
        batches: batches, key: extractor.key(source: source, part: number), size: extractor.size(ofBatches: batches))
    }
  }

  /// A file per part. Throws `FileError`, and the errors of `progress` and of the exchange.
  func files(_ progress: FeatureCache.ProgressHandler) throws -> [FeatureFile] {
    var files: [String: FeatureFile] = [:]
    var exchange = exchange
    while true {
      for part in parts where files[part.key] == nil {
        files[part.key] = own(part) ?? (self.exchange == nil ? nil : received(part))
      }
      let missing = parts.filter { files[$0.key] == nil }
      guard !missing.isEmpty else { return parts.compactMap { files[$0.key] } }
      let earlierCount = files.count
      switch try exchange?.nextStep(toGet: missing.map(\.key)) ?? .computeAlone {
      case .compute(let key):
        guard let part = missing.first(where: { $0.key == key }), let file = try compute(part, progress) else { break }
        files[key] = file
        try exchange?.publish(fileAt: directory.path(key), key: key)
      case .download(let key, let digest, let size):
        guard let part = missing.first(where: { $0.key == key }), let draft = try directory.acquire(part.receivedName)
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
        }
      }
      guard files.count == earlierCount else { continue }
      try progress(.waiting)
      usleep(100_000)
    }
  }

  private func own(_ part: Part) -> FeatureFile? {
    FeatureFile.stored(in: directory, key: part.key, size: part.size)
  }

  private func received(_ part: Part) -> FeatureFile? {
    FeatureFile.stored(in: directory, key: part.key, receivedName: part.receivedName, size: part.size)
  }

  /// Computes a part. Returns `nil` if another process on this host is computing the part.
  private func compute(_ part: Part, _ progress: FeatureCache.ProgressHandler) throws -> FeatureFile? {
    guard let draft = try directory.acquire(part.key) else { return nil }
    // Another process may have published the file in the meantime.
    if let file = own(part) { return file }
    unlink(directory.path(part.receivedName))
    try reserve(part, in: draft, named: part.key)
    let hash = FeatureFile.hash(key: part.key)
    var completed = 0
    try extractor.forEachBatch(part.batches, progress) { batch in
      try batch.withBytes { bytes in
        // Omits the padding of the last batch.
        let features = UnsafeRawBufferPointer(rebasing: bytes.prefix(part.size - completed))
        hash.update(features)
        try draft.write(features, at: FeatureFile.headerSize + completed)
        completed += features.count
      }
    }
    try FeatureFile.header(digest: hash.hexDigest).withUnsafeBytes { try draft.write($0, at: 0) }
    let path = directory.path(part.key)
    let descriptor = try draft.publish(as: path)
    // The file needs no lock any more, since an open file can be read even after it was removed.
    flock(descriptor, LOCK_UN)
    let imageCount = part.size / (4 * extractor.shape.count)
    exchange?.log("computed the features of \(imageCount) images (\(part.key.prefix(8)))")
    return FeatureFile(descriptor: descriptor, path: path)
  }

  /// Downloads a part. Returns `nil` if the coordinator has no valid file.
  private func download(_ part: Part, digest: String, size: Int, to draft: DraftFile) throws -> FeatureFile? {
    guard let exchange, size == FeatureFile.headerSize + part.size else { return nil }
    try reserve(part, in: draft, named: part.receivedName)
    var offset = 0
    let isIntact = try exchange.download(digest: digest, size: size) { chunk in
      try chunk.withUnsafeBytes { try draft.write($0, at: offset) }
      offset += chunk.count
    }
    guard isIntact else { return nil }
    close(try draft.publish(as: directory.path(part.receivedName)))
    return received(part)
  }

  private func reserve(_ part: Part, in draft: DraftFile, named name: String) throws {
    directory.evict(maxBytes: maxBytes - part.size - FeatureFile.headerSize, excluding: name)
    try draft.reserve(FeatureFile.headerSize + part.size)
  }
}
