import Autodiff
import DatasetSources
import Images
import Kernels
import Models
import PixelProcessing
import Randomness
import Training

/// The images of an experiment, or of one of its labels, in which cues are looked for.
package struct ExaminedImages {
  /// The number of images that may rank the concepts. The others of `Concepts.maxImageCount` are only tested.
  private static let maxLearnedCount = 4_000

  /// The side at which DINOv2 sees the images, and the largest factor by which they are enlarged for it.
  private static let side = 224
  private static let maxEnlargement = 4

  /// The number of images whose features are in memory at a time if they are not cached.
  private static let chunkSize = 100

  let experiment: String

  /// The sample, which begins with the `learnedCount` images that some model may learn from.
  let images: ImageDataset
  let learnedCount: Int

  /// The test images of each fold.
  let tests: [ImageDataset]

  /// The format in which DINOv2 computes.
  package var usedPrecision = ProductFormat.int16

  /// The whole dataset if the sample is all of it, so that its features are shared with the trials.
  private let whole: ImageSets?

  /// - Parameters:
  ///   - sets: the images of the dataset's file.
  ///   - learned: the training and the validation images of each fold.
  package init(experiment: String, sets: ImageSets, learned: [ImageDataset], tests: [ImageDataset], seed: UInt64) {
    let all = sets.all
    // The order follows from the names, so that the labels of a dataset have nearly the same sample.
    func shuffled(_ positions: Set<Int>) -> [Int] {
      positions.map { (RandomGenerator.derive(seed, all.names[$0]), $0) }.sorted(by: <).map(
        \.1)
    }
    let learnedPositions = Set(learned.flatMap(\.positions))
    let tested = shuffled(Set(tests.flatMap(\.positions)).subtracting(learnedPositions))
    let first = shuffled(learnedPositions).prefix(tested.isEmpty ? Concepts.maxImageCount : Self.maxLearnedCount)
    self.experiment = experiment
    self.tests = tests
    images = all.subset((first + tested).prefix(Concepts.maxImageCount))
    learnedCount = first.count
    whole = images.count == all.count ? sets : nil
  }

  /// Creates the sample of a test set whose model has unknown training images.
  /// - Precondition: the images are `numbered`.
  package init(testSet: ImageDataset, seed: UInt64) {
    var random = RandomGenerator(seed: seed)
    experiment = ""
    tests = [testSet]
    images = testSet.subset(random.permutation(of: testSet.count).prefix(Concepts.maxImageCount))
    learnedCount = images.count
    whole = nil
  }

  /// The size at which DINOv2 sees the images.
  var size: PixelSize {
    let own = Int(Double(images.format.pixelsPerImage).squareRoot())
    return PatchFeatures.inputSize(for: images.format, side: min(Self.side, Self.maxEnlargement * own))
  }

  /// Returns what identifies an image for all labels of a dataset.
  func key(of image: Int) -> Int { images.valueRange(of: image).lowerBound }

  /// Returns an image as DINOv2 sees it, as a dataset of its own.
  func resized(_ image: Int) -> ImageDataset { images.resized([image], to: size, channels: images.format.channels) }

  /// Calls `body` with each of some images and the features of its patches: cells x channels.
  /// - Throws: `WeightsError` if the pretrained weights are missing.
  func forEachImage(
    _ indices: [Int], cache: FeatureCache, report: (String) throws -> Void, _ body: (Int, Tensor) -> Void
  ) throws {
    let shared = size == PixelSize(rows: images.format.height, columns: images.format.width) ? whole : nil
    for chunk in ImageBatch.ranges(indices.count, size: shared == nil ? Self.chunkSize : Concepts.maxImageCount) {
      let own = Array(indices[chunk])
      let resized = images.resized(shared == nil ? own : [], to: size, channels: images.format.channels)
      let features = try PatchFeatures(
        shared ?? ImageSets(training: resized, validation: resized.subset([]), test: resized.subset([])),
        format: usedPrecision, cache: shared == nil ? FeatureCache(directory: nil) : cache
      ) { try report(shared == nil ? "\(chunk.lowerBound) of \(indices.count) images" : $0) }
      let positions = shared == nil ? Array(own.indices) : images.subset(own).positions
      for range in ImageBatch.ranges(own.count, for: [features.network]) {
        let maps = try features.patches(at: Array(positions[range]))
        for (row, image) in own[range].enumerated() { body(image, maps[row]) }
      }
    }
  }
}
