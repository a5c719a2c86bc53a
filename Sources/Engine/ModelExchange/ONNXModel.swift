import Autodiff
import Files
import Foundation
import Kernels
import Networks

/// A trained network as an ONNX model, with PyTorch's names and layout of the weights. It has opset 17 and IR version 8
/// unless a layer needs a newer opset. Input: `images` (N x channels x height x width). Outputs: `logits` (N x classes)
/// and `activations` of the first attribution layer (N x channels x rows x columns).
public struct ONNXModel {
  private let message: ProtobufMessage
  private let name: String

  /// - Parameter preprocessing: a NumPy expression of an image's pixels.
  public init(
    _ network: Network, _ parameters: Parameters, classNames: [String], preprocessing: String,
    metadata: [String: String] = [:]
  ) {
    precondition(classNames.count == network.classCount, "\(classNames.count) names of \(network.classCount) classes")
    let explanation = """
      A classifier trained by heatsweep. Images: \(preprocessing), in Float32; gray images are repeated over the \
      channels.
      """
    // The lowest possible version, since many programs cannot read new ones.
    let version =
      network.layers.flatMap { $0.operation.onnxOperators(for: $0.inputShapes, .channelsFirst) }.map(\.opsetVersion)
      .max() ?? 17
    // The fields of `ModelProto` (see `ONNXGraph`). Opset 21 needs IR version 10.
    var model: ProtobufMessage = [
      1: .integer(version > 17 ? 10 : 8), 2: .text("heatsweep"), 6: .text(explanation),
      8: .message([2: .integer(version)]),
      7: .message(ONNXGraph(network, parameters, preprocessing: preprocessing).message),
    ]
    let names = (try? JSONEncoder().encode(classNames)) ?? Data()
    let properties = [
      "classes": String(decoding: names, as: UTF8.self), "preprocessing": preprocessing,
      "attribution_layer": network.attributionLayers.joined(separator: ", "), "model": network.name,
    ].merging(InputNormalization.inception.metadata) { own, _ in own }.merging(metadata) { own, _ in own }
    // Sorted, so that the same model always gives the same bytes.
    for (key, value) in properties.sorted(by: { $0.key < $1.key }) {
      model.add(14, .message([1: .text(key), 2: .text(value)]))
    }
    message = model
    name = network.name
  }

  /// - Throws: `WeightsError` if the model exceeds 2 GB, the maximum of the format.
  public func encoded() throws -> Data {
    guard message.bytes.count < 1 << 31 else {
      throw WeightsError("\(name): too large for an ONNX file (maximum 2 GB)")
    }
    return message.bytes
  }

  /// Writes the file atomically.
  public func write(to url: URL) throws { try DurableFile.write(encoded(), to: url.path) }
}

/// The operators of a network from the images to the logits in execution order, and its constants. Field numbers:
/// https://github.com/onnx/onnx/blob/main/onnx/onnx.proto
private struct ONNXGraph {
  private enum ElementType: Int {
    case float = 1
    case int64 = 7
  }

  /// A `GraphProto`.
  private(set) var message: ProtobufMessage

  /// The names of the values that have been added in another layout.
  private var transposed: [String: String] = [:]

  private var hasBatchSize = false

