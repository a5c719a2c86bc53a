import Attribution
import Autodiff
import Images
import Kernels
import Models
import Networks
import Randomness

/// A sample of the background cells of some images in a frozen network, from which their covariance is estimated.
struct BackgroundSample {
  private static let maxImageCount = 1000
  private static let maxCellCount = 16_000

  let input: BatchedImages
  let network: FittedNetwork
  let seed: UInt64

  /// Returns the covariance of the features that the head pools, channels x channels; `nil` without background cells.
  /// - Precondition: the network has a localizer.
  func covarianceOutsidePredictedRegions() throws -> Tensor? {
    guard let localizer = RegionLocalizer(in: network), let layer = network.localizerInputIndex else {
      preconditionFailure("\(network.network.name) has no localizer")
    }
    let cellsPerImage = Self.maxCellCount / min(input.images.count, Self.maxImageCount)
    return try covariance(in: Array(0..<input.images.count), width: network.network.layers[layer].shape[2]) {
      indices, random in
      let batch = input.batch(indices)
      let output = try batch.output(of: layer, in: network)
      let features = output.array
      let channels = output.shape[3]
      return try localizer.maps(in: batch).enumerated().flatMap { image, map in
        let cells = map.backgroundCells
        return random.permutation(of: cells.count).prefix(cellsPerImage).flatMap { index in
          features[((image * map.geometry.cellCount + cells[index]) * channels)...].prefix(channels)
        }
      }
    }
  }

  /// Returns the covariance of what the cells outside the masks add to the input of the head, as a mean over the layers
  /// of a loss: inputs x inputs; `nil` without such cells.
  func covariance(for loss: VarianceLoss, outside masks: MitigationMasks) throws -> Tensor? {
    let layers = loss.layers.isEmpty ? network.network.attributionLayers : loss.layers
    let hasMask = masks.masks(of: Array(masks.isUsed.indices)).hasMask
    let masked = masks.isUsed.indices.filter { hasMask?[$0] ?? true }
    let all = try layers.compactMap { layer in
      try covariance(in: masked, width: network.network.headInputShape.count) { indices, random in
        try contributions(of: layer, for: loss, outside: masks.masks(of: indices), &random)
      }
    }
    return all.isEmpty ? nil : all.total / Float(layers.count)
  }

  /// Returns a row x for some background cells of each image, such that w · x is the map of the head's weights w there.
  ///
  /// A map is linear in w, so that x is its gradient. That holds for any layer, and for any layers that follow it.
  private func contributions(
    of layer: String, for loss: VarianceLoss, outside masks: BatchMasks, _ random: inout RandomGenerator
  ) throws -> [Float] {
    guard let index = network.network.index(ofLayer: layer), let geometry = network.network.layers[index].geometry
    else { preconditionFailure("\(network.network.name) has no layer \(layer) with pixels") }
    let start = index < network.featureLayerIndex ? Network.imagesIndex : network.featureLayerIndex
    let (inputs, activations) = network.network.headInput(
      try input.batch(masks.indices).output(of: start, in: network), after: start, network.parameters, exposing: index)
    let weights = Tensor(repeating: 0, inputs.shape).asVariable
    let slopes = gradient(of: (inputs * weights).sum(), wrt: [activations], isDifferentiable: true)[0]
    let maps = loss.map(activations, slopes).reshaped([masks.indices.count, geometry.cellCount])

    let isBackground = VarianceLoss.backgroundCells(outside: masks.penalties(geometry)).array
    let cells = isBackground.rows(ofLength: geometry.cellCount).map { flags in
      random.permutation(of: flags.count).filter { flags[$0] > 0 }.prefix(Self.maxCellCount / Self.maxImageCount)
    }
    // Each image has weights of its own, so that one backward pass gives a cell of every image.
    return (0..<(cells.map(\.count).max() ?? 0)).flatMap { rank in
      let values = maps.gathered(columns: cells.map { rank < $0.count ? $0[rank] : 0 })
      let rows = gradient(of: values.sum(), wrt: [weights], isDifferentiable: false)[0].array
      return zip(cells, rows.rows(ofLength: inputs.shape[1])).flatMap { rank < $0.count ? $1 : [] }
    }
  }

  /// - Parameter rows: returns the cells of a batch of images, `width` values each.
  private func covariance(
    in images: [Int], width: Int, rows: ([Int], inout RandomGenerator) throws -> [Float]
  ) throws -> Tensor? {
    var random = RandomGenerator(seed: RandomGenerator.derive(seed, "background"))
    let chosen = random.permutation(of: images.count).prefix(Self.maxImageCount).sorted().map { images[$0] }
    var covariance = RunningCovariance()
    for range in ImageBatch.ranges(chosen.count, size: ImageBatch.size(for: [network.network], needsGradients: true)) {
      if input.isCancelled() { throw CancellationError() }
      let values = try rows(Array(chosen[range]), &random)
      if !values.isEmpty { covariance.add(Tensor([values.count / width, width], values)) }
    }
    return covariance.value
  }
}
