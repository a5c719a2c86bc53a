import Autodiff
import Images
import Kernels
import Models
import Networks

/// A dataset as input of a network in training: its pixels, or the precomputed features of frozen convolutions.
package struct ModelInput {
  package let images: ImageDataset

  /// The outputs of the frozen layers; `nil` if all layers are run.
  let features: FeatureSet?

  package init(_ images: ImageDataset, features: FeatureSet? = nil) {
    self.images = images
    self.features = features
  }

  /// Computes the inputs of a network's head for a few images, and keeps them in memory.
  init(headInputsOf batches: BatchedImages, in fitted: FittedNetwork) throws {
    let shape = fitted.network.headInputShape
    let count = batches.images.count
    var values: [Float] = []
    try batches.forEachBatch(for: [fitted]) { batch, _ in
      values += try batch.output(of: fitted.network.headInputIndex, in: fitted).array
    }
    let features = FeatureSet(.memory([Buffer(values)]), count: count, shape: shape, areHeadInputs: true)
    self.init(batches.images, features: features)
  }

  /// The input of a network for a batch, at the layer where its forward pass begins.
  package enum Values {
    case pixels(Tensor)
    case features(Tensor)
    case headInputs(Tensor)

    /// Runs the remaining layers.
    /// - Parameters:
    ///   - layers: the layers whose activations are returned, in addition to the attribution layers.
    ///   - training: `nil` for inference.
    func outputs(
      of network: Network, _ parameters: Parameters, layers: [String] = [], needsInputGradients: Bool = false,
      training: TrainingMode? = nil
    ) -> Network.Outputs {
      switch self {
      case .pixels(let pixels):
        network(pixels, parameters, layers: layers, needsInputGradients: needsInputGradients, training: training)
      case .features(let features):
        network.forwardFromFeatures(features, parameters, layers: layers, training: training)
      case .headInputs(let inputs): network.forwardFromHeadInput(inputs, parameters, training: training)
      }
    }
  }

  /// Reads the pixels or the features of some images.
  func load(_ indices: [Int], channels: Int) throws -> PendingTensor {
    try features?.load(indices) ?? images.load(indices, channels: channels)
  }

  /// Moves the pixels or the features of a batch to the default device.
  func values(_ loaded: PendingTensor) throws -> Values {
    let tensor = try loaded.tensor()
    guard let features else { return .pixels(tensor) }
    return features.areHeadInputs ? .headInputs(tensor) : .features(tensor)
  }

  /// The inputs of the network's head for all versions of all images, a row for each.
  func headInputs(of network: Network, _ parameters: Parameters) throws -> Tensor {
    if let features, features.areHeadInputs { return try features.tensor(0..<versionCount * images.count) }
    let rows = try ImageBatch.ranges(images.count, size: ImageBatch.size(for: [network])).flatMap { batch in
      let values =
        try features?.tensor(batch)
        ?? network.forwardFeatures(images.tensor(batch, channels: network.imageChannels), parameters)
      return network.headInput(fromFeatures: values, parameters).array
    }
    return Tensor([images.count, rows.count / images.count], rows)
  }

  /// Returns the index of the layer whose outputs these are.
  func layerIndex(in network: Network) -> Int {
    features.map { $0.areHeadInputs ? network.headInputIndex : network.featureLayerIndex } ?? Network.imagesIndex
  }

  /// The number of versions that each image has, one after the other; more than 1 if changed images are stored.
  var versionCount: Int { (features?.count ?? images.count) / images.count }
}
