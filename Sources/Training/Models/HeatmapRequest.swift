import Attribution
import Autodiff
import Networks

/// The heatmaps of one method for the first images of a batch.
package struct HeatmapRequest {
  package let method: AttributionMethodKind

  /// The class to explain in each of these images.
  package let classes: [Int]

  package init(_ method: AttributionMethodKind, classes: [Int]) {
    self.method = method
    self.classes = classes
  }

  /// Returns a map for each of `classes`, upsampled to the size of the images and averaged over the target layers;
  /// `nil` for a map without a positive value.
  /// - Parameter pixels: returns the first images of `outputs`, for methods that need them.
  func maps(
    of network: Network, _ parameters: Parameters, outputs: Network.Outputs, pixels: () throws -> Tensor
  ) rethrows -> [UpsampledMap?] {
    guard !classes.isEmpty else { return [] }
    let method = method.method
    let maps: [Tensor]
    let geometries: [MapGeometry]
    if let method = method as? any ClassActivationMap {
      // Reuses the forward pass of the classification, which may have started from stored features.
      maps = method.maps(of: outputs, classes: classes, isDifferentiable: false)
      geometries = network.attributionLayers.compactMap(network.mapGeometry(ofLayer:))
    } else {
      maps = [method.map(of: Explainer(network, parameters), try pixels(), classes: classes)]
      geometries = [method.mapGeometry(in: network)]
    }
    let mapsByLayer = zip(maps, geometries.map(BilinearUpsampling.init)).map { layerMaps, upsampling in
      let values = layerMaps.array
      let size = layerMaps.shape[1] * layerMaps.shape[2]
      return classes.indices.map { UpsampledMap(values[$0 * size..<($0 + 1) * size], upsampling: upsampling) }
    }
    return classes.indices.map { position in UpsampledMap(meanOf: mapsByLayer.map { $0[position] }) }
  }
}
