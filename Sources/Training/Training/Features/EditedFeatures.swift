import Autodiff
import Files
import Images
import Models
import Networks

/// Gives images that an evaluation has edited the features of frozen layers from the `FeatureCache`, before and after
/// the first step of a model. Their key is their pixels, so that all models that get the same images share them.
final class EditedFeatures {
  typealias Loader = (FeatureSource, FittedNetwork) throws -> FeatureSet

  /// Datasets of one image each.
  private let images: [ImageDataset]

  private let name: String
  private let load: Loader
  private var known: [(step: String?, network: FittedNetwork, set: FeatureSet)] = []

  init(of images: [ImageDataset], load: @escaping Loader) {
    self.images = images
    self.load = load
    let hash = BLAKE2b()
    for image in images {
      image.pixelDigest(of: 0).withUnsafeBytes { hash.update($0) }
    }
    name = "edited \(hash.hexDigest)"
  }

  /// Returns the stored outputs for some of the images.
  func outputs(of indices: Range<Int>) -> any StoredOutputs {
    Selection(indices: Array(indices), step: nil) { [self] in try set(by: $0, after: $1) }
  }

  private struct Selection: StoredOutputs {
    let indices: [Int]
    let step: (any ImageStep)?
    let features: (FittedNetwork, (any ImageStep)?) throws -> FeatureSet?

    func output(of layer: Int, in network: FittedNetwork) throws -> Tensor? {
      guard layer == network.featureLayerIndex, layer <= network.lastFrozenLayer else { return nil }
      return try features(network, step)?.tensor(indices)
    }

    func after(_ next: any ImageStep) -> (any StoredOutputs)? {
      step == nil ? Selection(indices: indices, step: next, features: features) : nil
    }
  }

  private func set(by network: FittedNetwork, after step: (any ImageStep)?) throws -> FeatureSet {
    let entry = known.first { $0.step == step?.identity && $0.network.sharesFeatures(with: network) }
    if let entry { return entry.set }
    let input = try step.map { try source(for: network.network, after: $0) } ?? source(for: network.network)
    let set = try load(input, network)
    known.append((step?.identity, network, set))
    return set
  }

  private func source(for network: Network) -> FeatureSource {
    FeatureSource(name: name, imageCount: images.count) { [images] indices in
      PendingTensor(stacking: indices.count, of: network.inputShape) {
        images[indices[$0]].pixels(of: 0, channels: network.imageChannels)
      }
    }
  }

  private func source(for network: Network, after step: any ImageStep) throws -> FeatureSource {
    // The features that the step needs are loaded first, since a worker claims only one file at a time.
    let inputs = try step.networks.map { (network: $0, set: try set(by: $0, after: nil)) }
    return FeatureSource(name: "\(name) \(step.identity)", imageCount: images.count) { [images] indices in
      let stored = Selection(indices: indices, step: nil) { fitted, earlierStep in
        earlierStep == nil ? inputs.first { $0.network.sharesFeatures(with: fitted) }?.set : nil
      }
      let batch = ImageBatch(indices.map { images[$0] }, stored: stored)
      return PendingTensor { try withExtendedLifetime(batch) { try batch.applying(step).pixels(for: network) } }
    }
  }
}

extension FittedNetwork {
  fileprivate func sharesFeatures(with other: FittedNetwork) -> Bool {
    featureLayerIndex >= 0 && featureLayerIndex == other.featureLayerIndex
      && sharesOutput(of: featureLayerIndex, with: other)
  }
}
