import DatasetSources
import Datasets
import Files
import Images

/// A dataset of the user's own images. The dataset is identified by its digest, so that all workers and all resumed
/// runs use the same images.
///
/// This struct is only a summary that is stored with the study; `load(from:)` returns the pixels.
package struct CustomDataset: Codable, Sendable, Equatable {
  /// A metadata column, such as the scanner, whose values are the groups of the images.
  package struct GroupColumn: Codable, Sendable, Equatable {
    package var name: String
    package var digest: String

    /// Whether, in the training images, each value occurs in a single class, or each class has a single value.
    package var determinesClass: Bool
  }

  /// The classes count as balanced if the largest class has at most this many times the images of the smallest class.
  private static let maxBalancedRatio = 2

  package var settings: DatasetSettings
  package let seed: UInt64
  package var format: ImageFormat
  package let counts: ImageCounts

  /// The split sizes for each fold of a cross-validation; `nil` without folds. `counts` equals the first element.
  package var foldCounts: [ImageCounts]?

  /// Whether the (first fold's) test set is imbalanced, so that accuracy would hide errors in the small classes.
  package var hasRareClasses = false

  /// Summary statistics (not a hash) of the dataset's image files. Before a trained model classifies new files, the new
  /// files are compared with these statistics.
  package var fingerprint: DatasetFingerprint?

  /// The digest of the images alone: `ImageSets.digest`.
  package let digest: String

  /// The digest of the cache file, which has the images and their metadata columns: `PreparedDataset.fileDigest`.
  package private(set) var fileDigest: String

  /// The column that the field `group` names; `nil` if the images have no groups.
  package var group: GroupColumn?

  /// The field `region` of a dataset without masks; `nil` if it is not stated.
  package var statedRegion: RegionSource?

  /// All labels of the multi-label experiment, including `settings.label`; `nil` unless the field `labels` is set.
  package var labelSet: LabelSet?

  package init(settings: DatasetSettings, seed: UInt64, format: ImageFormat, counts: ImageCounts, digest: String) {
    self.settings = settings
    self.seed = seed
    self.format = format
    self.counts = counts
    self.digest = digest
    fileDigest = digest
  }

  init(settings: DatasetSettings, seed: UInt64, images: PreparedDataset) {
    let firstFold = images.sets.fold(0, of: images.foldCount ?? 1)
    self.init(
      settings: settings, seed: seed, format: firstFold.training.format, counts: ImageCounts(of: firstFold),
      digest: images.digest)
    fileDigest = images.fileDigest
    group = images.group.map { column in
      let check = images.summary.screening.columns.first { $0.name == column.name }
      return GroupColumn(name: column.name, digest: column.digest, determinesClass: check?.determinesClass == true)
    }
    fingerprint = images.summary.fingerprint
    foldCounts = images.foldCount.map { count in (0..<count).map { ImageCounts(of: images.sets.fold($0, of: count)) } }
    let classSizes = Dictionary(grouping: firstFold.test.classIndices, by: \.self).values.map(\.count)
    if let smallest = classSizes.min(), let largest = classSizes.max() {
      hasRareClasses = largest > Self.maxBalancedRatio * smallest
    }
  }

  /// The source of the regions.
  package var region: RegionSource { format.segments.isEmpty ? statedRegion ?? .center(.standard) : .masks }

  /// The settings that give the same images again. Version 5 derived other usual values from the same files.
  package var settingsAsRead: DatasetSettings {
    var asRead = settings
    if settings.predatesVersion6 { asRead.rules?.usualValues = fingerprint?.rules?.usualValues }
    return asRead
  }

  /// The settings with the positive class made explicit, so that loading the dataset again does not guess it anew.
  package var resolvedSettings: DatasetSettings {
    var resolved = settingsAsRead
    if format.classes.count == 2 { resolved.positive = format.classes[format.positiveClass] }
    return resolved
  }

  /// Returns the decoded and resized images: from the cache, from the coordinator, or else from the original files.
  /// - Parameters:
  ///   - remoteData: returns the dataset that the coordinator sends; `nil` if this machine has the study's files.
  ///   - progress: receives a progress message from time to time. If it throws an error, the preparation stops.
  /// - Throws: `DatasetError` or `UnusableFiles`; `ImagesUnavailableError` if the images have changed since the study
  ///   began; errors of `remoteData`.
  package func load(
    from store: DatasetStore, remoteData: () throws -> RemoteData?, progress: (String) throws -> Void
  ) throws -> PreparedDataset {
    if let dataset = store.dataset(digest: fileDigest, progress: { try? progress($0) }) {
      return try dataset.applying(resolvedSettings)
    }
    if let file = try remoteData() {
      guard let dataset = try store.dataset(digest: fileDigest, progress: progress, remote: file),
        dataset.fileDigest == fileDigest
      else { throw ImagesUnavailableError("images of \(settings.name): received data in another format") }
      return try dataset.applying(resolvedSettings)
    }
    if let path = FileRelocation.missingPath(in: settings) {
      throw ImagesUnavailableError(
        "\(path): no longer exists; if the images were moved, run: heatsweep run OUTPUT --data FOLDER")
    }
    let dataset = try store.dataset(resolvedSettings, seed: seed, progress: progress)
    guard dataset.digest == digest else {
      throw ImagesUnavailableError(
        """
        the images have changed since the study began, in their files or in how heatsweep reads them (see its \
        changelog); restore the files and the version of heatsweep, or start a new study (expected SHA-256 \
        \(digest), found \(dataset.digest))
        """)
    }
    guard dataset.fileDigest == fileDigest else {
      throw ImagesUnavailableError(
        "the columns of \(settings.name) have changed since the study was last run; run the YAML file again")
    }
    return dataset
  }

  /// Returns the decoded and resized images, on a machine that has the study's files.
  package func load(from store: DatasetStore) throws -> PreparedDataset {
    try load(from: store, remoteData: { nil }, progress: store.report)
  }
}
