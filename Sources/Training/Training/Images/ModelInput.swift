import Autodiff
import Images
import Networks

/// A dataset as input of a network: its pixels, or the precomputed features of frozen convolutions.
package struct ModelInput {
  package let images: ImageDataset

  /// `nil` if all layers are run.
  private let features: FeatureSet?

  /// The same images on the default device; `nil` if it is the CPU or has not enough memory.
  let resident: ResidentImages?

  package init(_ images: ImageDataset, features: FeatureSet? = nil, resident: ResidentImages? = nil) {
    self.images = images
    self.features = features
    self.resident = resident
  }

  /// The network's outputs for the images at `indices`. With precomputed features, only the remaining layers are run,
  /// and `layers`, `needsInputGradients` and `transform` have no effect.
  /// - Parameters:
  ///   - layers: the layers whose activations are returned, in addition to the attribution layers.
  ///   - training: `nil` for inference.
  func outputs(
    of network: Network, _ parameters: Parameters, _ indices: some Collection<Int>, layers: [String] = [],
    needsInputGradients: Bool = false, training: TrainingMode? = nil, transform: (Tensor) -> Tensor = { $0 }
  ) throws -> Network.Outputs {
    if let features {
      let values = try features.tensor(indices)
      return features.areHeadInputs
        ? network.forwardFromHeadInput(values, parameters, training: training)
        : network.forwardFromFeatures(values, parameters, training: training)
    }
    let channels = network.imageChannels
    let pixels = resident?.tensor(indices, channels: channels) ?? images.tensor(indices, channels: channels)
    return network(
      transform(pixels), parameters, layers: layers, needsInputGradients: needsInputGradients, training: training)
  }
}
