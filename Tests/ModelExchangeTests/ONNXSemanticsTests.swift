import Autodiff
import Foundation
import Kernels
import ModelExchange
import Networks
import SwiftProtobuf
import TestKit
import Testing

/// Details of the ONNX specification that its tests of single operators do not reach.
@Suite struct ONNXSemanticsTests {
  /// A file with the input `x`. Its output is that of the last operator.
  private final class Graph {
    var message = Onnx_GraphProto()

    /// Adds an operator, and returns the name of its output.
    @discardableResult
    func add(_ opType: String, _ inputs: [String], _ attributes: [String: ONNXOperator.Attribute] = [:]) -> String {
      let output = "value\(message.node.count)"
      let attributes = attributes.map { Onnx_AttributeProto(name: $0.key, value: $0.value) }
      message.node.append(Onnx_NodeProto(opType, name: "", inputs: inputs, output: output, attributes: attributes))
      message.output = [.with { $0.name = output }]
      return output
    }

    func cast(_ input: String, to type: Onnx_TensorProto.DataType) -> String {
      add("Cast", [input], ["to": .integer(type.rawValue)])
    }

    func floats(_ values: [Float], sizes: [Int]? = nil) -> String {
      constant(.float, sizes: sizes ?? [values.count]) { $0.floatData = values }
    }

    func integers(_ values: [Int64], sizes: [Int]? = nil) -> String {
      constant(.int64, sizes: sizes ?? [values.count]) { $0.int64Data = values }
    }

    func constant(_ type: Onnx_TensorProto.DataType, sizes: [Int], fill: (inout Onnx_TensorProto) -> Void) -> String {
      var tensor = Onnx_TensorProto()
      tensor.name = "constant\(message.initializer.count)"
      tensor.dataType = Int32(type.rawValue)
      tensor.dims = sizes.map { Int64($0) }
      fill(&tensor)
      message.initializer.append(tensor)
      return tensor.name
    }

    /// Imports the file, and applies it to an image of the numbers 1, 2, 3 and so on.
    func outputs(shape: Shape = [2, 2, 1], classCount: Int? = nil) throws -> [Float] {
      var model = Onnx_ModelProto()
      model.opsetImport = [.with { $0.version = 17 }]
      model.graph = message
      model.graph.input = [.with { $0.name = "x" }]
      let data: Data = try model.serializedData()
      let read = try ImportedNetwork(onnx: data, name: "file", inputShape: shape, classCount: classCount)
      let parameters = read.network.initialParameters(seed: 0, pretrained: PretrainedWeights(read.weights))
      let image = Tensor(Shape([1] + shape.sizes), (1...shape.count).map { Float($0) })
      return read.network.lastOutput(image, parameters).array
    }
  }

  private let graph = Graph()

  /// Returns how much an export and an import change the outputs of the layers, followed by a classifier.
  private func exportError(of addLayers: (inout Network) throws -> Void) throws -> Double {
    var network = Network(name: "exported", inputShape: [6, 6, 2])
    try addLayers(&network)
    try network.add("mean", AveragePool.global)
    try network.add("flatten", Reshaping([2]))
    try network.add("classifier", Dense(3))
    let sample = try ExchangeSample(network)
    let data = try PlainONNXFile(network, sample.parameters, classNames: sample.classes).encoded()
    let read = try ImportedNetwork(onnx: data, name: "file")
    let parameters = read.network.initialParameters(seed: 0, pretrained: PretrainedWeights(read.weights))
    let images = TensorRecipe([2, 6, 6, 2], seed: 7).tensor
    let expected = network.lastOutput(images, sample.parameters).array.map(Double.init)
    return relativeError(read.network.lastOutput(images, parameters).array, expected)
  }

  @Test func `exported parameters of one module stay apart`() throws {
    let error = try exportError { network in
      let constant = ConstantParameter(shape: [6, 6, 2])
      try network.add("block.mul", Arithmetic(.multiply, constant: constant), aliases: ["block"])
      try network.add("block.add", Arithmetic(.add, constant: constant), aliases: ["block"])
    }
    #expect(error < 1e-5)
  }

  @Test func `exported average pooling keeps its dilation`() throws {
    let axis = Window.Axis(2, stride: 3, dilation: 2)
    let error = try exportError { try $0.add("pool", AveragePool(Window(rows: axis, columns: axis))) }
    #expect(error < 1e-5)
  }

  /// The import makes such a layer of a reduction over a first axis of size 1.
  @Test(arguments: [Reduction.Function.mean, .norm])
  func `exported reduction over no axes keeps all elements`(function: Reduction.Function) throws {
    let error = try exportError { try $0.add("reduction", Reduction(function, axes: [])) }
    #expect(error < 1e-5)
  }

  @Test(arguments: [(0, [2, 3.5]), (1, [1, 3, 2])] as [(Int, [Double])])
  func `average pooling that rounds up counts only the stated padding`(padding: Int, expected: [Double]) throws {
    let attributes: [String: ONNXOperator.Attribute] = [
      "kernel_shape": .integers([1, 3]), "strides": .integers([1, 2]), "pads": .integers([0, padding, 0, padding]),
      "ceil_mode": .integer(1), "count_include_pad": .integer(1),
    ]
    graph.add("AveragePool", ["x"], attributes)
    #expect(relativeError(try graph.outputs(shape: [1, 4, 1]), expected) < 1e-6)
  }