  init(_ network: Network, _ parameters: Parameters, preprocessing: String) {
    message = [2: .text(network.name)]
    let attributionIndex = network.attributionLayerIndex
    declare(11, "images", network.inputShape.channelsFirst, "\(preprocessing), N x channels x height x width")
    declare(12, "logits", [network.classCount], "One per class, before softmax")
    if let attributionIndex, let grid = network.layers[attributionIndex].grid {
      let channels = network.layers[attributionIndex].shape.sizes.last ?? 1
      declare(
        12, "activations", [channels, grid.rows, grid.columns], "The output of `\(network.attributionLayers[0])`")
    }
    let weightsByLayer = Dictionary(grouping: network.pyTorchTensors()) {
      $0.parameterName.split(separator: "/").dropLast().joined(separator: "/")
    }
    let isImage = attributionIndex.map { index in
      network.layers[index].shape.rank == 3 && Self.layout(of: index, network) == .channelsFirst
    }
    let input = addNormalization(network)

    func outputName(_ index: Int) -> String {
      if index < 0 { return input }
      if index == attributionIndex, isImage == true { return "activations" }
      return index == network.layers.count - 1 ? "logits" : "\(network.layers[index].name)/output"
    }

    for (index, layer) in network.layers.enumerated() {
      let layout = Self.layout(of: index, network)
      let inputs = zip(layer.inputs, layer.inputShapes).map { input, shape in
        transposing(outputName(input), rank: shape.rank, from: Self.layout(of: input, network), to: layout)
      }
      let weights = (weightsByLayer[layer.name] ?? []).map { tensor in
        let exported = tensor.exported(parameters[tensor.parameterName], layer.operation, layout)
        addInitializer(tensor.name, exported.shape.sizes, .float, exported.buffer.withBytes { Data($0) })
        return tensor.name
      }
      let operators = layer.operation.onnxOperators(for: layer.inputShapes, layout)
      var previousOutput: String?
      for (step, op) in operators.enumerated() {
        let name = step == 0 ? layer.name : "\(layer.name)/\(step)"
        let constants = op.constants.enumerated().map { addConstant("\(name)/constant\($0.offset)", $0.element) }
        let source =
          previousOutput.map { op.alsoTakesLayerInput ? [inputs[0], $0] : [$0] } ?? (op.takesInputs ? inputs : [])
        let parameters = (op.parameters?.map { weights[$0] } ?? (step == 0 ? weights : [])) + constants
        previousOutput = addOperator(
          op.opType, op.startsWithParameters ? parameters + source : source + parameters,
          to: step == operators.count - 1 ? outputName(index) : "\(layer.name)/step\(step)", op.attributes, name: name)
      }
      if index == attributionIndex, isImage == false, let grid = layer.grid {
        addImage(
          of: outputName(index), grid, channels: layer.shape.sizes.last ?? 1, from: layout, rank: layer.shape.rank)
      }
    }
  }

  /// Declares a Float32 input (field 11) or output (field 12), whose first axis is the batch.
  private mutating func declare(_ field: Int, _ name: String, _ sizes: [Int], _ explanation: String) {
    var shape: ProtobufMessage = [1: .message([2: .text("N")])]
    for size in sizes { shape.add(1, .message([1: .integer(size)])) }
    let tensor: ProtobufMessage = [1: .integer(ElementType.float.rawValue), 2: .message(shape)]
    message.add(field, .message([1: .text(name), 2: .message([1: .message(tensor)]), 3: .text(explanation)]))
  }

  @discardableResult
  private mutating func addOperator(
    _ opType: String, _ inputs: [String], to output: String,
    _ attributes: KeyValuePairs<String, ONNXOperator.Attribute> = [:], name: String? = nil
  ) -> String {
    // A `NodeProto`, with attributes as `AttributeProto`. Field 20 is the type of an attribute.
    var node: ProtobufMessage = [3: .text(name ?? output), 4: .text(opType)]
    for input in inputs { node.add(1, .text(input)) }
    node.add(2, .text(output))
    for (name, value) in attributes {
      switch value {
      case .integer(let number): node.add(5, .message([1: .text(name), 3: .integer(number), 20: .integer(2)]))
      case .float(let number): node.add(5, .message([1: .text(name), 2: .float(number), 20: .integer(1)]))
      case .text(let text): node.add(5, .message([1: .text(name), 4: .text(text), 20: .integer(3)]))
      case .integers(let numbers): node.add(5, .message([1: .text(name), 8: .integers(numbers), 20: .integer(7)]))
      }
    }
    message.add(1, .message(node))
    return output
  }

  private mutating func addConstant(_ name: String, _ constant: ONNXOperator.Constant) -> String {
    switch constant {
    case .float(let number): addNumbers(name, [], [number])
    case .integers(let numbers): addIntegers(name, numbers)
    case .matrix(let matrix): addNumbers(name, matrix.shape.sizes, matrix.buffer.array)
    case .sizesWithBatch(let sizes):
      if !hasBatchSize {
        // The batch size is the first element of the images' shape.
        addOperator("Shape", ["images"], to: "batch_size", ["start": .integer(0), "end": .integer(1)])
        hasBatchSize = true
      }
      addIntegers("\(name)/sizes", sizes)
      addOperator("Concat", ["batch_size", "\(name)/sizes"], to: name, ["axis": .integer(0)])
    }
    return name
  }

