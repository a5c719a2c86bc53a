import Autodiff
import DatasetSources
import Images
import Kernels
import Mitigations
import Models
import Networks
import Randomness

/// Masks of the objects in images: the maps of a localizer, whose outlines are moved to the edges in the image.
///
/// The localizer learns from the masks and boxes of the dataset, or else from the attention of the transformer. Clicks
/// of a person teach it what is meant instead.
package struct ObjectMasks: Sendable {
  /// A position in an image that the user has marked as the object, or as its background.
  package struct Click: Sendable, Equatable {
    /// The index of the image among the images of all splits.
    package var image: Int

    /// A fraction of the image's height.
    package var row: Double

    /// A fraction of the image's width.
    package var column: Double

    package var isObject: Bool

    package init(image: Int, row: Double, column: Double, isObject: Bool) {
      self.image = image
      self.row = row
      self.column = column
      self.isObject = isObject
    }
  }

  /// What the localizer learns from besides the clicks.
  private enum Start {
    case drawnMasks, attention

    /// Nothing is marked, since a patch is rarely what models must ignore.
    case background

    /// Returns the weight of all its examples together, beside some clicks of the weight 1.
    func weight(besideClicks count: Int) -> Float {
      switch self {
      // Clicks are on the hardest patches. If they outweigh drawn masks, they make the masks worse.
      case .drawnMasks: 300
      // Attention is a guess, which in scans is mostly wrong. With 300, most first clicks had no effect.
      case .attention: max(30 / Float(count), 10)
      case .background: 2
      }
    }
  }

  /// The radius of the windows in which edges are found, in patches. With 1.4, masks leak into whatever has the same
  /// brightness: their IoU was about 0.1 lower for lungs and breast lesions, though 0.03 higher for horses.
  private static let edgeRadius = 0.6

  /// The size below which regions are removed, in patches.
  private static let minArea = 0.75

  /// The penalty on the squared weights, per channel of the features, beside the sum of the losses, in which a click
  /// has the weight 1. With an eighth of it, thirty clicks gave worse masks of pedestrians.
  private static let clickPenalty: Float = 0.08

  private let features: PatchFeatures
  private let start: Start

  /// The localizer's training examples besides the clicks.
  private let examples: CellExamples

  private var localizer: RegionLocalizer

  /// The positions of the images whose masks the localizer learns from, and of those with clicks.
  private let maskedPositions: [Int]
  private var clickedPositions: [Int] = []

  /// The positions of the images of the patients that all masks depend on, and on whom no model may be tested.
  package var examplePositions: Set<Int> {
    let examples = Set(maskedPositions + clickedPositions)
    return Set(features.sets.all.imagesByPatient.filter { !examples.isDisjoint(with: $0) }.joined())
  }

  /// Creates the masks without clicks.
  /// - Parameter marksObjects: if `false`, clicks mark something else, and nothing is marked without them.
  /// - Throws: `FileError` if the features cannot be read.
  package init(_ features: PatchFeatures, marksObjects: Bool = true) throws {
    let fit = LocalizerFit(features.network, sets: features.sets, maskFraction: 1, seed: 0, batch: features.batch)
    let sets = features.sets
    maskedPositions = marksObjects && !sets.training.format.masksMarkIrrelevantRegion ? sets.learnableMasks : []
    let hasObjectMasks = !maskedPositions.isEmpty
    let found = try hasObjectMasks ? fit.maskExamples(at: maskedPositions) : fit.attentionExamples()
    self.features = features
    start = !marksObjects ? .background : hasObjectMasks ? .drawnMasks : .attention
    examples = marksObjects ? found : found.asBackground
    localizer = RegionLocalizer(features.network, learning: examples)
  }

  /// Whether the masks without clicks are a guess from the transformer's attention.
  package var startsFromAttention: Bool { start == .attention }

  /// Returns the masks after some clicks, which replace all earlier ones.
  /// - Throws: `FileError` if the features cannot be read.
  package func corrected(by clicks: [Click]) throws -> ObjectMasks {
    var masks = self
    masks.clickedPositions = clicks.map(\.image)
    let network = features.network
    guard !clicks.isEmpty, let inputIndex = network.localizerInputIndex else {
      masks.localizer = RegionLocalizer(network, learning: examples)
      return masks
    }
    let otherWeight = start.weight(besideClicks: clicks.count)
    let totalWeight = otherWeight + Float(clicks.count)
    // The weights are scaled to a mean of 1, since the loss is a mean over the cells.
    let clickWeight = Float(examples.count + clicks.count) / totalWeight
    var all = examples.weighted(by: clickWeight * otherWeight / Float(examples.count))
    let regionCount = MaskRegions(features.sets.training.format).count
    for click in clicks {
      let map = try features.batch(at: [click.image]).output(of: inputIndex, in: network)
      let row = min(Int(click.row * Double(map.shape[1])), map.shape[1] - 1)
      let column = min(Int(click.column * Double(map.shape[2])), map.shape[2] - 1)
      let first = (row * map.shape[2] + column) * map.shape[3]
      let regions = [Float](repeating: click.isObject ? clickWeight / Float(regionCount) : 0, count: regionCount)
      all.append(map.array[first..<first + map.shape[3]], target: [click.isObject ? 0 : clickWeight] + regions)
    }
    let channels = network.network.layers[inputIndex].shape[2]
    all.penalty = max(examples.penalty, Self.clickPenalty * Float(channels) / totalWeight)
    masks.localizer = RegionLocalizer(network, learning: all)
    return masks
  }

  /// Returns whether each pixel of an image belongs to the object, height x width.
  /// - Parameter position: see `ImageSets.positions(of:)`.
  /// - Throws: `FileError` if the features cannot be read.
  package func mask(at position: Int) throws -> [Bool] {
    try masks(at: [position])[0]
  }

  /// Returns the `mask(at:)` of each of a few images.
  package func masks(at positions: [Int]) throws -> [[Bool]] {
    let maps = try localizer.maps(in: features.batch(at: positions))
    return Threads.map(maps.count) { mask(of: features.sets.image(at: positions[$0]), from: maps[$0]) }
  }

  private func mask(of image: ImageDataset, from predicted: RegionMap) -> [Bool] {
    let format = image.format
    let size = PixelSize(rows: format.height, columns: format.width)
    // Beyond this range, the log-odds say nothing about the position of edges.
    let scores = predicted.logOdds.map { min(max($0, -6), 6) }
    let grid = PixelSize(rows: predicted.geometry.rows.cellCount, columns: predicted.geometry.columns.cellCount)
    let patchSide = Double(size.rows) / Double(grid.rows)
    let filter = GuidedFilter(
      image.pixels(of: 0, channels: format.channels), channels: format.channels, size: size,
      radius: max(Int(Self.edgeRadius * patchSide), 1), smoothing: 1e-3)
    let map = filter(scores.resized(from: grid, to: size))
    return map.map { $0 > 0 }.withoutSpecks(width: size.columns, minArea: Int(Self.minArea * patchSide * patchSide))
  }
}

