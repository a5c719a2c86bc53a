import DatasetSources
import Datasets
import Files
import Images
import Studies
import Synchronization

/// A cache of the images of the latest trials, which a worker's next trials often need again.
package final class ImageCache: Sendable {
  /// The memory for the generated images of earlier trials. Images from files have a cache of their own.
  package static let maxBytes = 256_000_000

  /// The generated images of earlier trials, the latest first.
  private let generated = Mutex<[(source: ImageSets.Source, sets: ImageSets)]>([])

  private let latest = Mutex<(source: ImageSets.Source, images: TrialImages)?>(nil)

  private let datasets: DatasetStore

  package init(datasets: DatasetStore = DatasetStore()) {
    self.datasets = datasets
  }

  /// - Parameters:
  ///   - remoteData: returns the coordinator's images with this name; `nil` if this machine has the study's files.
  ///   - progress: receives a line from time to time. If it throws an error, reading stops.
  package func images(
    for trial: Trial, remoteData: (_ name: String) throws -> RemoteData? = { _ in nil },
    progress: (String) throws -> Void = { _ in }
  ) throws -> TrialImages {
    let source = ImageSets.Source(of: trial)
    if let images = latest.withLock({ $0?.source == source ? $0?.images : nil }) { return images }
    // The images are read outside the lock, since that may take long.
    let sets =
      try generated.withLock { $0.first { $0.source == source }?.sets }
      ?? sets(source, remoteData: { try remoteData(source.name) }, progress: progress)
    keep(sets, of: source)
    let images = TrialImages(sets)
    latest.withLock { $0 = (source, images) }
    return images
  }

  /// Returns the dataset that has the images of all labels; `nil` unless they share the trial's network.
  package func dataset(ofLabelsIn trial: Trial, remoteData: (_ name: String) throws -> RemoteData?) throws
    -> PreparedDataset?
  {
    guard trial.settings.sharedLabels != nil else { return nil }
    return try trial.experiment.source.customDataset?.load(
      from: datasets, remoteData: { try remoteData(ImageSets.Source(of: trial).name) }, progress: { _ in })
  }

  private func keep(_ sets: ImageSets, of source: ImageSets.Source) {
    guard source.generatedBytes > 0 else { return }
    generated.withLock { entries in
      entries = [(source, sets)] + entries.filter { $0.source != source }
      while entries.reduce(0, { $0 + $1.source.generatedBytes }) > Self.maxBytes {
        entries.removeLast()
      }
    }
  }

  private func sets(
    _ source: ImageSets.Source, remoteData: () throws -> RemoteData?, progress: (String) throws -> Void
  ) throws -> ImageSets {
    if case .custom(let dataset) = source.imageSource {
      do {
        return ImageSets(try dataset.load(from: datasets, remoteData: remoteData, progress: progress), source)
      } catch let error where error is DatasetError || error is UnusableFiles {
        throw ImagesUnavailableError("\(error)")
      }
    }
    // If this machine cannot create the images, the coordinator's images are used, and the error has no effect.
    let localSets = Result { try ImageSets(source, from: datasets) }.mapError { ImagesUnavailableError("\($0)") }
    // Images that were created on different machines can differ by rounding.
    guard let remoteSets = try remoteData() else { return try localSets.get() }
    if let local = try? localSets.get(), blake2b(local.encoded) == remoteSets.digest { return local }
    guard let sets = ImageSets(encoded: try remoteSets.contents(), source) else {
      throw ImagesUnavailableError("images '\(source.name)': received data in another format")
    }
    return sets
  }
}

extension ImageSets.Source {
  /// The memory that the images take; 0 for those from files.
  package var generatedBytes: Int {
    if case .custom = imageSource { return 0 }
    return ImageDataset.encodedSize(imageSource.format, hasVariants: !imageSource.variants.isEmpty, count: counts.total)
  }
}
