import DatasetSources
import Datasets
import Files
import Images
import Synchronization

/// The user's own images, identified by their digest, so that all workers and resumed training runs use the same ones.
public struct CustomDataset: Codable, Sendable, Equatable {
  public var settings: DatasetSettings
  public var seed: UInt64

  /// The format of all images; without classes if the study file was parsed without reading files.
  public var format: ImageFormat

  public var counts: ImageCounts

  /// The same for each fold of a cross-validation, of which `counts` is the first; `nil` without folds.
  public var foldCounts: [ImageCounts]?

  /// `true` if some classes have so few test images that accuracy hides errors in them; otherwise `nil`.
  public var hasRareClasses: Bool?

  /// SHA-256 over the digests of the three splits; empty if the study file was parsed without reading files.
  public var digest: String

  public init(settings: DatasetSettings, seed: UInt64, format: ImageFormat, counts: ImageCounts, digest: String) {
    self.settings = settings
    self.seed = seed
    self.format = format
    self.counts = counts
    self.digest = digest
  }

  init(settings: DatasetSettings, seed: UInt64, _ images: PreparedDataset) {
    func counts(_ sets: ImageSets) -> ImageCounts {
      ImageCounts(training: sets.training.count, validation: sets.validation.count, test: sets.test.count)
    }

    self.init(
      settings: settings, seed: seed, format: images.training.format, counts: counts(images.sets), digest: images.digest
    )
    foldCounts = images.foldCount.map { count in (0..<count).map { counts(images.sets.fold($0, of: count)) } }
    let classSizes = Dictionary(grouping: images.test.classIndices, by: \.self).values.map(\.count)
    if let maximum = classSizes.max(), let minimum = classSizes.min(), maximum > 2 * minimum { hasRareClasses = true }
  }

  /// The prepared images, if possible from this process or the machine's cache.
  /// - Parameters:
  ///   - remoteData: returns the file of the dataset; `nil` if this machine has the study's files.
  ///   - progress: receives a line from time to time. If it throws an error, the preparation stops.
  /// - Throws: `DatasetError`; `ImageError` if the images have changed since the study began; errors of `remoteData`.
  public func load(
    remoteData: () throws -> RemoteData? = { nil },
    progress: (String) throws -> Void = CustomDataset.environment.report
  ) throws -> PreparedDataset {
    if let dataset = stored { return dataset }
    if let file = try remoteData() {
      guard let dataset = try Self.environment.dataset(digest: digest, progress: progress, remote: file),
        dataset.digest == digest
      else { throw ImageError("images of \(settings.name): received data in another format") }
      Self.keep(dataset)
      return dataset
    }
    let dataset = try Self.prepare(settings, seed: seed, progress: progress)
    let newDigest = dataset.digest
    guard digest.isEmpty || newDigest == digest else {
      throw ImageError(
        """
        the images have changed since the study began; restore their files and the version of heatsweep, or start a \
        new study (expected SHA-256 \(digest), found \(newDigest))
        """)
    }
    return dataset
  }

  private var stored: PreparedDataset? {
    // The digest is unknown if the study file was parsed without reading files.
    guard !digest.isEmpty else { return nil }
    if let dataset = Self.prepared.withLock({ $0.first { $0.dataset.digest == digest }?.dataset }) { return dataset }
    guard let dataset = Self.environment.dataset(digest: digest) else { return nil }
    Self.keep(dataset)
    return dataset
  }

  public func summary() throws -> DatasetSummary {
    try load().summary
  }

  static func prepare(
    _ settings: DatasetSettings, seed: UInt64, progress: (String) throws -> Void = CustomDataset.environment.report
  ) throws -> PreparedDataset {
    let known = prepared.withLock { $0.first { $0.settings == settings && $0.seed == seed }?.dataset }
    if let known { return known }
    let environment = Self.environment
    // `nil` ends the progress display.
    defer { environment.report(nil) }
    try progress("Looking for images")
    let dataset = try settings.prepare(seed: seed, in: environment, progress: progress)
    keep(dataset, settings, seed: seed)
    return dataset
  }

  private static let sharedEnvironment = Mutex(DatasetEnvironment())

  /// Set before a study with the user's own images is read. By default, there is no cache. Shared by the whole process,
  /// since these images are read wherever a study is parsed, trained, explained or reported.
  public static var environment: DatasetEnvironment {
    get { sharedEnvironment.withLock { $0 } }
    set { sharedEnvironment.withLock { $0 = newValue } }
  }

  /// The datasets of this process, whose files thus remain in the cache. `settings` is `nil` for those found by digest.
  private static let prepared = Mutex<[(dataset: PreparedDataset, settings: DatasetSettings?, seed: UInt64)]>([])

  private static func keep(_ dataset: PreparedDataset, _ settings: DatasetSettings? = nil, seed: UInt64 = 0) {
    prepared.withLock { prepared in
      // At most one dataset without a file is kept, since only these take memory.
      prepared.removeAll { $0.dataset.path == nil }
      prepared.append((dataset, settings, seed))
    }
  }
}

/// An error in the images of a trial.
public struct ImageError: Error, CustomStringConvertible {
  public let description: String

  package init(_ description: String) {
    self.description = description
  }
}
