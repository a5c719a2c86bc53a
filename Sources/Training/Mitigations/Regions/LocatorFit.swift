import Attribution
import Autodiff
import Files
import Images
import Kernels
import Networks
import Randomness

/// The fit of a locator's last layer to masks, while all layers before it are constant.
struct LocatorFit {
  /// A linear layer gains nothing from more images and cells.
  private static let maxImageCount = 400
  private static let maxCellCount = 32_000

  private static let penalty: Float = 1e-3
  private static let batchSize = 10

  /// An image with a mask.
  struct Sample {
    /// In the dataset; see `ImageSets.positions(of:)`.
    let position: Int

    /// Returns the mask, height x width.
    let mask: () -> [UInt8]
  }

  let network: Network
  let regions: MaskRegions

  /// Returns the locator's kernel and bias by their names.
  /// - Throws: `HeatsweepError` if there are no samples.
  func weights(for samples: [Sample], of model: some UntrainedModel) throws -> [String: Tensor] {
    guard !samples.isEmpty else {
      throw HeatsweepError("no training image has a mask to learn the region from; add masks, or use more images")
    }
    guard let geometry = network.mapGeometry(ofLayer: Network.locatorLayer) else {
      preconditionFailure("\(network.name) has no locator")
    }
    var random = RandomGenerator(seed: RandomGenerator.derive(model.imageSeed, "locator"))
    let chosen = random.permutation(of: samples.count).prefix(Self.maxImageCount).map { samples[$0] }
    let cellsPerImage = min(geometry.cellCount, Self.maxCellCount / chosen.count)
    let downsampling = AreaDownsampling(geometry)
    let classCount = 1 + regions.count
    var inputs: [Float] = []
    var targets: [Float] = []
    for start in stride(from: 0, to: chosen.count, by: Self.batchSize) {
      let batch = chosen[start..<min(start + Self.batchSize, chosen.count)]
      let maps = try model.locatorInputs(of: network, at: batch.map(\.position))
      let channels = maps.shape[3]
      let features = maps.array
      for (row, sample) in batch.enumerated() {
        let fractions = regions.fractions(of: sample.mask(), downsampling)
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
      scaling: .eachInput, penalty: Self.penalty)
    let kernel = regression.kernel.reshaped(Shape([1, 1] + regression.kernel.shape.sizes))
    return [Network.locatorKernel: kernel, Network.locatorBias: regression.bias]
  }
}

extension UntrainedModel {
  /// Returns the images of a split whose masks are used.
  /// - Parameter fraction: see `MitigationSettings.maskFraction`.
  func locatorSamples(of split: DatasetSplit, in sets: ImageSets, fraction: Double?) -> [LocatorFit.Sample] {
    let images = sets[split]
    let positions = sets.positions(of: split)
    let masks = MitigationMasks(.inside, of: images, fraction: fraction, seed: imageSeed, cache: .init())
    return masks.imagesWithMask.map { image in
      LocatorFit.Sample(position: positions[image]) { images.mask(of: image) }
    }
  }
}
