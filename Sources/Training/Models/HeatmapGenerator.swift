import Attribution
import Autodiff
import Networks

/// Generates attribution maps, upsampled to the size of the images and averaged over the target layers.
struct HeatmapGenerator {
  private let method: any AttributionMethod

  private let explainer: Explainer

  /// The upsamplings of the maps: one per target layer, or a single one.
  private let upsamplings: [BilinearUpsampling]

  init(_ kind: AttributionMethodKind, network: Network, parameters: Parameters) {
    method = kind.method

    explainer = Explainer(network, parameters)
    let geometries: [MapGeometry]
    if method is any ClassActivationMap {
      geometries = network.attributionLayers.compactMap(network.mapGeometry(ofLayer:))
    } else {
      geometries = [method.mapGeometry(in: network)]
    }
    upsamplings = geometries.map(BilinearUpsampling.init)
  }

  /// Returns a map for each of `classes`, which belong to the first images of `outputs`; `nil` for a map without a
  /// positive value.
  /// - Parameter pixels: returns these images, for methods that need them.
  func maps(outputs: Network.Outputs, classes: [Int], pixels: () throws -> Tensor) rethrows -> [UpsampledMap?] {
    guard !classes.isEmpty else { return [] }
    let maps: [Tensor]
    if let method = method as? any ClassActivationMap {
      // Reuses the forward pass of the classification, which may have started from stored features.
      maps = method.maps(of: outputs, classes: classes, isDifferentiable: false)
    } else {
      maps = [method.map(of: explainer, try pixels(), classes: classes)]
    }
    let mapsByLayer = zip(maps, upsamplings).map { layerMaps, upsampling in
      let values = layerMaps.array
      let size = layerMaps.shape[1] * layerMaps.shape[2]
      return classes.indices.map { UpsampledMap(values[$0 * size..<($0 + 1) * size], upsampling: upsampling) }
    }
    return classes.indices.map { position in UpsampledMap(meanOf: mapsByLayer.map { $0[position] }) }
  }
}
