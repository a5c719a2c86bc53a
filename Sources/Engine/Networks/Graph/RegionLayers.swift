import Autodiff
import Kernels

/// Layers that predict where the regions of the masks are, and a head that pools the features of each region.
extension Network {
  /// The 1 x 1 convolution that gives each cell of the feature map a logit for the background and for each region.
  /// Its name seeds its initial weights, so that another name would change all results.
  package static let localizerLayer = "locator"

  /// The softmax of the localizer's logits.
  package static let regionLayer = "regions"

  /// The dense layer that takes the mean features of all regions.
  package static let regionClassifierLayer = "region_classifier"

  package static let localizerKernel = "\(localizerLayer)/kernel"
  package static let localizerBias = "\(localizerLayer)/bias"
  package static let localizerParameterNames = [localizerKernel, localizerBias]

  /// The index of the layer whose output the localizer takes, rows x columns x channels; `nil` without a localizer.
  package var localizerInputIndex: Int? {
    guard regionLayerIndex != nil else { return nil }
    return layers.last { $0.name == Self.localizerLayer }?.inputs.first
  }

  /// The index of `regionLayer`; `nil` without a localizer.
  package var regionLayerIndex: Int? {
    layers.lastIndex { layer in
      layer.name == Self.regionLayer && layer.operation is Softmax && layer.geometry != nil
    }
  }

  /// Returns the layers up to the last feature map, followed by a localizer. The output is rows x columns x (1 +
  /// `regionCount`): the probabilities that a cell shows the background and each region.
  /// - Throws: `NetworkError` if no layer has several cells.
  package func locating(regionCount: Int) throws -> Network {
    var network = try throughFeatureMap()
    let localizer = Convolution(filters: 1 + regionCount, window: Window(1), hasBias: true, initializer: .fanInUniform)
    try network.add(Self.localizerLayer, localizer)
    try network.add(Self.regionLayer, Softmax())
    return network
  }

  /// Returns the network with a head that classifies the weighted mean of the features in each predicted region.
  ///
  /// The weights are the squared probabilities, so that the many cells that are probably background add little.
  /// - Throws: `NetworkError` if no layer has several cells.
  package func poolingByRegions(regionCount: Int) throws -> Network {
    var network = try locating(regionCount: regionCount)
    let regionIndex = network.layers.count - 1
    let mapIndex = network.layers[regionIndex - 1].inputs[0]
    let map = network.layers[mapIndex].shape
    let cellCount = map[0] * map[1]
    let withoutBackground = StridedView(offset: 1, sizes: [cellCount, regionCount], strides: [1 + regionCount, 1])
    let probabilities = try network.add(
      "pooling_probabilities", Rearrangement(withoutBackground, shape: [cellCount, regionCount]))
    let squares = try network.add("pooling_squares", Arithmetic.multiply, [probabilities, probabilities])
    try network.add("pooling_sums", Reduction(.sum, axes: [0]))
    let sums = try network.add("pooling_divisors", Activation(.clip(1e-12, Float(cellCount))))
    let weights = try network.add("pooling_weights", Arithmetic(.divide), [squares, sums])
    let cells = try network.add("pooling_cells", Reshaping([cellCount, map[2]]), [mapIndex])
    try network.add("pooling_means", MatrixMultiplication(transposesLeft: true), [weights, cells])
    try network.add("pooling_features", Reshaping([regionCount * map[2]]))
    try network.add(Self.regionClassifierLayer, Dense(classCount, initializer: .nearZero))
    return network
  }

  /// Returns the layers up to the last feature map, as rows x columns x channels.
  /// - Throws: `NetworkError` if no layer has several cells.
  func throughFeatureMap() throws -> Network {
    let mapIndex = layers.lastIndex { layer in
      let isPooling = layer.operation is MaxPool || layer.operation is AveragePool
      return layer.dependsOnImage && !isPooling && (layer.geometry?.cellCount ?? 0) > 1
    }
    guard let mapIndex, let grid = layers[mapIndex].grid, let channels = layers[mapIndex].shape.sizes.last else {
      throw NetworkError("\(name) has no feature map larger than 1 x 1, which is needed to locate regions")
    }
    var network = prefix(through: mapIndex)
    if layers[mapIndex].shape.rank == 2 {
      let patches = StridedView(
        offset: grid.leadingTokens * channels, sizes: [grid.rows * grid.columns, channels], strides: [channels, 1])
      try network.add("feature_map", Rearrangement(patches, shape: [grid.rows, grid.columns, channels]))
    }
    return network
  }

  /// Returns the layers up to an index, with the same features and target layers as far as they are among these.
  package func prefix(through index: Int) -> Network {
    var network = removingLayers(after: index)
    network.inputNormalization = inputNormalization
    network.settings.bfloat16LayerCount = min(settings.bfloat16LayerCount, index + 1)
    network.settings.int16LayerCount = settings.int16LayerCount.map { min($0, index + 1) }
    network.settings.maxFeatureLayerIndex = featureLayerIndex
    let remaining = attributionLayers.filter { network.index(ofLayer: $0) != nil }
    network.attributionLayers = remaining.isEmpty ? network.attributionLayers : remaining
    return network
  }
}
