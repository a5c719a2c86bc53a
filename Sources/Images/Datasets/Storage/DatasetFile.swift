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

  /// The digest of the images and their columns, by which the file is looked up. Without columns, it equals the digest
  /// of the images.
  package var fileDigest: String { index.digest }

  /// The summary as stored in the file, before the study file's `group` and `not_shortcuts` are applied.
  private let storedSummary: DatasetSummary

  private let index: DatasetIndex
  private let digests: DistinctImages.Digests

  /// The label whose classes and masks the images have; `nil` unless the dataset has several.
  private let label: String?

  /// All labels of a multi-label dataset; empty for others.
  package var labelSummaries: [LabelSummary] { index.labels }

  /// An overview of how the files were interpreted and what was left out.
  package var account: DatasetAccount { index.account }

  /// A CSV table with the split or fold of each image, in the form that `split: {table: FILE}` reads.
  package var splitTable: Data { file[index.splitTable.clamped(to: file.indices)] }

  /// The dataset file, mapped from disk or only in memory. Other machines can use a copy of it.
  package let file: Data

  /// The path of the file; `nil` if the file is only in memory.
  package let path: String?

  /// Fails if the data is not a complete dataset file.
  init?(file: Data, path: String? = nil) {
    guard let index = DatasetFile.index(of: file), let first = index.parts.first else { return nil }
    self.init(first, of: index, file: file, path: path, digests: DistinctImages.Digests())
  }

  private init?(
    _ part: DatasetIndex.Part, of index: DatasetIndex, file: Data, path: String?, digests: DistinctImages.Digests
  ) {
    guard let metadata = DatasetFile.metadata(at: part.range, in: file) else { return nil }
    self.index = index
    self.digests = digests
    label = part.label
    var sets: [ImageDataset] = []
    for split in metadata.splits {
      let first = sets.map(\.count).reduce(0, +)
      sets.append(ImageDataset(format: metadata.format, file: file, metadata: split).numbered(from: first))
    }
    self.sets = ImageSets(training: sets[0], validation: sets[1], test: sets[2], omitted: sets[3], digests: digests)
    summary = metadata.summary
    storedSummary = metadata.summary
    columns = metadata.columns
    self.file = file
    self.path = path
  }

  package var foldCount: Int? { summary.foldCount }

  /// The column whose values are the groups of the images; `nil` if they have none.
  package var group: ImageColumn? { summary.screening.group.flatMap { name in columns.first { $0.name == name } } }

  /// Returns the dataset with the label, positive class, group and dismissed columns of `settings` applied. These
  /// settings are not stored in the dataset file, so changing them does not require reading the images again.
  /// - Throws: `DatasetError` if the settings name a class or columns that the dataset does not have.
  package func applying(_ settings: DatasetSettings) throws -> PreparedDataset {
    if let name = settings.label, name != label {
      guard let part = index.parts.first(where: { $0.label == name }),
        let selected = PreparedDataset(part, of: index, file: file, path: path, digests: digests)
      else { throw DatasetError(settings.source.path, "`labels`: too few images have the label \(quoted(name))") }
      return try selected.applying(settings)
    }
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

/// The table of contents of a dataset file.
struct DatasetIndex: Codable {
  /// The location of a `DatasetMetadata` in the file. A multi-label dataset has one per label, which is decoded only
  /// when needed.
  struct Part: Codable {
    let label: String?
    let range: Range<Int>

    /// The digest of the images and their columns.
    let digest: String
  }

  let parts: [Part]
  let labels: [LabelSummary]
  let account: DatasetAccount

  /// The position of `PreparedDataset.splitTable` in the file.
  let splitTable: Range<Int>

  var digest: String { parts.count == 1 ? parts[0].digest : sha256(parts.map { Array($0.digest.utf8) }) }
}

/// The format of dataset files. A 128-byte text header has one line with the format name and one with the byte offset
/// of the index. It is followed by the pixels and masks of all images in any order, the `DatasetMetadata` as JSON, and
/// finally the `DatasetIndex` as JSON.
enum DatasetFile {
  static let headerSize = 128
  private static let formatName = "heatsweep dataset 12"

  static func header(indexPosition: Int) -> Data {
    let text = "\(formatName)\n\(indexPosition)\n"
    return Data(text.utf8) + Data(repeating: UInt8(ascii: " "), count: headerSize - text.utf8.count)
  }

  static func index(of file: Data) -> DatasetIndex? {
    guard file.count > headerSize else { return nil }
    let lines = String(decoding: file[..<headerSize], as: UTF8.self).split(separator: "\n")
    guard lines.count > 1, lines[0] == formatName, let indexPosition = Int(lines[1]),
      (headerSize...file.count).contains(indexPosition)
    else { return nil }
    return try? JSONDecoder().decode(DatasetIndex.self, from: file[indexPosition...])
  }

  static func metadata(at range: Range<Int>, in file: Data) -> DatasetMetadata? {
    guard range.lowerBound >= headerSize, range.upperBound <= file.count,
      let metadata = try? JSONDecoder().decode(DatasetMetadata.self, from: file[range]),
      metadata.splits.count == 4,
      metadata.splits.allSatisfy({ $0.isValid(metadata.format, pixelsEnd: range.lowerBound) })
    else { return nil }
    let imageCount = metadata.splits.dropLast().reduce(0) { $0 + $1.classIndices.count }
    return metadata.columns.allSatisfy { $0.isValid(imageCount: imageCount) } ? metadata : nil
  }
}

/// A dataset file that is being written. Pixels are added as soon as they are prepared, to save memory.
final class DatasetDraft: Sendable {
  private struct State {
    var end = DatasetFile.headerSize

    /// The byte offset of each stored image or mask, keyed by its digest, so that equal contents are stored only once.
    var positions: [String: Int] = [:]

    var parts: [DatasetIndex.Part] = []

    /// The contents of the file; empty if the file is on disk.
    var memory = Data(count: DatasetFile.headerSize)
  }

  /// The file on disk; `nil` if the file is in memory.
  private let file: DraftFile?

  /// Throws if there is no space for a number of bytes. It is called with the expected total size and, if the file is
  /// in memory, with the new size whenever an image is added.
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

  /// Adds the metadata of the dataset or of one of its labels, with the digest of each split.
  func add(_ metadata: DatasetMetadata, of label: String? = nil) throws {
    var metadata = metadata
    for (split, digest) in try (label == nil ? digests(of: metadata) : indirectDigests(of: metadata)).enumerated() {
      metadata.splits[split].digest = digest
    }
    let sets = metadata.splits.map { ImageDataset(format: metadata.format, file: Data(), metadata: $0) }
    let images = ImageSets(training: sets[0], validation: sets[1], test: sets[2], omitted: sets[3]).digest
    // Properties follow from the images, so that the digest need not include them.
    let columns = metadata.columns.filter { $0.kind != .property }.map { "\($0.name) \($0.kind) \($0.digest)" }
    let digest = columns.isEmpty ? images : sha256(([images] + columns).map { Array($0.utf8) })
    let json = try JSONEncoder().encode(metadata)
    let start = try json.withUnsafeBytes(add)
    state.withLock {
      $0.parts.append(DatasetIndex.Part(label: label, range: start..<start + json.count, digest: digest))
    }
  }

  private func digests(of metadata: DatasetMetadata) throws -> [String] {
    let pixels = try data()
    // The splits are hashed in parallel, since a large dataset takes several seconds.
    return concurrentMap(metadata.splits.count, threads: AvailableCores.count) { split in
      ImageDataset(format: metadata.format, file: pixels, metadata: metadata.splits[split]).digest
    }
  }

  /// Returns a digest per split, computed from the known digests of its images and masks, so that the pixels are not
  /// read again for each label.
  private func indirectDigests(of metadata: DatasetMetadata) throws -> [String] {
    let known = state.withLock { Dictionary(uniqueKeysWithValues: $0.positions.map { ($1, $0) }) }
    let format = [UInt8](try JSONEncoder.stable.encode(metadata.format))
    return metadata.splits.map { split in
      let contents = (split.intensityPositions + split.maskPositions).compactMap { known[$0] }.joined()
      let uses = split.uses.map { " \($0.map(\.rawValue))" } ?? ""
      return sha256([format, Array("\(contents) \(split.classIndices) \(split.foldIndices)\(uses)".utf8)])
    }
  }

  /// Adds the index. The file is then complete.
  func finish(labels: [LabelSummary], account: DatasetAccount, splitTable: String) throws {
    let start = try Data(splitTable.utf8).withUnsafeBytes(add)
    let index = DatasetIndex(
      parts: state.withLock(\.parts), labels: labels, account: account,
      splitTable: start..<start + splitTable.utf8.count)
    let json = try JSONEncoder().encode(index)
    let end = state.withLock { $0.end }
    let header = DatasetFile.header(indexPosition: end)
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
