import Foundation
import Networks

/// A tensor in an `ONNXGraph`. Calling it adds an operator whose first input it is, as in `x("Clip", 0, 1)`.
package struct ONNXValue: ONNXOperand {
  package let graph: ONNXGraph
  let name: String

  /// The lower limit of divisors that may be 0.
  package static let tiny = 1e-30

  package func value(in graph: ONNXGraph) -> ONNXValue {
    self
  }

  package func callAsFunction(
    _ opType: String, _ others: any ONNXOperand..., with attributes: ONNXGraph.Attributes = [:]
  )
    -> ONNXValue
  {
    graph.add(opType, [self] + others.map { $0.value(in: graph) }, attributes.map { .init(name: $0, value: $1) })
  }

  package static func + (a: ONNXValue, b: some ONNXOperand) -> ONNXValue { a("Add", b) }
  package static func - (a: ONNXValue, b: some ONNXOperand) -> ONNXValue { a("Sub", b) }
  package static func * (a: ONNXValue, b: some ONNXOperand) -> ONNXValue { a("Mul", b) }
  package static func / (a: ONNXValue, b: some ONNXOperand) -> ONNXValue { a("Div", b) }

  package func cast(to type: Onnx_TensorProto.DataType = .float) -> ONNXValue {
    self("Cast", with: ["to": .integer(type.rawValue)])
  }

  /// Applies a function such as `Sum` or `Max` over some axes, which remain with size 1.
  package func reduced(_ function: String, _ axes: some ONNXOperand) -> ONNXValue {
    graph.opsetVersion = max(graph.opsetVersion, 18)
    return self("Reduce\(function)", axes, with: ["noop_with_empty_axes": .integer(1)])
  }

  /// Returns the sizes of some axes as a vector of Int64.
  func sizes(_ axes: Range<Int>) -> ONNXValue {
    self("Shape", with: ["start": .integer(axes.lowerBound), "end": .integer(axes.upperBound)])
  }

  /// Returns the size of an axis as a scalar of Float32.
  package func size(_ axis: Int) -> ONNXValue {
    sizes(axis..<axis + 1)("Squeeze").cast()
  }

  /// The vector 0, 1 and so on, below this scalar of Float32.
  package var range: ONNXValue { 0.value(in: graph)("Range", self, 1) }

  /// The tensor with its last two axes exchanged.
  package var transposed: ONNXValue { self("Einsum", with: ["equation": .text("...ij->...ji")]) }

  /// Returns the `count` smallest elements of a vector, in ascending order.
  package func smallest(_ count: ONNXValue) -> ONNXValue {
    let ascending = Onnx_AttributeProto(name: "largest", value: .integer(0))
    return graph.add("TopK", [self, count.cast(to: .int64)("Reshape", [1])], [ascending], outputCount: 2)
  }

  /// Returns zeros in the shape of `other`, to which the elements are added at indices along the last axis.
  package func scattered(to indices: ONNXValue, like other: ONNXValue) -> ONNXValue {
    let zeros = other("Shape")("ConstantOfShape")
    return zeros("ScatterElements", indices, self, with: ["axis": .integer(-1), "reduction": .text("add")])
  }
}

/// An input of an operator. A number becomes a scalar of Float32, and an array a vector of Int64.
package protocol ONNXOperand {
  func value(in graph: ONNXGraph) -> ONNXValue
}

extension Double: ONNXOperand {
  package func value(in graph: ONNXGraph) -> ONNXValue {
    graph.constant([Float(self)], [])
  }
}

extension Int: ONNXOperand {
  package func value(in graph: ONNXGraph) -> ONNXValue {
    graph.constant([Float(self)], [])
  }
}

extension [Int]: ONNXOperand {
  package func value(in graph: ONNXGraph) -> ONNXValue {
    // ONNX stores raw little-endian bytes, which `Data` copies before the pointer expires.
    let bytes = map { Int64($0) }.withUnsafeBytes { Data($0) }
    return graph.add(initializer: Onnx_TensorProto(name: "integers", sizes: [count], type: .int64, bytes: bytes))
  }
}

extension [ONNXValue] {
  /// Applies an operator that takes any number of inputs, such as `Mean` or `Concat`. There is at least one.
  package func combined(by opType: String, with attributes: ONNXGraph.Attributes = [:]) -> ONNXValue {
    self[0].graph.add(opType, self, attributes.map { .init(name: $0, value: $1) })
  }
}
