import Files
import Foundation
import Images
import Models

/// The images of a dataset after a step, such as their crops: the `ImageDataset.record(of:)` of each one, and then a
/// digest. One worker writes the file, and all map it into their memory.
struct ChangedImageFile {
  private let sets: ImageSets
  private let change: String
  private let key: String

  /// - Parameter sets: the sets of the whole dataset.
  init(of sets: ImageSets, after step: any ImageStep) {
    self.sets = sets
    change = step.identity
    key = blake2b(Data("heatsweep changed images 1\n\(sets.digest) \(change)".utf8))
  }

  private var recordSize: Int { sets.training.format.recordSize }

  private var size: Int { sets.imageCount * recordSize }

  /// Returns the images without a file.
  func inMemory(_ image: (_ position: Int) throws -> ImageDataset) rethrows -> ImageSets {
    var records = Data(capacity: size)
    for position in 0..<sets.imageCount {
      records.append(try image(position).record(of: 0))
    }
    return sets.replacingImages(by: records, change: change)
  }

  /// Returns the images from their file, which is written if it is missing or damaged.
  /// - Parameter maxBytes: the size above which files are removed that no worker uses. This one is written whatever its
  ///   size, since each worker would otherwise need as much memory.
  /// - Throws: `FileError`, and the errors of the closures.
  func stored(
    in folder: URL, maxBytes: Int, _ progress: FeatureCache.ProgressHandler,
    _ image: (_ position: Int) throws -> ImageDataset
  ) throws -> ImageSets {
    let directory = CacheDirectory(url: folder.appending(path: "crops"), fileExtension: "images", mode: 0o700)
    let path = directory.path(key)
    while true {
      let draft = try directory.acquire(key)
      if let records = verifiedContents(at: path) {
        directory.touch(path)
        return sets.replacingImages(by: records, change: change)
      }
      if let draft {
        directory.evict(maxBytes: maxBytes - size, excluding: key)
        try write(image, to: draft)
        return sets.replacingImages(by: try Data(mapping: draft.publish(as: path), path: path), change: change)
      }
      try progress(.waiting)
      usleep(100_000)
    }
  }

  private func write(_ image: (Int) throws -> ImageDataset, to draft: DraftFile) throws {
    try draft.reserve(size)
    let hash = FeatureFile.hash(key: key)
    for position in 0..<sets.imageCount {
      try image(position).record(of: 0).withUnsafeBytes { bytes in
        hash.update(bytes)
        try draft.write(bytes, at: position * recordSize)
      }
    }
    try hash.digest.withUnsafeBytes { try draft.write($0, at: size) }
  }

  /// Returns `nil` if the file is missing or damaged.
  private func verifiedContents(at path: String) -> Data? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard let contents = try? Data(mapping: descriptor, path: path), contents.count > size else { return nil }
    // The lock lasts as long as the mapping, and keeps the file from being evicted.
    flock(descriptor, LOCK_SH | LOCK_NB)
    let hash = FeatureFile.hash(key: key)
    contents.prefix(size).withUnsafeBytes { hash.update($0) }
    return contents.dropFirst(size).elementsEqual(hash.digest) ? contents : nil
  }
}