extension ImageSets {
  /// The positions of the images whose masks a localizer may learn from. With a single split, these are no test images.
  /// A cross-validation cannot test them, so they belong to at most a fifth of its patients.
  fileprivate var learnableMasks: [Int] {
    let hasMask = DatasetSplit.allCases.flatMap { self[$0].hasMask }
    guard !training.foldIndices.isEmpty else { return (0..<position(.test, 0)).filter { hasMask[$0] } }
    var random = RandomGenerator(seed: RandomGenerator.derive(0, "mask examples"))
    let patients = all.imagesByPatient
    let examples = patients.map { $0.filter { hasMask[$0] } }.filter { !$0.isEmpty }
    return random.permutation(of: examples.count).prefix(max(patients.count / 5, 1)).flatMap { examples[$0] }.sorted()
  }
}

extension [Float] {
  /// Returns an image at another size, by cubic interpolation.
  fileprivate func resized(from: PixelSize, to size: PixelSize) -> [Float] {
    func matrix(_ from: Int, _ to: Int) -> Tensor {
      Interpolation.Method.cubic.matrix(from: from, to: to)
    }

    let rows = matrixProduct(matrix(from.rows, size.rows), Tensor([from.rows, from.columns], self))
    return matrixProduct(rows, matrix(from.columns, size.columns), transposesRight: true).array
  }
}

extension [Bool] {
  /// Inverts connected regions, inside or outside, that are smaller than `minArea` pixels.
  fileprivate func withoutSpecks(width: Int, minArea: Int) -> [Bool] {
    var result = self
    for part in connectedParts(width: width) + inverted.connectedParts(width: width) where part.count < minArea {
      for pixel in part {
        result[pixel].toggle()
      }
    }
    return result
  }
}
