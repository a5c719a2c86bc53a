import Autodiff
import Kernels

/// The layers from which heatmaps are computed.
extension Network {
  /// Returns the index of the layer that a name refers to (see `attributionLayers`), if it has pixels.
  package func index(ofLayer name: String) -> Int? {
    layers.lastIndex { $0.grid != nil && ($0.name == name || $0.name.hasPrefix(name + ".")) }
  }

  package var attributionLayerIndex: Int? { attributionLayers.first.flatMap(index(ofLayer:)) }

  /// Whether HiResCAM and Grad-CAM give identical maps, since a channel's gradient is the same at every position.
  package var hasIdenticalCAMs: Bool {
    guard let index = attributionLayerIndex else { return false }
    let following = layers[(index + 1)...]
    let isPooledGlobally = following.first?.operation as? AveragePool == .global && following.first?.inputs == [index]
    let isHeadLinear = following.dropFirst().allSatisfy {
      $0.operation is Reshaping || $0.operation is Dropout || $0.operation is Dense
    }
    let denseCount = following.count { $0.operation is Dense }
    return isPooledGlobally && isHeadLinear && denseCount == 1
  }

  /// Returns the geometry of a layer's maps; `nil` if the network has no layer of this name with pixels.
  package func mapGeometry(ofLayer layer: String) -> MapGeometry? {
    index(ofLayer: layer).flatMap { layers[$0].geometry }
  }

  /// Whether the logits depend on the pixels of a layer. If not, such as after the last attention of a transformer that
  /// classifies by its class token, all class activation maps of the layer are zero.
  package func logitsDepend(onPixelsOf layer: String) -> Bool {
    index(ofLayer: layer).map { layersWhosePixelsAffectLogits[$0] } ?? false
  }

  /// Whether each pixel of a layer is normalized before it is used, so that the logits do not depend on its scale.
  /// HiResCAM, which is their derivative with respect to that scale, is then zero.
  package func normalizesOutput(of layer: String) -> Bool {
    index(ofLayer: layer).map(normalizesOutput) ?? false
  }

  private func normalizesOutput(ofLayerAt index: Int) -> Bool {
    !consumers[index].isEmpty && consumers[index].allSatisfy { layers[$0].operation is LayerNormalization }
  }

  package func mapSize(ofLayer layer: String) -> (rows: Int, columns: Int)? {
    index(ofLayer: layer).flatMap { layers[$0].grid }.map { ($0.rows, $0.columns) }
  }

  /// The names of the layers with parameters and pixels, which error messages suggest as attribution layers.
  package var availableAttributionLayers: [String] {
    layers.filter { $0.grid != nil && !$0.localParameterDeclarations.isEmpty }.map(\.name)
  }

  /// Maps with fewer rows or columns are too coarse to localize a region.
  package static let minMapSize = 5

  var defaultAttributionLayer: String {
    let affectsLogits = layersWhosePixelsAffectLogits
    // The pixels of each layer that can be the default, otherwise `nil`.
    let grids = layers.enumerated().map { index, layer -> PixelGrid? in
      guard let grid = layer.grid, affectsLogits[index],
        !(layer.operation is MaxPool || layer.operation is AveragePool),
        // The usual choice in transformers with a class token: the normalization before the last attention.
        grid.leadingTokens == 0 || layer.operation is LayerNormalization,
        !normalizesOutput(ofLayerAt: index)
      else { return nil }
      return grid
    }
    let lastLarge = grids.lastIndex { $0.map { min($0.rows, $0.columns) >= Self.minMapSize } ?? false }
    let lastWithSeveralPixels = grids.lastIndex { $0.map { $0.rows * $0.columns > 1 } ?? false }
    var index = lastLarge ?? lastWithSeveralPixels ?? grids.lastIndex { $0 != nil }
    // An activation function outside of all modules belongs to no layer that can be selected in PyTorch. In DenseNet,
    // it follows `features`.
    if let last = index, layers[last].operation is Activation, !layers[last].name.contains("."),
      let input = layers[last].inputs.first, input >= 0, layers[input].name.contains(".")
    {
      index = input
    }
    guard let index else { return "" }
    // The shortest name that refers to the same layer, such as `conv5` for `conv5.relu`.
    let parts = layers[index].name.split(separator: ".", omittingEmptySubsequences: false)
    let shortenedNames = (1...parts.count).map { parts.prefix($0).joined(separator: ".") }
    return shortenedNames.first { self.index(ofLayer: $0) == index } ?? layers[index].name
  }
}
