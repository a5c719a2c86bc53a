import Datasets
import Foundation
import Images
import Randomness

extension ImageSets {
  /// Everything that determines the images of an experiment.
  public struct Source: Sendable, Equatable {
    package let imageSource: ImageSource
    package let counts: ImageCounts
    package let seed: UInt64
    let fold: Int?

    public init(of trial: Trial) {
      imageSource = trial.experiment.source
      counts = trial.experiment.images
      seed = trial.imageSeed
      fold = trial.fold
    }

    /// By which workers request the images from the coordinator, such as `size 2000 600 300 17`.
    public var name: String {
      let numbers = "\(counts.training) \(counts.validation) \(counts.test)"
      return switch imageSource {
      case .synthetic(let dataset, let strength):
        "\(dataset.rawValue) \(numbers) \(seed)" + (strength.map { " shortcut \($0)" } ?? "")
      case .decoys(let decoys):
        """
        \(decoys.hasDecoys ? "decoys" : "clean") \(numbers) \(seed) strength \(decoys.shortcutStrength) \(decoys.digest)
        """
      case .solarCells(let cells):
        """
        \(cells.timestampPosition?.rawValue ?? "clean") \(numbers) \(seed) strength \(cells.shortcutStrength) \
        \(cells.digest)
        """
      case .custom(let dataset): "files \(numbers) \(dataset.digest)"
      }
    }

    /// The images as `RemoteData` of other machines, and the file that contains them, if any.
    public func encodedImages() throws -> (bytes: Data, path: String?) {
      guard case .custom(let dataset) = imageSource else { return (try ImageSets(self).encoded, nil) }
      let prepared = try dataset.load()
      return (prepared.file, prepared.path)
    }
  }

  public init(_ source: Source) throws {
    let counts = source.counts
    switch source.imageSource {
    case .synthetic(let dataset, let strength):
      self.init(generating: dataset, shortcutStrength: strength, counts: counts, seed: source.seed)
    case .decoys(let decoys):
      self = try decoys.generate(
        training: counts.training, validation: counts.validation, test: counts.test, seed: source.seed)
    case .solarCells(let cells):
      self = try cells.generate(
        training: counts.training, validation: counts.validation, test: counts.test, seed: source.seed)
    case .custom(let dataset): self.init(try dataset.load(), source)
    }
  }

  /// The images of a prepared dataset, or the first ones if `source` has fewer.
  package init(_ dataset: PreparedDataset, _ source: Source) {
    let sets = source.fold.map { dataset.sets.fold($0, of: dataset.foldCount ?? 1) } ?? dataset.sets
    let counts = source.counts
    guard DatasetSplit.allCases.contains(where: { sets[$0].count > counts[$0] }) else {
      self = sets
      return
    }
    self.init(
      training: sets.training.prefix(counts.training), validation: sets.validation.prefix(counts.validation),
      test: sets.test.prefix(counts.test))
  }

  package init(generating dataset: SyntheticDataset, shortcutStrength: Double?, counts: ImageCounts, seed: UInt64) {
    func generate(_ split: DatasetSplit, _ count: Int) -> ImageDataset {
      ImageDataset(
        synthetic: dataset, count: count, seed: RandomGenerator.derive(seed, split.rawValue),
        shortcutStrength: shortcutStrength)
    }

    self.init(
      training: generate(.training, counts.training), validation: generate(.validation, counts.validation),
      test: generate(.test, counts.test))
  }

  /// Decodes images that another machine has created from the same source.
  public init?(encoded data: Data, _ source: Source) {
    var rest = data[...]

    func next(_ split: DatasetSplit, _ count: Int) -> ImageDataset? {
      let size = ImageDataset.encodedSize(
        source.imageSource.format, hasMarkers: source.imageSource.supportsMarkerInterventions, count: count)
      defer { rest = rest.dropFirst(size) }
      let encoded = Data(rest.prefix(size))
      return switch source.imageSource {
      case .synthetic(let dataset, _): ImageDataset(encoded: encoded, synthetic: dataset, count: count)
      case .decoys(let decoys): decoys.images(encoded: encoded, count: count)
      case .solarCells(let cells): cells.images(encoded: encoded, count: count, split: split, seed: source.seed)
      // `ImageCache` copies the file of the prepared dataset instead.
      case .custom: nil
      }
    }

    guard let training = next(.training, source.counts.training),
      let validation = next(.validation, source.counts.validation), let test = next(.test, source.counts.test),
      rest.isEmpty
    else { return nil }
    self.init(training: training, validation: validation, test: test)
  }
}

extension ImageDataset {
  /// The first `count` images, or all if there are fewer.
  fileprivate func prefix(_ count: Int) -> ImageDataset {
    count >= self.count ? self : subset(0..<count)
  }
}
