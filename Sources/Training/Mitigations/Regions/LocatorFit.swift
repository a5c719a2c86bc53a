import Attribution
import Autodiff
import Files
import Images
import Kernels
import Networks
import Randomness

/// The fit of a locator's last layer to masks, while all layers before it are constant.
package struct LocatorFit {
  /// A linear layer gains nothing from more images, cells and iterations.
  private static let maxImageCount = 400
  private static let maxCellCount = 32_000
  private static let maxIterations = 40

  /// The weight of the penalty, chosen by the Dice coefficient of the crops on the folds of the tasks in
  /// `cluster/evidence.md`. With a tenth of it, locators that learn from other patients disagree more, and the second
  /// pass sees that as noise.
  private static let penalty: Float = 1e-2

  /// A network that ends with a locator, whose last layer is not used.
  private let network: FittedNetwork

  private let sets: ImageSets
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
    self.seed = seed
    self.batch = batch
    isUsed = DatasetSplit.allCases.flatMap { split -> [Bool] in
      let images = sets.original[split]
      let masks = MitigationMasks(.inside, of: images, fraction: maskFraction, seed: seed, cache: .init())
      let masked = Set(masks.imagesWithMask)
      // The other slices of a volume with a mask show where the region is not.
      let patients = images.patientIndices
      let maskedPatients = Set(patients.isEmpty ? [] : masked.map { patients[$0] })
      return (0..<images.count).map { image in
        let isEmptySlice = images.format.hasVolumes && !patients.isEmpty && !images.hasMask[image]
        return masked.contains(image) || (isEmptySlice && maskedPatients.contains(patients[image]))
      }
    }
  }

  /// Returns the locator that is fitted to the training images.
  /// - Throws: `HeatsweepError` if none of them has a mask.
  package func locator() throws -> RegionLocator {
    RegionLocator(members: [RegionLocator.Member(network: try fitted(to: trainingPositions), seenImages: [])])
  }

  /// Returns the locator that all folds of a cross-validation share, or `locator()` if there are no folds.
  package func crossFittedLocator() throws -> RegionLocator {
    let halves = Dictionary(grouping: isUsed.indices) { sets.image(at: $0).fold(of: 0) % 2 }
    let positions = [0, 1].map { halves[$0] ?? [] }
    guard positions.allSatisfy({ $0.contains { isUsed[$0] } }) else { return try locator() }
    let members = try positions.map { positions in
      RegionLocator.Member(
        network: try fitted(to: positions), seenImages: positions.map { sets.image(at: $0).fingerprint(of: 0) }.sorted()
      )
    }
    return RegionLocator(members: members)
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

  private func fitted(to positions: [Int]) throws -> FittedNetwork {
    let candidates = positions.filter { isUsed[$0] }
    guard !candidates.isEmpty else {
      throw HeatsweepError("no training image has a mask to learn the region from; add masks, or use more images")
    }
    guard let geometry = network.network.mapGeometry(ofLayer: Network.locatorLayer),
      let inputIndex = network.locatorInputIndex
    else { preconditionFailure("\(network.network.name) has no locator") }
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "locator"))
    let chosen = random.permutation(of: candidates.count).prefix(Self.maxImageCount).map { candidates[$0] }
    let cellsPerImage = min(geometry.cellCount, Self.maxCellCount / chosen.count)
    let regions = MaskRegions(sets.training.format)
    let downsampling = AreaDownsampling(geometry)
    let classCount = 1 + regions.count
    var inputs: [Float] = []
    var targets: [Float] = []
    for range in ImageBatch.ranges(chosen.count) {
      let batch = try batch(Array(chosen[range]))
      let maps = try batch.output(of: inputIndex, in: network)
      let channels = maps.shape[3]
      let features = maps.array
      for (row, image) in try batch.images().enumerated() {
        let fractions = regions.fractions(of: image.mask(of: 0), downsampling)
        for cell in random.permutation(of: geometry.cellCount).prefix(cellsPerImage) {
          let first = (row * geometry.cellCount + cell) * channels
          inputs += features[first..<first + channels]
          targets += fractions[cell * classCount..<(cell + 1) * classCount]
        }
      }
    }
    let count = chosen.count * cellsPerImage
    let regression = LogisticRegression(
      inputs: Tensor([count, inputs.count / count], inputs), targets: Tensor([count, classCount], targets),
      penalty: Self.penalty, maxIterations: Self.maxIterations)
    let kernel = regression.kernel.reshaped(Shape([1, 1] + regression.kernel.shape.sizes))
    let weights = [Network.locatorKernel: kernel, Network.locatorBias: regression.bias]
    return FittedNetwork(
      network.network, network.parameters.replacing(weights), lastFrozenLayer: network.lastFrozenLayer)
  }
}
