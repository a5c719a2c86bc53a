import Autodiff
import Kernels
import Networks

/// A network that predicts where the regions of the masks are, with its weights.
package struct RegionLocator: Sendable {
  /// It ends with `Network.regionLayer`.
  package let network: Network

  private let weights: [(name: String, value: Value)]

  /// Creates the locator that a network contains; `nil` if it has none.
  package init?(in network: Network, _ parameters: Parameters) {
    guard let index = network.regionLayerIndex, let prefix = try? network.prefix(through: index) else { return nil }
    self.network = prefix
    weights = prefix.parameterDeclarations.map { ($0.name, parameters[$0.name].value) }
  }

  package var parameters: Parameters {
    Parameters(weights.map { ($0.name, Tensor($0.value.shape, $0.value.buffer)) })
  }

  /// Returns the map of each image.
  /// - Parameters:
  ///   - input: the output of a layer for a batch.
  ///   - layer: its index; by default, the input is the images, from -1 (black) to 1 (white).
  package func maps(from input: Tensor, after layer: Int = Network.imagesIndex) -> [RegionMap] {
    let last = network.layers.count - 1
    let output = network.output(of: last, input, after: layer, parameters)
    return RegionMap.all(in: output, geometry: network.layers[last].geometry ?? network.imageGeometry)
  }

  /// Returns each image of a batch reduced to its predicted region: batch x height x width x channels.
  package func cropping(_ images: Tensor) -> Tensor {
    RegionCrop.apply(maps(from: images).map(RegionCrop.init), to: images)
  }
}
