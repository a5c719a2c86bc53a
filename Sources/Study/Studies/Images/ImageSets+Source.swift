import Datasets
import Foundation
import Images

extension ImageSets {
  /// Everything that determines the images of an experiment.
  package struct Source: Sendable, Equatable {
    package let imageSource: ImageSource
    package let counts: ImageCounts
    package let seed: UInt64
    let fold: Int?

    package init(of trial: Trial) {
      imageSource = trial.experiment.source
      counts = trial.experiment.images
      seed = trial.imageSeed
      fold = trial.fold
    }

    /// The key by which workers request the images from the coordinator, such as `size 2000 600 300 17`. The key omits
    /// the fold, since workers receive the whole cache file of a custom dataset.
    package var name: String {
      let numbers = "\(counts.training) \(counts.validation) \(counts.test)"
      return switch imageSource {
      case .generated: imageSource.generator?.identifier(countsAndSeed: "\(numbers) \(seed)") ?? "removed demo"
      case .custom(let dataset): "files \(numbers) \(dataset.fileDigest)"
      }
    }

    /// Returns the bytes to send to workers: the serialized splits of a built-in dataset, or the cache file of a custom
    /// dataset. `path` is the location of the cache file, and is `nil` for a built-in dataset.
    package func encodedImages(from store: DatasetStore) throws -> (bytes: Data, path: String?) {
      guard let dataset = imageSource.customDataset else { return (try ImageSets(self, from: store).encoded, nil) }
      let prepared = try dataset.load(from: store)
      return (prepared.file, prepared.path)
    }
  }

  /// - Throws: `DatasetError` or `ImagesUnavailableError` if the images cannot be read or have changed.
  package init(_ source: Source, from store: DatasetStore) throws {
    switch source.imageSource {
    case .generated(let builtIn):
      let counts = source.counts
      self = try builtIn.generator().generate(
        training: counts.training, validation: counts.validation, test: counts.test, seed: source.seed)
    case .custom(let dataset): self.init(try dataset.load(from: store), source)
    }
  }

  /// Selects the fold of a preprocessed dataset, and truncates each split to `source.counts`.
  package init(_ dataset: PreparedDataset, _ source: Source) {
    let sets = dataset.sets.fold(source.fold ?? 0, of: dataset.foldCount ?? 1)
    let counts = source.counts
    // If no split needs truncating, `sets` is used as it is. That preserves `omitted`, the images that were left out to
    // balance the classes.
    guard DatasetSplit.allCases.contains(where: { sets[$0].count > counts[$0] }) else {
      self = sets
      return
    }

    func truncated(_ split: DatasetSplit) -> ImageDataset {
      sets[split].count > counts[split] ? sets[split].subset(0..<counts[split]) : sets[split]
    }

    self.init(training: truncated(.training), validation: truncated(.validation), test: truncated(.test))
  }

  /// Decodes images that another machine has created from the same source.
  package init?(encoded data: Data, _ source: Source) {
    // For the user's own datasets, `ImageCache` transfers the dataset's cache file instead.
    guard let generator = source.imageSource.generator else { return nil }
    var rest = data[...]

    func next(_ count: Int) -> ImageDataset? {
      let size = ImageDataset.encodedSize(generator.format, hasVariants: !generator.variants.isEmpty, count: count)
      defer { rest = rest.dropFirst(size) }
      return generator.images(encoded: Data(rest.prefix(size)), count: count)
    }

    guard let training = next(source.counts.training), let validation = next(source.counts.validation),
      let test = next(source.counts.test), rest.isEmpty
    else { return nil }
    self.init(training: training, validation: validation, test: test)
  }
}
