import Autodiff
import Kernels

/// An image classifier: a graph of layers from the images to the logits, without the weights (`Parameters`).
package struct Network: Sendable {
  package let name: String

  /// The shape of an image: rows x columns x channels.
  package let inputShape: Shape

  package private(set) var layers: [Layer] = []

  /// The layers from whose activations heatmaps are computed. Default: the last one of at least 5 x 5 pixels that is
  /// not a pooling layer; if all are smaller, the last one with several pixels. Names can be shortened to their first
  /// components: `layer4` is the last layer whose name starts with `layer4.`.
  package var attributionLayers: [String] {
    get { chosenAttributionLayers ?? [defaultAttributionLayer] }
    set { chosenAttributionLayers = newValue }
  }

  private var chosenAttributionLayers: [String]?

  /// Whether an `Architecture` has made the network. A file of its weights must then have no further ones.
  var isWholeModel = false

  /// The settings that determine the computation besides the layers.
  struct Settings: Codable, Sendable {
    var inputNormalization: InputNormalization?
    var firstTrainedLayerIndex: Int?

    /// Lets a network that was derived from another one share its stored features.
    var maxFeatureLayerIndex = Int.max

    /// See `rounding`.
    var bfloat16LayerCount = 0
    var int16LayerCount: Int?
  }

  var settings = Settings()

  /// The normalization of the images before the first layer; `nil` for none. The images range from -1 (black) to 1
  /// (white).
  package var inputNormalization: InputNormalization? {
    get { settings.inputNormalization }
    set { settings.inputNormalization = newValue }
  }

  /// The index of the first layer that is trained; `nil` if training starts at the head.
  package var firstTrainedLayerIndex: Int? {
    get { settings.firstTrainedLayerIndex }
    set { settings.firstTrainedLayerIndex = newValue }
  }

  /// The indices of the layers that use each layer's output, ascending.
  private(set) var consumers: [[Int]] = []

  package init(name: String, inputShape: Shape) {
    self.name = name
    self.inputShape = inputShape
  }

  package var imageHeight: Int { inputShape[0] }

  package var imageWidth: Int { inputShape[1] }

  package var imageChannels: Int { inputShape[2] }

  package var imageGeometry: MapGeometry { MapGeometry(height: imageHeight, width: imageWidth) }

  package var classCount: Int { layers.last?.shape.count ?? 0 }

  /// Maximum sizes, the last two per layer, since networks may come from untrusted files and peers.
  private static let limits = (layers: 10_000, elements: 1 << 28, parameters: 1 << 31)

  /// Stands for the images where the index of a layer is expected.
  package static let imagesIndex = -1

  /// Adds a layer and returns its index.
  /// - Parameters:
  ///   - inputs: indices of earlier layers, or `imagesIndex`. If empty, the last layer so far, or the images.
  ///   - aliases: the layer's names in the weights files of other libraries.
  @discardableResult
  package mutating func add(
    _ name: String, _ operation: some LayerOperation, _ inputs: [Int] = [], aliases: [String] = []
  ) throws -> Int {
    let inputs = inputs.isEmpty ? [layers.count - 1] : inputs
    guard !name.isEmpty, !layers.indices.contains(where: { layers[$0].name == name }) else {
      throw NetworkError("layer `\(name)`: the name is empty or not unique")
    }
    guard layers.count < Self.limits.layers, inputs.allSatisfy({ (-1..<layers.count).contains($0) }) else {
      throw NetworkError(
        "layer `\(name)`: expected at most \(Self.limits.layers) layers, each with earlier layers as inputs")
    }
    let sources = inputs.map { input -> LayerInput in
      guard input >= 0 else { return LayerInput(shape: inputShape, grid: PixelGrid(inputShape)) }
      return LayerInput(shape: layers[input].shape, grid: layers[input].grid)
    }
    let shapes = sources.map(\.shape)
    let sourceNames = inputs.map { $0 < 0 ? "the images" : "`\(layers[$0].name)`" }.joined(separator: " and ")
    do {
      let shape = try operation.outputShape(for: shapes)
      guard shape.sizes.allSatisfy({ (1...Self.limits.elements).contains($0) }),
        shape.sizes.productAsDouble <= Double(Self.limits.elements)
      else { throw NetworkError("the output of \(shape.text) elements is too large") }
      let declarations = operation.parameterDeclarations(for: shapes)
      let count = declarations.reduce(0.0) { $0 + $1.shape.sizes.productAsDouble }
      guard count <= Double(Self.limits.parameters) else { throw NetworkError("\(count) parameters are too many") }
      let grid = operation.pixelGrid(for: sources, shape)
      // A learned tensor takes only the batch size from its input.
      let variableInputs = operation is LearnedTensor ? [] : inputs.filter { $0 < 0 || layers[$0].dependsOnImage }
      let geometry = grid.map { grid in
        let geometries = variableInputs.map {
          $0 < 0 ? (imageGeometry, inputShape) : (layers[$0].geometry, layers[$0].shape)
        }
        return MapGeometry.output(of: operation, grid: grid, inputs: geometries, image: imageGeometry)
      }
      guard geometry?.hasValidStrides ?? true else { throw NetworkError("the product of all strides is out of range") }
      layers.append(
        Layer(
          name: name, aliases: aliases, operation: operation, inputs: inputs, inputShapes: shapes, shape: shape,
          grid: grid, geometry: geometry, dependsOnImage: !variableInputs.isEmpty,
          localParameterDeclarations: declarations))
    } catch let error as NetworkError {
      throw NetworkError("layer `\(name)` (\(operation.summary)) after \(sourceNames): \(error)")
    }
    for input in inputs where input >= 0 {
      consumers[input].append(layers.count - 1)
    }
    consumers.append([])
    return layers.count - 1
  }

  package struct Layer: Sendable {
    package let name: String
    package let aliases: [String]
    package let operation: any LayerOperation

    /// The indices of the layers whose outputs it uses, or `imagesIndex`.
    package let inputs: [Int]

    /// The shapes of the inputs for one image: rows x columns x channels, or units.
    package let inputShapes: [Shape]

    package let shape: Shape

    /// The pixels that the positions of the output belong to; `nil` if it has none.
    package let grid: PixelGrid?

    /// The positions of the pixels of `grid` in the image; `nil` if there is no grid.
    package let geometry: MapGeometry?

    /// Whether the layer's output depends on the image. It does not for learned tensors, such as position embeddings,
    /// and for what is computed from them alone.
    let dependsOnImage: Bool

    /// The parameters with names that are unique within the layer, such as `kernel`.
    let localParameterDeclarations: [ParameterDeclaration]

    /// The parameters with their names in the network, such as `conv1/kernel`.
    package var parameterDeclarations: [ParameterDeclaration] {
      localParameterDeclarations.map {
        ParameterDeclaration(name: "\(name)/\($0.name)", shape: $0.shape, initializer: $0.initializer, role: $0.role)
      }
    }

    package var multiplyAccumulates: Int { operation.multiplyAccumulates(for: inputShapes) }
  }
}