  /// Adds numbers as a `Constant` operator, so that the weights are the only initializers of type Float32.
  private mutating func addNumbers(_ name: String, _ sizes: [Int], _ values: [Float]) {
    let bytes = values.map(\.bitPattern.littleEndian).withUnsafeBytes { Data($0) }
    let tensor: ProtobufMessage = [1: .integers(sizes), 2: .integer(ElementType.float.rawValue), 9: .data(bytes)]
    let attribute: ProtobufMessage = [1: .text("value"), 5: .message(tensor), 20: .integer(4)]
    message.add(1, .message([2: .text(name), 3: .text(name), 4: .text("Constant"), 5: .message(attribute)]))
  }

  private mutating func addIntegers(_ name: String, _ values: [Int]) {
    addInitializer(name, [values.count], .int64, values.map { Int64($0).littleEndian }.withUnsafeBytes { Data($0) })
  }

  /// The format requires little endian, the byte order of all supported machines.
  private mutating func addInitializer(_ name: String, _ sizes: [Int], _ type: ElementType, _ bytes: Data) {
    message.add(5, .message([1: .integers(sizes), 2: .integer(type.rawValue), 8: .text(name), 9: .data(bytes)]))
  }

  /// The order of the axes in which a layer's output is stored.
  private static func layout(of index: Int, _ network: Network) -> ONNXLayout {
    var index = index
    while index >= 0 {
      let layer = network.layers[index]
      if let layout = layer.operation.onnxLayout(for: layer.inputShapes) { return layout }
      index = layer.inputs[0]
    }
    return .channelsFirst
  }

  /// Adds a transpose if a value is needed in another layout than its own.
  private mutating func transposing(
    _ name: String, rank: Int, from layout: ONNXLayout, to target: ONNXLayout
  ) -> String {
    guard rank > 1, layout != target else { return name }
    if let known = transposed[name] { return known }
    let isLast = target == .channelsLast
    let axes = isLast ? [0] + Array(2...rank) + [1] : [0, rank] + Array(1..<rank)
    let result = addOperator(
      "Transpose", [name], to: "\(name)/\(isLast ? "channels_last" : "channels_first")", ["perm": .integers(axes)])
    transposed[name] = result
    return result
  }

  /// Adds the pixels of a layer with tokens as the output `activations`: N x channels x rows x columns.
  private mutating func addImage(
    of name: String, _ grid: PixelGrid, channels: Int, from layout: ONNXLayout, rank: Int
  ) {
    var tokens = transposing(name, rank: rank, from: layout, to: .channelsLast)
    if grid.leadingTokens > 0 {
      for (constant, value) in [("start", grid.leadingTokens), ("end", grid.positionCount), ("axis", 1)] {
        addIntegers("activations/\(constant)", [value])
      }
      tokens = addOperator(
        "Slice", [tokens, "activations/start", "activations/end", "activations/axis"], to: "activations/tokens")
    }
    addIntegers("activations/shape", [0, grid.rows, grid.columns, channels])
    addOperator("Reshape", [tokens, "activations/shape"], to: "activations/channels_last")
    addOperator("Transpose", ["activations/channels_last"], to: "activations", ["perm": .integers([0, 3, 1, 2])])
  }

  /// Adds the normalization of the images, which are from -1 to 1, and returns the input of the first layer.
  private mutating func addNormalization(_ network: Network) -> String {
    let channels = network.imageChannels
    guard let normalization = network.inputNormalization, !normalization.isIdentity(channels: channels) else {
      return "images"
    }
    let (scales, offsets) = normalization.coefficients(channels: channels)
    addNumbers("normalization/scales", [channels, 1, 1], scales)
    addNumbers("normalization/offsets", [channels, 1, 1], offsets)
    addOperator("Mul", ["images", "normalization/scales"], to: "images/scaled")
    return addOperator("Add", ["images/scaled", "normalization/offsets"], to: "images/normalized")
  }
}

extension StoredTensor {
  /// Converts a parameter for an exported operator: to PyTorch's layout, or that of the value it is combined with.
  fileprivate func exported(_ tensor: Tensor, _ operation: any LayerOperation, _ layout: ONNXLayout) -> Tensor {
    guard operation is Arithmetic || operation is LearnedTensor || operation is ParametricRelu else {
      return toFileLayout(tensor)
    }
    let rank = tensor.shape.rank
    return layout == .channelsLast || rank < 2 ? tensor : tensor.permuted([rank - 1] + Array(0..<rank - 1))
  }
}
