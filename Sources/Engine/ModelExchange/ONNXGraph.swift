import Foundation
import Networks
import SwiftProtobuf

/// An ONNX graph that is being written. An operator or a weight that is added twice is stored once, so that the models
/// of an ensemble share their frozen layers.
package final class ONNXGraph {
  package typealias Attributes = KeyValuePairs<String, ONNXOperator.Attribute>

  static let producer = "heatsweep"

  private(set) var message = Onnx_GraphProto()

  /// The lowest version that has all operators, since many programs cannot read new ones.
  var opsetVersion = 17

  private var knownOperators: [Onnx_NodeProto: String] = [:]
  private var knownTensors: [Onnx_TensorProto: String] = [:]
  private var names: Set<String> = []

  package init(name: String) {
    message.name = name
  }

  /// - Parameter shape: the size of each axis, or a name if it is dynamic.
  package func input(_ name: String, _ type: Onnx_TensorProto.DataType, _ shape: [String], _ explanation: String)
    -> ONNXValue
  {
    message.input.append(Onnx_ValueInfoProto(name, type, shape, explanation))
    return ONNXValue(graph: self, name: uniqueName(name))
  }

  package func output(
    _ name: String, _ value: ONNXValue, _ type: Onnx_TensorProto.DataType, _ shape: [String], _ explanation: String
  ) {
    message.node.append(Onnx_NodeProto("Identity", name: uniqueName(name), inputs: [value.name], output: name))
    message.output.append(Onnx_ValueInfoProto(name, type, shape, explanation))
  }

  /// Returns the bytes of the file.
  /// - Throws: `WeightsError` if it exceeds 2 GB, the maximum of the format.
  package func encoded(metadata: [String: String]) throws -> Data {
    var model = Onnx_ModelProto()
    // Opset 21 needs IR version 10.
    model.irVersion = opsetVersion > 20 ? 10 : opsetVersion > 18 ? 9 : 8
    model.producerName = Self.producer
    model.opsetImport = [.with { $0.version = Int64(opsetVersion) }]
    model.graph = message
    model.metadataProps = .init(metadata)
    guard let bytes = try? model.serializedData() else {
      throw WeightsError("\(message.name): too large for an ONNX file (2 GB); export it with --format heatsweep")
    }
    return bytes
  }

  /// Adds an operator, and returns its first output. The names of further ones end with their index.
  func add(
    _ opType: String, _ inputs: [ONNXValue], _ attributes: [Onnx_AttributeProto], name: String? = nil,
    outputCount: Int = 1
  ) -> ONNXValue {
    let key = Onnx_NodeProto(
      opType, name: name ?? opType, inputs: inputs.map(\.name), output: "\(outputCount)", attributes: attributes)
    if let known = knownOperators[key] { return ONNXValue(graph: self, name: known) }
    var node = key
    node.name = uniqueName(key.name)
    node.output = (0..<outputCount).map { "\(node.name)/output" + ($0 == 0 ? "" : "\($0)") }
    message.node.append(node)
    knownOperators[key] = node.output[0]
    return ONNXValue(graph: self, name: node.output[0])
  }

  func add(initializer tensor: Onnx_TensorProto) -> ONNXValue {
    if let known = knownTensors[tensor] { return ONNXValue(graph: self, name: known) }
    var named = tensor
    named.name = uniqueName(tensor.name)
    message.initializer.append(named)
    knownTensors[tensor] = named.name
    return ONNXValue(graph: self, name: named.name)
  }

  /// Adds numbers as a `Constant` operator, so that the weights are the only initializers of type Float32.
  package func constant(_ values: [Float], _ sizes: [Int]) -> ONNXValue {
    var value = Onnx_AttributeProto()
    value.name = "value"
    value.type = .tensor
    // ONNX stores raw little-endian bytes, which `Data` copies before the pointer expires.
    value.t = Onnx_TensorProto(sizes: sizes, type: .float, bytes: values.withUnsafeBytes { Data($0) })
    return add("Constant", [], [value])
  }

  /// Applies `step` to a matrix of Float32 until no element grows any more.
  package func fixedPoint(from start: ONNXValue, _ step: (ONNXValue) -> ONNXValue) -> ONNXValue {
    let outer = (count: message.node.count, operators: knownOperators)
    let current = ONNXValue(graph: self, name: uniqueName("current"))
    let next = step(current)
    let continues = (next - current).reduced("Max", [0, 1])("Squeeze")("Greater", 0)
    var body = Onnx_AttributeProto()
    body.name = "body"
    body.type = .graph
    body.g.name = current.name
    body.g.node = Array(message.node[outer.count...])
    let axes = ["\(current.name)_rows", "\(current.name)_columns"]
    body.g.input = [
      .init(uniqueName("iteration"), .int64, []), .init(uniqueName("continues"), .bool, []),
      .init(current.name, .float, axes),
    ]
    body.g.output = [.init(continues.name, .bool, []), .init(next.name, .float, axes)]
    // The values of the body are not visible outside of it.
    message.node.removeSubrange(outer.count...)
    knownOperators = outer.operators
    return add("Loop", [ONNXValue(graph: self, name: ""), 1.value(in: self).cast(to: .bool), start], [body])
  }

  private func uniqueName(_ name: String) -> String {
    names.insert(name).inserted ? name : uniqueName("\(name)_\(names.count)")
  }
}

extension Onnx_ValueInfoProto {
  fileprivate init(_ name: String, _ element: Onnx_TensorProto.DataType, _ shape: [String], _ explanation: String = "")
  {
    self.init()
    self.name = name
    docString = explanation
    type.tensorType.elemType = Int32(element.rawValue)
    type.tensorType.shape.dim = shape.map { axis in
      .with { $0.value = Int64(axis).map { .dimValue($0) } ?? .dimParam(axis) }
    }
  }
}