extension Network {
  package var parameterDeclarations: [ParameterDeclaration] { layers.flatMap(\.parameterDeclarations) }

  package var trainableParameterNames: [String] { trainableParameterNames(from: 0) }

  /// Returns `trained` and, unless batch normalization is frozen, the running statistics of the same layers.
  package func updatedParameterNames(trained: [String], freezesBatchNorm: Bool = false) -> [String] {
    let trained = Set(trained)
    return layers.flatMap { layer in
      let declarations = layer.parameterDeclarations
      let updatesStatistics = declarations.contains { trained.contains($0.name) } && !freezesBatchNorm
      return declarations.filter { trained.contains($0.name) || (updatesStatistics && $0.role == .runningStatistic) }
        .map(\.name)
    }
  }

  /// Returns the index of the first layer that has a name, or whose name starts with it and a dot; `nil` if there is
  /// none.
  package func firstIndex(ofLayer name: String) -> Int? {
    layers.firstIndex { $0.name == name || $0.name.hasPrefix(name + ".") }
  }

  package func trainableParameterNames(from index: Int) -> [String] {
    layers[index...].flatMap(\.parameterDeclarations).filter { $0.role == .trainable }.map(\.name)
  }

  /// Returns the first layers, without settings.
  func removingLayers(after index: Int) -> Network {
    var network = Network(name: name, inputShape: inputShape)
    network.layers = Array(layers[...index])
    network.consumers = consumers[...index].map { $0.filter { $0 <= index } }
    return network
  }
}
