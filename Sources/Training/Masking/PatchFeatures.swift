import Autodiff
import DatasetSources
import Images
import Kernels
import Mitigations
import Models
import Networks
import Studies
import Training

/// The features that a pretrained vision transformer gives the patches of all images of a dataset. Patches that show
/// the same kind of thing, such as grass, have similar features in all images.
package struct PatchFeatures: Sendable {
  /// The name of the repository on the Hugging Face Hub that has the transformer's pretrained weights.
  package static let weightsRepository = "facebook/dinov2-small"

  /// The side of a DINOv2 patch in pixels.
  static let patchSize = 14

  /// The range of patches along a side: fewer give no usable outline, and the cost of attention grows quadratically.
  private static let patchCounts = 4...36

  package let sets: ImageSets

  /// The transformer, which ends with a localizer that is not fitted.
  let network: FittedNetwork

  /// The features by the position of the image; see `ImageSets.positions(of:)`.
  private let features: FeatureSet

  /// Returns the size of about `side` x `side` pixels that has the images' aspect ratio and consists of whole patches.
  package static func inputSize(for format: ImageFormat, side: Int) -> PixelSize {
    let scale = Double(side) / Double(format.pixelsPerImage).squareRoot()
    let sides = [format.height, format.width].map { length in
      let patchCount = Int((Double(length) * scale / Double(patchSize)).rounded())
      return min(max(patchCount, patchCounts.lowerBound), patchCounts.upperBound) * patchSize
    }
    return PixelSize(rows: sides[0], columns: sides[1])
  }

  /// Computes the features, or finds them in the cache, which shares them with the training of models.
  /// - Parameter transformer: a network that `hasAttentionOverFeatureMap`.
  /// - Throws: `NetworkError` if it has no map of patches.
  package init(
    _ sets: ImageSets, transformer: Network, parameters: Parameters, cache: FeatureCache,
    report: (String) throws -> Void = { _ in }
  ) throws {
    let locating = try transformer.locating(regionCount: MaskRegions(sets.training.format).count)
    let pretrained = PretrainedWeights(parameters.values(of: parameters.names))
    self.sets = sets
    // Only the features are worth a GPU. The editor runs the last layers on threads of its own.
    network = onCPU { FittedNetwork(locating, locating.initialParameters(seed: 0, pretrained: pretrained)) }
    features = try cache.features(
      of: .training, in: sets.trainingWithAll, network: transformer, parameters: parameters, isShared: true
    ) { try report($0.description) }
  }

  /// Computes the features with DINOv2.
  /// - Parameter format: see `Experiment.usedPrecision`.
  /// - Throws: `WeightsError` if the pretrained weights are missing.
  package init(_ sets: ImageSets, format: ProductFormat, cache: FeatureCache, report: (String) throws -> Void) throws {
    guard let architecture = Architecture(named: "dinov2_small"),
      let weights = HubWeights(repository: Self.weightsRepository)
    else { preconditionFailure("the names are valid") }
    let images = sets.training.format
    let size = PixelSize(rows: images.height, columns: images.width)
    var model = try onCPU { try weights.model(architecture, size: size, channels: images.channels) }
    model.network.round(to: format)
    try self.init(sets, transformer: model.network, parameters: model.parameters, cache: cache, report: report)
  }

  /// Returns the images at some positions, whose features are not computed again.
  func batch(at positions: [Int]) -> ImageBatch {
    ImageBatch(positions.map(sets.image(at:)), stored: Selection(features: features, positions: positions))
  }

  /// Returns the last features of the patches of each of some images: cells x channels. Their mean in the image is
  /// subtracted, since attention tells every patch of a mark that lies elsewhere.
  func patches(at positions: [Int]) throws -> [Tensor] {
    guard let layer = network.localizerInputIndex else { preconditionFailure("the network ends with a localizer") }
    let output = try batch(at: positions).output(of: layer, in: network)
    let maps = output - output.mean(axes: [1, 2], keepingAxes: true)
    return positions.indices.map {
      maps.sliced($0..<$0 + 1, axis: 0).reshaped([maps.shape[1] * maps.shape[2], maps.shape[3]])
    }
  }

  private struct Selection: StoredOutputs {
    let features: FeatureSet
    let positions: [Int]

    func output(of layer: Int, in network: FittedNetwork) throws -> Tensor? {
      layer == network.featureLayerIndex ? try features.tensor(positions) : nil
    }

    func after(_ step: any ImageStep) -> (any StoredOutputs)? {
      nil
    }
  }
}
