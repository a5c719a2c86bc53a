import Autodiff
import Networks

/// The features by which a network describes a whole image: the mean over all positions of each channel that enters its
/// localizer or, without one, its head. A model computes these channels anyway.
package struct PooledFeatures: Codable, Sendable {
  /// The name of the layer that takes the channels. It has weights, so that it keeps its name in an ONNX file, unlike
  /// the reshapes before it.
  private let consumer: String

  /// The number of channels.
  package let count: Int

  /// Returns `nil` if the head takes the pixels, or has no dense layer or convolution.
  package init?(of network: Network) {
    guard let name = network.localizerInputIndex == nil ? network.firstHeadLayerName : Network.localizerLayer,
      let index = network.inputIndex(ofLayer: name)
    else { return nil }
    let layer = network.layers[index]
    // A flattened map has the channels of the map.
    let isFlattened = (layer.operation as? Reshaping)?.isChannelsFirst == false && layer.shape.rank == 1
    consumer = name
    count = (isFlattened ? layer.inputShapes[0] : layer.shape).sizes.last ?? 1
  }

  /// Returns the index of the layer whose output is pooled; `nil` unless the features `fit` the network.
  package func layerIndex(in network: Network) -> Int? {
    network.inputIndex(ofLayer: consumer)
  }

  /// Returns the features of each image.
  /// - Precondition: they `fit` the network.
  package func values(in batch: ImageBatch, by fitted: FittedNetwork) throws -> [[Float]] {
    guard let index = layerIndex(in: fitted.network) else {
      preconditionFailure("\(fitted.network.name) has no layer \(consumer)")
    }
    let output = try batch.output(of: index, in: fitted)
    let positionCount = output.shape.count / batch.count / count
    return output.reshaped([batch.count, positionCount, count]).mean(axes: [1]).array.rows(ofLength: count)
  }

  /// Whether a network has these features, whose description may come from a file.
  func fits(_ network: Network) -> Bool {
    guard count > 0, let index = layerIndex(in: network) else { return false }
    return network.layers[index].shape.count.isMultiple(of: count)
  }
}

extension Network {
  /// Returns the index of the layer whose output a layer takes, before any dropout; `nil` if there is none.
  fileprivate func inputIndex(ofLayer name: String) -> Int? {
    guard var index = layers.last(where: { $0.name == name })?.inputs.first else { return nil }
    while index != Self.imagesIndex, layers[index].operation is Dropout {
      index = layers[index].inputs[0]
    }
    return index == Self.imagesIndex ? nil : index
  }
}
