import DatasetSources
import Files
import Foundation
import Images
import Parallelism
import Processes
import Synchronization

/// The training, validation and test images of an experiment, with a summary.
@dynamicMemberLookup
package struct PreparedDataset: Sendable {
  package private(set) var sets: ImageSets
  package private(set) var summary: DatasetSummary

  /// The columns of the training, validation and test images, in this order; see `ImageSets.positions(of:)`.
  package let columns: [ImageColumn]

  /// The digest of the images and their columns, by which the file is found. Without columns, it is that of the images.
  package let fileDigest: String

  /// The summary in the file, which knows no group and no dismissed column.
  private let storedSummary: DatasetSummary

  /// The dataset file, mapped from disk or only in memory. Other machines can use a copy of it.
  package let file: Data

  /// The path of the file; `nil` if the file is only in memory.
  package let path: String?

  /// Fails if the data is not a complete dataset file.
  init?(file: Data, path: String? = nil) {
    guard let metadata = DatasetFile.metadata(of: file) else { return nil }
    let sets = metadata.splits.map { ImageDataset(format: metadata.format, file: file, metadata: $0) }
    let images = ImageSets(training: sets[0], validation: sets[1], test: sets[2], omitted: sets[3])
    self.sets = images
    summary = metadata.summary
    storedSummary = metadata.summary
    columns = metadata.columns
    let described = metadata.columns.map { "\($0.name) \($0.kind) \($0.digest)" }
    fileDigest = described.isEmpty ? images.digest : sha256(([images.digest] + described).map { Array($0.utf8) })
    self.file = file
    self.path = path
  }

  package var foldCount: Int? { summary.foldCount }

  /// The column whose values are the groups of the images; `nil` if they have none.
  package var group: ImageColumn? { columns.first { $0.name == summary.screening.group } }

  /// Returns the dataset with the positive class and the group of some settings, and without their dismissed columns.
  /// None of these is a part of the file, so that changing them reads no image again.
  /// - Throws: `DatasetError` if the settings name a class or columns that the dataset does not have.
  package func applying(_ settings: DatasetSettings) throws -> PreparedDataset {
    var dataset = self
    dataset.summary = storedSummary
    dataset.summary.screening = try storedSummary.screening.applying(settings)
    let dismissed = dataset.summary.screening.columns.filter(\.isDismissed).map(\.name)
    dataset.summary.warnings.removeAll { $0.column.map(dismissed.contains) == true }
    dataset.sets = sets.withGroups(dataset.group?.values, indices: dataset.group?.indices ?? [])
      .withPositiveClass(try settings.positiveClass(among: sets.training.format.classes))
    return dataset
  }

  package subscript<Value>(dynamicMember path: KeyPath<ImageSets, Value>) -> Value { sets[keyPath: path] }
}

/// Everything about a dataset except its pixels.
struct DatasetMetadata: Codable {
  var format: ImageFormat

  /// The metadata of the training, validation and test splits, and then of the images that balancing omits.
  var splits: [SplitMetadata]

  /// The columns of the images of the first three splits.
  var columns: [ImageColumn]

  var summary: DatasetSummary
}

/// The format of dataset files: the pixels and masks of all images in any order, and `DatasetMetadata` as JSON, after a
/// header of 128 bytes: lines with the name of the format and the position of the JSON, and spaces.
enum DatasetFile {
  static let headerSize = 128
  private static let formatName = "heatsweep dataset 9"

  static func header(metadataPosition: Int) -> Data {
    let text = "\(formatName)\n\(metadataPosition)\n"
    return Data(text.utf8) + Data(repeating: UInt8(ascii: " "), count: headerSize - text.utf8.count)
  }

  static func metadata(of file: Data) -> DatasetMetadata? {
    guard file.count > headerSize else { return nil }
    let lines = String(decoding: file[..<headerSize], as: UTF8.self).split(separator: "\n")
    guard lines.count > 1, lines[0] == formatName, let metadataPosition = Int(lines[1]),
      (headerSize...file.count).contains(metadataPosition),
      let metadata = try? JSONDecoder().decode(DatasetMetadata.self, from: file[metadataPosition...]),
      metadata.splits.count == 4,
      metadata.splits.allSatisfy({ $0.isValid(metadata.format, pixelsEnd: metadataPosition) })
    else { return nil }
    let imageCount = metadata.splits.dropLast().reduce(0) { $0 + $1.classIndices.count }
    return metadata.columns.allSatisfy { $0.isValid(imageCount: imageCount) } ? metadata : nil
  }
}

/// A dataset file that is being written. Pixels are added as soon as they are prepared, to save memory.
final class DatasetDraft: Sendable {
  private struct State {
    var end = DatasetFile.headerSize

    /// The positions in the file, by the digest of pixels or a mask. Equal ones are stored once.
    var positions: [String: Int] = [:]

    /// The contents of the file; empty if the file is on disk.
    var memory = Data(count: DatasetFile.headerSize)
  }

  /// The file on disk; `nil` if the file is in memory.
  private let file: DraftFile?

  /// Throws an error if a size is too large: the expected size and, if the file is in memory, that with each image.
  let checkSpace: @Sendable (Int) throws -> Void

  private let state = Mutex(State())

  init(file: DraftFile?, checkSpace: @escaping @Sendable (Int) throws -> Void) {
    self.file = file
    self.checkSpace = checkSpace
  }

  /// Stores the pixels or the mask of an image, unless equal bytes are stored already, and returns their position.
  func add(_ bytes: UnsafeRawBufferPointer) throws -> Int {
    let digest = BLAKE2b(bytes).hexDigest
    let (position, isNew) = try state.withLock { state -> (Int, Bool) in
      if let position = state.positions[digest] { return (position, false) }
      // Intensities of 16 bits need an even position.
      let position = state.end + state.end % 2
      state.end = position + bytes.count
      state.positions[digest] = position
      if file == nil {
        // Volumes can have more images than expected.
        try checkSpace(state.end)
        state.memory.append(Data(count: position - state.memory.count))
        state.memory.append(contentsOf: bytes)
      }
      return (position, true)
    }
    if isNew { try file?.write(bytes, at: position) }
    return position
  }

  func removeAll() throws {
    // Frees the disk space, which is checked again before the next image is stored.
    try file?.truncate(to: 0)
    state.withLock { $0 = State() }
  }

  /// Adds the metadata, including the digest of each split. The file is then complete.
  func finish(_ metadata: DatasetMetadata) throws {
    var metadata = metadata
    let pixels = try data()
    // The splits are hashed in parallel, since a large dataset takes several seconds.
    let digests = concurrentMap(metadata.splits.count, threads: AvailableCores.count) { [metadata] split in
      ImageDataset(format: metadata.format, file: pixels, metadata: metadata.splits[split]).digest
    }
    for (split, digest) in digests.enumerated() {
      metadata.splits[split].digest = digest
    }
    let json = try JSONEncoder().encode(metadata)
    let end = state.withLock { $0.end }
    let header = DatasetFile.header(metadataPosition: end)
    if let file {
      try json.withUnsafeBytes { try file.write($0, at: end) }
      try header.withUnsafeBytes { try file.write($0, at: 0) }
    } else {
      state.withLock { state in
        state.memory.replaceSubrange(..<DatasetFile.headerSize, with: header)
        state.memory.append(json)
      }
    }
  }

  func data() throws -> Data {
    try file?.contents() ?? state.withLock { $0.memory }
  }
}
