import Attribution
import Autodiff
import Images
import Mitigations
import Networks

/// A dataset as input of a network: its pixels, or the precomputed features of frozen convolutions.
package struct ModelInput {
  package let images: ImageDataset

  /// `nil` if all layers are run.
  private let features: FeatureSet?

  /// The same images on the default device; `nil` if it is the CPU or has not enough memory.
  let resident: ResidentImages?

  /// The images before they were cropped, and what a first pass has found in them.
  struct Uncropped {
    let images: ImageDataset
    let maps: [RegionMap]
    let locator: RegionLocator
  }

  /// `nil` unless `images` are crops.
  var uncropped: Uncropped?

  /// The images that the model as a whole takes.
  var originalImages: ImageDataset { uncropped?.images ?? images }

  package init(_ images: ImageDataset, features: FeatureSet? = nil, resident: ResidentImages? = nil) {
    self.images = images
    self.features = features
    self.resident = resident
  }

  /// The network's outputs for the images at `indices`. With precomputed features, only the remaining layers are run,
  /// and `needsInputGradients` and `transform` have no effect.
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
        : network.forwardFromFeatures(values, parameters, layers: layers, training: training)
    }
    let channels = network.imageChannels
    let pixels = resident?.tensor(indices, channels: channels) ?? images.tensor(indices, channels: channels)
    return network(
      transform(pixels), parameters, layers: layers, needsInputGradients: needsInputGradients, training: training)
  }

  /// Returns the heatmap of one of `images` at its place in the original image.
  func placingInOriginal(_ map: UpsampledMap?, of image: Int) -> UpsampledMap? {
    guard let uncropped else { return map }
    return map?.changing(RegionCrop(uncropped.maps[image]).placingInImage)
  }

  /// The inputs of the network's head for the images at `indices`, a row per image.
  func headInputs(of network: Network, _ parameters: Parameters, _ indices: Range<Int>) throws -> [[Float]] {
    let inputs: Tensor
    if let features {
      let values = try features.tensor(indices)
      inputs = features.areHeadInputs ? values : network.headInput(fromFeatures: values, parameters)
    } else {
      let pixels = images.tensor(indices, channels: network.imageChannels)
      inputs = network.output(of: network.headInputIndex, pixels, parameters)
    }
    return inputs.array.rows(ofLength: inputs.shape.count / indices.count)
  }

  /// The number of versions that each image has, one after the other; more than 1 if changed images are stored.
  var versionCount: Int { (features?.selectedCount ?? images.count) / images.count }
}