  @Test(arguments: ["Clip", "Conv", "Pad", "Gemm", "Cast"])
  func `operator is refused instead of imported in part`(opType: String) {
    let mean = graph.add("ReduceMean", ["x"], ["keepdims": .integer(0)])
    let column = graph.add("Reshape", ["x", graph.integers([4, 1])])
    switch opType {
    case "Clip": graph.add(opType, ["x", mean])
    case "Conv": graph.add(opType, ["x", graph.floats([1], sizes: [1, 1, 1, 1]), mean])
    case "Pad": graph.add(opType, ["x", graph.integers([0, 0, 1, 1, 0, 0, 1, 1]), mean])
    case "Gemm": graph.add(opType, [column, graph.floats([1], sizes: [1, 1]), column], ["beta": .float(0.5)])
    default: _ = graph.cast(graph.cast("x", to: .int32), to: .float)
    }
    let error = #expect(throws: NetworkError.self) { try graph.outputs() }
    #expect(error?.description.hasPrefix("file: the \(opType) with output") == true)
  }

  @Test(arguments: [
    ("Sigmoid", [0.731_059, 0.880_797]), ("Softmax", [0.268_941, 0.731_059]), ("LogSoftmax", [1.0, 2.0]),
  ])
  func `activation before a final softmax is kept if it matters`(opType: String, expected: [Double]) throws {
    graph.add("Softmax", [graph.add(opType, [graph.add("Flatten", ["x"])])])
    #expect(relativeError(try graph.outputs(shape: [1, 2, 1]), expected) < 1e-5)
  }

  @Test func `output named logits is preferred to an auxiliary one`() throws {
    let auxiliary = graph.add("Flatten", ["x"])
    graph.message.node.append(Onnx_NodeProto("Neg", name: "", inputs: [auxiliary], output: "logits"))
    graph.message.output = [auxiliary, "logits"].map { name in
      var output = Onnx_ValueInfoProto()
      output.name = name
      output.type.tensorType.shape.dim = [.with { $0.dimValue = 1 }, .with { $0.dimValue = 4 }]
      return output
    }
    #expect(try graph.outputs(classCount: 4) == [-1, -2, -3, -4])
  }

  @Test func `flatten counts a negative axis from the end`() throws {
    graph.add("ReduceMax", [graph.add("Flatten", ["x"], ["axis": .integer(-1)])], ["axes": .integers([1])])
    #expect(try graph.outputs() == [2, 4])
  }

  @Test(arguments: [([1, 1, 1, 2, 2], [2]), ([2, 2], [1, 1, 1, 1, 2])])
  func `dense layer gains the leading axes of its weights`(kernelSizes: [Int], biasSizes: [Int]) throws {
    let product = graph.add("MatMul", ["x", graph.floats([1, 0, 0, 1], sizes: kernelSizes)])
    let sum = graph.add("Add", [product, graph.floats([10, 20], sizes: biasSizes)])
    graph.add("ReduceMax", [sum], ["axes": .integers([3])])
    #expect(try graph.outputs() == [13, 24])
  }

  /// The image has two channels and two columns. It is normalized to (-3, 1) and (-1, 3), divided by the root of 5.
  @Test func `factor per column is not merged into a group normalization`() throws {
    let groups = graph.add("Reshape", ["x", graph.integers([1, 1, 4])])
    let normalized = graph.add("InstanceNormalization", [groups, graph.floats([1]), graph.floats([0])])
    graph.add("Mul", [graph.add("Reshape", [normalized, graph.integers([1, 2, 1, 2])]), graph.floats([1, 2])])
    let expected: [Double] = [-3, 2, -1, 6].map { $0 / 5.0.squareRoot() }
    #expect(relativeError(try graph.outputs(shape: [1, 2, 2]), expected) < 1e-4)
  }

  @Test(arguments: [("half", 0.5), ("bool", 1), ("Mod", -1), ("Pow", 1)] as [(String, Float)])
  func `constant has the value that ONNX specifies`(kind: String, expected: Float) throws {
    let constant =
      switch kind {
      case "half": graph.constant(.float16, sizes: [1]) { $0.int32Data = [0x3800] }
      case "bool": graph.cast(graph.floats([0.5]), to: .bool)
      case "Mod": graph.add("Mod", [graph.integers([-1]), graph.integers([3])], ["fmod": .integer(1)])
      default: graph.add("Div", [graph.add("Pow", [graph.integers([3]), graph.integers([1])]), graph.integers([2])])
      }
    graph.add("Add", ["x", graph.cast(constant, to: .float)])
    #expect(try graph.outputs().first == 1 + expected)
  }

  @Test func `product along one axis of a constant matrix is refused`() {
    let products = graph.add("ReduceProd", [graph.integers([1, 2, 3, 4], sizes: [2, 2])], ["axes": .integers([0])])
    graph.add("Add", ["x", graph.cast(products, to: .float)])
    #expect(throws: NetworkError.self) { try graph.outputs() }
  }
}
