import Files
import Foundation
import Images
import Models

/// The images of a dataset after a step, such as their crops: the `ImageDataset.record(of:)` of each one. One
/// worker writes the file, and all map it into their memory.
struct ChangedImageFile {
  private let sets: ImageSets
  private let change: String
  private let key: String

  /// - Parameter sets: the sets of the whole dataset.
  init(of sets: ImageSets, after step: any ImageStep) {
    self.sets = sets
    change = step.identity
    key = blake2b(Data("heatsweep changed images 2\n\(sets.digest) \(change)".utf8))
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

  /// Returns the images from their file, which is written if it is missing or damaged. It is written whatever its size,
  /// since each worker would otherwise need as much memory.
  /// - Throws: `FileError`, and the errors of the closures.
  func stored(
    in folder: CacheDirectory, _ progress: FeatureCache.ProgressHandler,
    _ image: (_ position: Int) throws -> ImageDataset
  ) throws -> ImageSets {
    var directory = folder
    directory.kind = .crops
    let entry = try directory.entry(key) { line in
      try progress(FeatureProgress(activity: line))
    } write: { draft in
      try directory.makeRoom(for: size)
      try draft.reserve(size)
      for position in 0..<sets.imageCount {
        try image(position).record(of: 0).withUnsafeBytes { try draft.write($0, at: position * recordSize) }
      }
    }
    return sets.replacingImages(by: try entry.contents(), change: change)
  }
}
