import Attribution
import Autodiff
import Images
import Networks
import Studies

/// Generates attribution maps, upsampled to the size of the images and averaged over the target layers.
struct HeatmapGenerator {
  let kind: AttributionMethodKind
  private let method: any AttributionMethod
  private let network: Network
  private let explainer: Explainer

  /// One per target layer, or a single one.
  private let upsamplings: [BilinearUpsampling]

  init(_ kind: AttributionMethodKind, network: Network, parameters: Parameters) {
    self.kind = kind
    method = kind.method
    self.network = network
    explainer = Explainer(network, parameters)
    let geometries: [MapGeometry]
    if method is any ClassActivationMap {
      geometries = network.attributionLayers.compactMap(network.mapGeometry(ofLayer:))
    } else {
      geometries = [method.mapGeometry(in: network)]
    }
    upsamplings = geometries.map(BilinearUpsampling.init)
  }

  /// One map per image; `nil` for maps without a positive value.
  /// - Parameter outputs: those for the images at `indices`, which others may follow. The same applies to `classes`.
  func maps(_ images: ImageDataset, _ indices: [Int], outputs: Network.Outputs, classes: [Int]) -> [UpsampledMap?] {
    maps(outputs: outputs, classes: Array(classes.prefix(indices.count))) {
      images.tensor(indices, channels: network.imageChannels)
    }
  }

  /// Returns a map for each of `classes`, which belong to the first images of `outputs`.
  /// - Parameter pixels: returns these images, for methods that need them.
  func maps(outputs: Network.Outputs, classes: [Int], pixels: () -> Tensor) -> [UpsampledMap?] {
    guard !classes.isEmpty else { return [] }
    let maps: [Tensor]
    if let method = method as? any ClassActivationMap {
      // Reuses the forward pass of the classification, which may have started from stored features.
      maps = method.maps(of: outputs, classes: classes, isDifferentiable: false)
    } else {
      maps = [method.map(of: explainer, pixels(), classes: classes)]
    }
    let mapsByLayer = zip(maps, upsamplings).map { layerMaps, upsampling in
      let values = layerMaps.array
      let size = layerMaps.shape[1] * layerMaps.shape[2]
      return classes.indices.map { UpsampledMap(values[$0 * size..<($0 + 1) * size], upsampling: upsampling) }
    }
    return classes.indices.map { position in UpsampledMap(meanOf: mapsByLayer.map { $0[position] }) }
  }
}
