import Attribution
import Autodiff
import Files
import Images
import Kernels
import Models
import Networks
import Randomness

/// The fit of a localizer's last layer, while all layers before it are constant. It learns from masks and boxes or, if
/// the dataset has none, from the attention of the network.
package struct LocalizerFit {
  /// A linear layer gains nothing from more images and cells.
  private static let maxImageCount = 400
  private static let maxCellCount = 32_000

  /// The number of images whose attention is used. Each takes a pass of the network, since features do not contain it.
  /// On the validation images of Waterbirds, 8, 16 and 32 did equally well.
  package static let attendedImageCount = 12

  /// The fractions of the cells that count as the object, since they get the most attention, and as the background,
  /// since they get the least. A larger background would spoil large objects.
  private static let attendedFraction = 0.1
  private static let ignoredFraction = 0.3

  /// The log-odds by which these cells overstate the object, since what is next to it resembles them too, and the
  /// penalty per channel for such noisy targets. Both were chosen on the validation images of Waterbirds and on
  /// photographs of leaves, whose regions get holes with a larger excess or a smaller penalty.
  private static let attentionExcess: Float = 0.5
  private static let attentionPenalty: Float = 2.5e-3

  /// The penalty for masks, chosen by the Dice coefficient of the crops on the folds of the tasks in
  /// `cluster/evidence.md`. With a tenth of it, localizers that learn from other patients disagree more, and the second
  /// pass sees that as noise.
  private static let maskPenalty: Float = 1e-2

  /// A network that ends with a localizer, whose last layer is not used.
  private let network: FittedNetwork

  private let sets: ImageSets
  private let maskFraction: Double
  private let seed: UInt64
  private let batch: (_ positions: [Int]) throws -> ImageBatch

  /// Whether the mask at each position of the dataset is used.
  private let isUsed: [Bool]

  /// - Parameters:
  ///   - maskFraction: see `MitigationSettings.maskFraction`.
  ///   - batch: returns the images at some positions; see `ImageSets.positions(of:)`.
  package init(
    _ network: FittedNetwork, sets: ImageSets, maskFraction: Double, seed: UInt64,
    batch: @escaping (_ positions: [Int]) throws -> ImageBatch
  ) {
    self.network = network
    self.sets = sets
    self.maskFraction = maskFraction
    self.seed = seed
    self.batch = batch
    isUsed = sets.usedMasks(fraction: maskFraction, seed: seed)
  }

  /// Returns the localizer that is fitted to some images.
  /// - Parameter positions: the positions of these images; `nil` for the training images.
  /// - Throws: `HeatsweepError` if none of them has a mask, unless the attention can replace masks.
  package func localizer(learningFrom positions: [Int]? = nil) throws -> RegionLocalizer {
    let learnsFromAttention = sets.training.format.segments.isEmpty && network.network.hasAttentionOverFeatureMap
    let examples = try learnsFromAttention ? attentionExamples(at: positions) : maskExamples(at: positions)
    return RegionLocalizer(network, learning: examples)
  }

  /// The training images, and the other slices of their volumes.
  private var trainingPositions: [Int] {
    let training = sets.positions(of: .training)
    guard sets.training.format.hasVolumes, !sets.training.patientIndices.isEmpty else { return training }
    let patients = Set(sets.training.patientIndices)
    let others = isUsed.indices.filter { position in
      let image = sets.image(at: position)
      return !image.isUsed(0, for: .training) && !image.hasMask[0] && patients.contains(image.patientIndices[0])
    }
    return training + others
  }

  /// Returns cells of some images with what their masks and boxes show.
  /// - Parameter positions: the positions of these images; `nil` for the training images.
  /// - Throws: `HeatsweepError` if none of them has a mask.
  package func maskExamples(at positions: [Int]? = nil) throws -> CellExamples {
    let candidates = (positions ?? trainingPositions).filter { isUsed[$0] }
    guard !candidates.isEmpty else {
      throw HeatsweepError("no training image has a mask to learn the region from; add masks, or use more images")
    }
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "locator"))
    let chosen = random.permutation(of: candidates.count).prefix(Self.maxImageCount).map { candidates[$0] }
    let geometry = geometry
    let cellsPerImage = min(geometry.cellCount, Self.maxCellCount / chosen.count)
    let regions = MaskRegions(sets.training.format)
    let downsampling = AreaDownsampling(geometry)
    let classCount = 1 + regions.count
    return try examples(at: chosen, penalty: Self.maskPenalty) { batch in
      try batch.images().map { image in
        let fractions = regions.fractions(of: image.mask(of: 0), downsampling)
        return random.permutation(of: geometry.cellCount).prefix(cellsPerImage).map { cell in
          (cell, fractions[cell * classCount..<(cell + 1) * classCount])
        }
      }
    }
  }

  /// Returns the cells that get the most and the least attention in a few images. A transformer attends to the
  /// object in coarse spots, which a localizer completes to whole objects.
  /// - Parameter positions: the positions of the images to sample from; `nil` for the training images.
  /// - Precondition: the network `hasAttentionOverFeatureMap`.
  package func attentionExamples(at positions: [Int]? = nil) throws -> CellExamples {
    let candidates = positions?.filter { sets.image(at: $0).isUsed(0, for: .training) } ?? sets.positions(of: .training)
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "locator"))
    let chosen = random.permutation(of: candidates.count).prefix(Self.attendedImageCount).map { candidates[$0] }
    let cellCount = Double(geometry.cellCount)
    let regionCount = MaskRegions(sets.training.format).count
    let object = [0] + [Float](repeating: 1 / Float(regionCount), count: regionCount)
    let background = [1] + [Float](repeating: 0, count: regionCount)
    let penalty = Self.attentionPenalty * Float(network.network.layers[inputIndex].shape[2])
    return try examples(at: chosen, penalty: penalty, excess: Self.attentionExcess) { batch in
      network.network.lastAttention(try batch.pixels(for: network.network), network.parameters).map { attention in
        let cells = attention.indices.sorted { attention[$0] > attention[$1] }
        let attended = cells.prefix(Int((Self.attendedFraction * cellCount).rounded(.up)))
        let ignored = cells.suffix(Int((Self.ignoredFraction * cellCount).rounded(.up)))
        return attended.map { ($0, object[...]) } + ignored.map { ($0, background[...]) }
      }
    }
  }

  private var inputIndex: Int {
    guard let index = network.localizerInputIndex else {
      preconditionFailure("\(network.network.name) has no localizer")
    }
    return index
  }

  private var geometry: MapGeometry {
    guard let geometry = network.network.mapGeometry(ofLayer: Network.localizerLayer) else {
      preconditionFailure("\(network.network.name) has no localizer")
    }
    return geometry
  }

  /// - Parameters:
  ///   - penalty: see `CellExamples.penalty`.
  ///   - excess: see `CellExamples.append`.
  ///   - cells: returns some cells of each image of a batch, with their targets.
  private func examples(
    at positions: [Int], penalty: Float, excess: Float = 0,
    cells: (ImageBatch) throws -> [[(cell: Int, target: ArraySlice<Float>)]]
  ) throws -> CellExamples {
    var examples = CellExamples(penalty: penalty)
    for range in ImageBatch.ranges(positions.count, for: [network]) {
      let batch = try batch(Array(positions[range]))
      let maps = try batch.output(of: inputIndex, in: network)
      let channels = maps.shape[3]
      let features = maps.array
      for (row, cells) in try cells(batch).enumerated() {
        for (cell, target) in cells {
          let first = (row * maps.shape[1] * maps.shape[2] + cell) * channels
          examples.append(features[first..<first + channels], target: target, excess: excess)
        }
      }
    }
    return examples
  }
}
