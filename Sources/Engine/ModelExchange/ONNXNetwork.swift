import Autodiff
import Foundation
import Kernels
import Networks

/// The layers of a network in an `ONNXGraph`, with PyTorch's names and layout of the weights.
package struct ONNXNetwork {
  private let network: Network

  /// The normalized images, followed by the output of each layer in its `layout`.
  private var values: [ONNXValue]

  /// - Parameters:
  ///   - images: batch x channels x height x width, from -1 to 1.
  ///   - lastLayer: the index of the last layer that is added.
  package init(_ network: Network, _ parameters: Parameters, images: ONNXValue, through lastLayer: Int = .max) {
    self.network = network
    values = [Self.normalized(images, for: network)]
    let graph = images.graph
    let parameters = network.withIntegerKernels(parameters)
    let weightsByLayer = Dictionary(grouping: network.pyTorchTensors()) {
      $0.parameterName.split(separator: "/").dropLast().joined(separator: "/")
    }
    for (index, layer) in network.layers.enumerated() where index <= lastLayer {
      let layout = layout(of: index)
      let inputs = layer.inputs.map { output(of: $0, in: layout) }
      let weights = (weightsByLayer[layer.name] ?? []).map { tensor in
        let exported = tensor.exported(parameters[tensor.parameterName], layer.operation, layout)
        let bytes = exported.buffer.withBytes { Data($0) }
        return graph.add(initializer: .init(name: tensor.name, sizes: exported.shape.sizes, type: .float, bytes: bytes))
      }
      var results: [ONNXValue] = []
      for (step, op) in layer.operation.onnxOperators(for: layer.inputShapes, layout).enumerated() {
        graph.opsetVersion = max(graph.opsetVersion, op.opsetVersion)
        let source: [ONNXValue] =
          if let previous = results.last {
            op.alsoTakesLayerInput ? [inputs[0], previous] : [previous]
          } else {
            op.takesInputs ? inputs : []
          }
        let defaultWeights: [ONNXValue] = step == 0 ? weights : []
        let usedWeights: [ONNXValue] = op.parameters?.map { weights[$0] } ?? defaultWeights
        let parameters = usedWeights + op.constants.map { $0.value(for: images) }
        let operands = op.startsWithParameters ? parameters + source : source + parameters
        let name = step == 0 ? layer.name : "\(layer.name)/\(step)"
        results.append(graph.add(op.opType, operands, op.attributes.map { .init(name: $0, value: $1) }, name: name))
      }
      values += results.suffix(1)
    }
  }

  /// The output of the last layer, batch x classes.
  package var logits: ONNXValue { output(of: network.layers.count - 1, in: .channelsLast) }

  /// The input of the head, batch x units, in the order of `Network.headInput`.
  package var headInput: ONNXValue {
    let input = output(of: network.headInputIndex, in: .channelsLast)
    let next = network.headInputIndex + 1
    guard next < network.layers.count, let map = network.flattenedMapShape(beforeLayer: next) else { return input }
    return input("Reshape", [0, map[2], -1]).transposed("Flatten")
  }

  /// Returns the output of a layer, with the batch as its first axis.
  package func output(of index: Int, in target: ONNXLayout) -> ONNXValue {
    let rank = index < 0 ? 3 : network.layers[index].shape.rank
    guard rank > 1, layout(of: index) != target else { return values[index + 1] }
    let axes = target == .channelsLast ? [0] + Array(2...rank) + [1] : [0, rank] + Array(1..<rank)
    return values[index + 1]("Transpose", with: ["perm": .integers(axes)])
  }

  /// Returns the map of `HiResCAM` for each target layer, batch x 1 x rows x columns.
  /// - Parameter classes: 1 for the class to explain and otherwise 0, batch x classes.
  package func hiResCAMs(explaining classes: ONNXValue) -> [(map: ONNXValue, geometry: MapGeometry)] {
    network.attributionLayers.compactMap(network.index(ofLayer:)).compactMap { index in
      let layer = network.layers[index]
      guard let grid = layer.grid, let geometry = layer.geometry else { return nil }
      let activations = values[index + 1]
      let products = activations * logits.gradient(wrt: activations, cotangent: classes)
      let sums = products.reduced("Sum", [layout(of: index) == .channelsFirst ? 1 : -1])("Flatten")
      let cells = sums("Slice", [grid.leadingTokens], [grid.positionCount], [1])
      return (cells("Reshape", [-1, 1, grid.rows, grid.columns]), geometry)
    }
  }

  /// The order of the axes in which a layer's output is stored.
  private func layout(of index: Int) -> ONNXLayout {
    var index = index
    while index >= 0 {
      let layer = network.layers[index]
      if let layout = layer.operation.onnxLayout(for: layer.inputShapes) { return layout }
      index = layer.inputs[0]
    }
    return .channelsFirst
  }

  private static func normalized(_ images: ONNXValue, for network: Network) -> ONNXValue {
    let channels = network.imageChannels
    guard let normalization = network.inputNormalization, !normalization.isIdentity(channels: channels) else {
      return images
    }
    let (scales, offsets) = normalization.coefficients(channels: channels)
    let ordered =
      normalization.channelOrder == .bgr ? images("Gather", [2, 1, 0], with: ["axis": .integer(1)]) : images
    return ordered * images.graph.constant(scales, [channels, 1, 1]) + images.graph.constant(offsets, [channels, 1, 1])
  }
}

extension ONNXOperator.Constant {
  fileprivate func value(for images: ONNXValue) -> ONNXValue {
    switch self {
    case .float(let number): images.graph.constant([number], [])
    case .integers(let numbers): numbers.value(in: images.graph)
    case .matrix(let matrix): images.graph.constant(matrix.buffer.array, matrix.shape.sizes)
    case .sizesWithBatch(let sizes): images.sizes(0..<1)("Concat", sizes, with: ["axis": .integer(0)])
    }
  }
}

extension StoredTensor {
  /// Converts a parameter of an exported operator to PyTorch's layout, or to the layout of the value that it is
  /// combined with.
  fileprivate func exported(_ tensor: Tensor, _ operation: any LayerOperation, _ layout: ONNXLayout) -> Tensor {
    guard operation is Arithmetic || operation is LearnedTensor || operation is ParametricRelu else {
      return toFileLayout(tensor)
    }
    let rank = tensor.shape.rank
    return layout == .channelsLast || rank < 2 ? tensor : tensor.permuted([rank - 1] + Array(0..<rank - 1))
  }
}
