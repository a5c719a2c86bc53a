import Autodiff
import Files
import ModelExchange
import Networks

/// Predicts where the regions of the masks are, with a network that has a `Network.regionLayer`.
package struct RegionLocalizer: Codable, Sendable {
  package let network: FittedNetwork

  /// Creates the localizer that a network contains; `nil` if it has none.
  package init?(in network: FittedNetwork) {
    guard network.localizerInputIndex != nil, network.network.mapGeometry(ofLayer: Network.regionLayer) != nil else {
      return nil
    }
    self.network = network
  }

  package init(from decoder: any Decoder) throws {
    guard let localizer = RegionLocalizer(in: try FittedNetwork(from: decoder)) else {
      throw WeightsError("the localizer has no map of regions")
    }
    self = localizer
  }

  package func encode(to encoder: any Encoder) throws {
    try network.encode(to: encoder)
  }

  /// Identifies the weights of the last layer, which depend on all earlier ones.
  package var digest: String {
    let hash = BLAKE2b()
    network.parameters[Network.localizerKernel].buffer.withBytes { hash.update($0) }
    return hash.hexDigest
  }

  private var regionLayer: (index: Int, geometry: MapGeometry) {
    guard let index = network.network.regionLayerIndex, let geometry = network.network.layers[index].geometry else {
      preconditionFailure("\(network.network.name) has no localizer")
    }
    return (index, geometry)
  }

  package func maps(in batch: ImageBatch) throws -> [RegionMap] {
    let (index, geometry) = regionLayer
    return RegionMap.all(in: try batch.output(of: index, in: network), geometry: geometry)
  }

  /// Adds the cells of the maps to the ONNX graph of some images: batch x 1 x rows x columns.
  func onnxMaps(of images: ONNXValue) -> (cells: ONNXValue, geometry: MapGeometry) {
    let (index, geometry) = regionLayer
    let all = network.onnxNetwork(on: images, through: index).output(of: index, in: .channelsFirst)
    return (all("Slice", [1], [Int.max], [1]).reduced("Sum", [1])("Clip", 0, 1), geometry)
  }
}
