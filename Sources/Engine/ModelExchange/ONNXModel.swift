import Autodiff
import Files
import Foundation
import Kernels
import Networks
import SwiftProtobuf

/// A trained network as an ONNX model, with PyTorch's names and layout of the weights. It has opset 17 and IR version 8
/// unless a layer needs a newer opset. Input: `images` (N x channels x height x width). Outputs: `logits` (N x classes)
/// and `activations` of the first attribution layer (N x channels x rows x columns); with a localizer also `region_map`
/// (N x (1 + regions) x rows x columns); last, `predicted` (N, Int64), the index of the class that is decided on.
package struct ONNXModel {
  /// The metadata key of a file whose graph begins with a crop. The import of such a file leaves out the operator
  /// `cropOutput`, and its caller crops the images instead, since heatmaps must be placed in the uncropped image.
  package static let cropKey = "heatsweep_crop"
  static let cropOutput = "images/cropped"

  private let message: Onnx_ModelProto

  /// - Parameters:
  ///   - preprocessing: a NumPy expression of an image's pixels.
  ///   - crop: the pixels that are enlarged to the size of the image; `nil` for all.
  ///   - cutoffs: a positive number per class, or one for all. The class whose probability exceeds its cutoff by the
  ///     largest factor is predicted.
  package init(
    _ network: Network, _ parameters: Parameters, classNames: [String], preprocessing: String,
    crop: (rows: Range<Int>, columns: Range<Int>)? = nil, cutoffs: [Double] = [1], metadata: [String: String] = [:]
  ) {
    precondition(classNames.count == network.classCount, "\(classNames.count) names of \(network.classCount) classes")
    let explanation = """
      A classifier trained by heatsweep. Images: \(preprocessing), in Float32; gray images are repeated over the \
      channels.
      """
    // The file gets the lowest possible opset version, since many programs cannot read new ones.
    let operators = network.layers.flatMap { $0.operation.onnxOperators(for: $0.inputShapes, .channelsFirst) }
    let version = operators.map(\.opsetVersion).max() ?? 17
    var model = Onnx_ModelProto()
    // Opset 21 needs IR version 10.
    model.irVersion = version > 17 ? 10 : 8
    model.producerName = "heatsweep"
    model.docString = explanation
    model.opsetImport = [.with { $0.version = Int64(version) }]
    var graph = ONNXGraph(network, parameters, preprocessing: preprocessing, crop: crop)
    graph.addDecision(cutoffs: cutoffs)
    model.graph = graph.message
    let names = (try? JSONEncoder().encode(classNames)) ?? Data()
    var properties: [String: String] = [
      "classes": String(decoding: names, as: UTF8.self),
      "preprocessing": preprocessing,
      "attribution_layer": network.attributionLayers.joined(separator: ", "),
      "model": network.name,
    ]
    properties.merge(InputNormalization.inception.metadata) { own, _ in own }
    properties.merge(metadata) { own, _ in own }
    model.metadataProps = .init(properties)
    message = model
  }

  /// - Throws: `WeightsError` if the model exceeds 2 GB, the maximum of the format.
  package func encoded() throws -> Data {
    guard let bytes = try? message.serializedData() else {
      throw WeightsError("\(message.graph.name): too large for an ONNX file (maximum 2 GB)")
    }
    return bytes
  }

  /// Writes the file atomically.
  package func write(to url: URL) throws {
    try DurableFile.write(encoded(), to: url.path)
  }
}

/// The operators of a network from the images to the logits in execution order, and its constants.
private struct ONNXGraph {
  private(set) var message = Onnx_GraphProto()

  /// The names of the values that have been added in another layout.
  private var transposed: [String: String] = [:]

  private var hasBatchSize = false

