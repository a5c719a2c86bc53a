import Autodiff
import Files
import Foundation
import Kernels
import Networks
import Synchronization

/// A network with its weights.
package struct FittedNetwork: Sendable {
  package let network: Network

  /// The index of the last layer up to which other models have the same weights; `Network.imagesIndex` for none.
  package let lastFrozenLayer: Int

  // These indices are copied from `network`, which takes long to find them.
  package let featureLayerIndex: Int
  package let headInputIndex: Int
  package let localizerInputIndex: Int?

  private let weights: [(name: String, value: Value)]

  /// The number of `weights` that belong to each layer and the layers before it.
  private let weightCounts: [Int]

  /// The same object in all copies of this value, which then need no slow comparison.
  private let token = Token()

  private final class Token: Sendable {
    let id = UUID()

    /// The last layer that is known to have the same output in another network, by the ID of its token.
    let sharedLayers = Mutex<[UUID: Int]>([:])
  }

  /// - Parameter parameters: at least the parameters of the network.
  package init(_ network: Network, _ parameters: Parameters, lastFrozenLayer: Int = Network.imagesIndex) {
    var weights: [(name: String, value: Value)] = []
    weightCounts = network.layers.map { layer in
      weights += layer.parameterDeclarations.map { ($0.name, parameters[$0.name].value) }
      return weights.count
    }
    self.weights = weights
    self.network = network
    self.lastFrozenLayer = lastFrozenLayer
    featureLayerIndex = network.featureLayerIndex
    headInputIndex = network.headInputIndex
    localizerInputIndex = network.localizerInputIndex
  }

  /// The weights as constant tensors, which require no gradients.
  package var parameters: Parameters {
    Parameters(weights.map { ($0.name, Tensor($0.value.shape, $0.value.buffer.keptOnDefaultDevice)) })
  }

  package var hasFiniteWeights: Bool { weights.allSatisfy(\.value.buffer.isFinite) }

  /// Returns whether a layer has the same output in both networks, since they share all layers and weights up to it.
  package func sharesOutput(of layer: Int, with other: FittedNetwork) -> Bool {
    guard layer < min(network.layers.count, other.network.layers.count), network.identity == other.network.identity,
      network.layers[layer].name == other.network.layers[layer].name,
      network.layers[layer].shape == other.network.layers[layer].shape
    else { return false }
    if token === other.token || token.sharedLayers.withLock({ $0[other.token.id] ?? -1 }) >= layer { return true }
    let sharesWeights = weights[..<weightCounts[layer]].elementsEqual(other.weights[..<other.weightCounts[layer]]) {
      $0.value.buffer === $1.value.buffer
    }
    guard sharesWeights,
      Network.Description(network, through: layer) == Network.Description(other.network, through: layer)
    else { return false }
    token.sharedLayers.withLock { $0[other.token.id] = layer }
    return true
  }
}

/// Needs a `TensorTable` in the coder's `userInfo`.
extension FittedNetwork: Codable {
  private struct Stored: Codable {
    let layout: Network.Layout
    let lastFrozenLayer: Int

    /// The keys in the table of the weights whose keys are not their names.
    let keys: [String: String]
  }

  package init(from decoder: any Decoder) throws {
    let table = try TensorTable.of(decoder.userInfo)
    let stored = try Stored(from: decoder)
    let network = try stored.layout.network()
    let layers = Network.imagesIndex...network.layers.count - 1
    if let error = layers.error(for: stored.lastFrozenLayer, of: "lastFrozenLayer") { throw WeightsError(error) }
    let weights = try network.parameterDeclarations.map { declaration in
      let value = try table.value(stored.keys[declaration.name] ?? declaration.name, shape: declaration.shape)
      return (declaration.name, Tensor(value.shape, value.buffer))
    }
    self.init(network, Parameters(weights), lastFrozenLayer: stored.lastFrozenLayer)
  }

  package func encode(to encoder: any Encoder) throws {
    let table = try TensorTable.of(encoder.userInfo)
    var keys: [String: String] = [:]
    for (name, value) in weights {
      let key = table.add(value, name: name)
      if key != name { keys[name] = key }
    }
    try Stored(layout: Network.Layout(network), lastFrozenLayer: lastFrozenLayer, keys: keys).encode(to: encoder)
  }
}