  init(
    _ network: Network, _ parameters: Parameters, preprocessing: String, crop: (rows: Range<Int>, columns: Range<Int>)?
  ) {
    message.name = network.name
    let attributionIndex = network.attributionLayerIndex
    let explanation = "\(preprocessing), N x channels x height x width"
    message.input = [Self.declaration("images", network.inputShape.channelsFirst, explanation)]
    message.output = [Self.declaration("logits", [network.classCount], "One per class, before softmax")]
    if let attributionIndex, let grid = network.layers[attributionIndex].grid {
      let channels = network.layers[attributionIndex].shape.sizes.last ?? 1
      let sizes = [channels, grid.rows, grid.columns]
      message.output.append(Self.declaration("activations", sizes, "The output of `\(network.attributionLayers[0])`"))
    }
    let weightsByLayer = Dictionary(grouping: network.pyTorchTensors()) {
      $0.parameterName.split(separator: "/").dropLast().joined(separator: "/")
    }
    let isImage = attributionIndex.map { index in
      network.layers[index].shape.rank == 3 && Self.layout(of: index, network) == .channelsFirst
    }
    let images = crop.map { addCrop(rows: $0.rows, columns: $0.columns) } ?? "images"
    let input = addNormalization(of: images, for: network)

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
        let bytes = exported.buffer.withBytes { Data($0) }
        message.initializer.append(
          Onnx_TensorProto(name: tensor.name, sizes: exported.shape.sizes, type: .float, bytes: bytes))
        return tensor.name
      }
      let operators = layer.operation.onnxOperators(for: layer.inputShapes, layout)
      var previousOutput: String?
      for (step, op) in operators.enumerated() {
        let name = step == 0 ? layer.name : "\(layer.name)/\(step)"
        let constants = op.constants.enumerated().map { addConstant("\(name)/constant\($0.offset)", $0.element) }
        let source: [String] =
          if let previousOutput {
            op.alsoTakesLayerInput ? [inputs[0], previousOutput] : [previousOutput]
          } else {
            op.takesInputs ? inputs : []
          }
        let defaultWeights: [String] = step == 0 ? weights : []
        let usedWeights: [String] = op.parameters?.map { weights[$0] } ?? defaultWeights
        let parameters = usedWeights + constants
        let operands = op.startsWithParameters ? parameters + source : source + parameters
        let output = step == operators.count - 1 ? outputName(index) : "\(layer.name)/step\(step)"
        previousOutput = addOperator(op.opType, operands, to: output, op.attributes, name: name)
      }
      if index == network.regionLayerIndex {
        let map = transposing(outputName(index), rank: layer.shape.rank, from: layout, to: .channelsFirst)
        addOperator("Identity", [map], to: "region_map")
        let explanation = "The probabilities of the background and of each region"
        message.output.append(Self.declaration("region_map", layer.shape.channelsFirst, explanation))
      }
      if index == attributionIndex, isImage == false, let grid = layer.grid {
        addImage(
          of: outputName(index), grid, channels: layer.shape.sizes.last ?? 1, from: layout, rank: layer.shape.rank)
      }
    }
  }

  /// Adds the output `predicted`.
  mutating func addDecision(cutoffs: [Double]) {
    addNumbers("predicted/log_cutoffs", [cutoffs.count], cutoffs.map { Float(log($0)) })
    let scores = addOperator("Sub", ["logits", "predicted/log_cutoffs"], to: "predicted/scores")
    addOperator("ArgMax", [scores], to: "predicted", ["axis": .integer(1), "keepdims": .integer(0)])
    var output = Self.declaration("predicted", [], "The index of the predicted class, not always the most probable one")
    output.type.tensorType.elemType = Int32(Onnx_TensorProto.DataType.int64.rawValue)
    message.output.append(output)
  }

  /// Returns the declaration of a Float32 input or output, whose first axis is the batch.
  private static func declaration(_ name: String, _ sizes: [Int], _ explanation: String) -> Onnx_ValueInfoProto {
    let batch = Onnx_TensorShapeProto.Dimension.with { $0.dimParam = "N" }
    let others = sizes.map { size in Onnx_TensorShapeProto.Dimension.with { $0.dimValue = Int64(size) } }
    var info = Onnx_ValueInfoProto()
    info.name = name
    info.docString = explanation
    info.type.tensorType.elemType = Int32(Onnx_TensorProto.DataType.float.rawValue)
    info.type.tensorType.shape.dim = [batch] + others
    return info
  }

  @discardableResult
  private mutating func addOperator(
    _ opType: String, _ inputs: [String], to output: String,
    _ attributes: KeyValuePairs<String, ONNXOperator.Attribute> = [:], name: String? = nil
  ) -> String {
    let attributes = attributes.map { Onnx_AttributeProto(name: $0.key, value: $0.value) }
    message.node.append(
      Onnx_NodeProto(opType, name: name ?? output, inputs: inputs, output: output, attributes: attributes))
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
    var value = Onnx_AttributeProto()
    value.name = "value"
    value.type = .tensor
    value.t = Onnx_TensorProto(sizes: sizes, type: .float, bytes: bytes)
    message.node.append(Onnx_NodeProto("Constant", name: name, inputs: [], output: name, attributes: [value]))
  }

  private mutating func addIntegers(_ name: String, _ values: [Int]) {
    let bytes = values.map { Int64($0).littleEndian }.withUnsafeBytes { Data($0) }
    message.initializer.append(Onnx_TensorProto(name: name, sizes: [values.count], type: .int64, bytes: bytes))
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

  /// Adds the operators that enlarge a box to the size of the images, and returns their output.
  private mutating func addCrop(rows: Range<Int>, columns: Range<Int>) -> String {
    addIntegers("crop/starts", [rows.lowerBound, columns.lowerBound])
    addIntegers("crop/ends", [rows.upperBound, columns.upperBound])
    addIntegers("crop/axes", [2, 3])
    let box = addOperator("Slice", ["images", "crop/starts", "crop/ends", "crop/axes"], to: "crop/box")
    let shape = addOperator("Shape", ["images"], to: "crop/shape")
    return addOperator("Resize", [box, "", "", shape], to: ONNXModel.cropOutput, ["mode": .text("linear")])
  }

  /// Adds the normalization of the images, which are from -1 to 1, and returns the input of the first layer.
  private mutating func addNormalization(of input: String, for network: Network) -> String {
    let channels = network.imageChannels
    guard let normalization = network.inputNormalization, !normalization.isIdentity(channels: channels) else {
      return input
    }
    let (scales, offsets) = normalization.coefficients(channels: channels)
    addNumbers("normalization/scales", [channels, 1, 1], scales)
    addNumbers("normalization/offsets", [channels, 1, 1], offsets)
    var images = input
    if normalization.channelOrder == .bgr {
      addIntegers("normalization/channels", [2, 1, 0])
      images = addOperator("Gather", [images, "normalization/channels"], to: "images/bgr", ["axis": .integer(1)])
    }
    addOperator("Mul", [images, "normalization/scales"], to: "images/scaled")
    return addOperator("Add", ["images/scaled", "normalization/offsets"], to: "images/normalized")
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
