import Autodiff
import Kernels

/// A fully connected layer on the last axis. Its kernel is inputs x units; the bias is optional.
package struct Dense: LayerOperation {
  package var units: Int
  package var hasBias: Bool
  package var initializer: Initializer

  package init(_ units: Int, hasBias: Bool = true, initializer: Initializer = .heUniform) {
    self.units = units
    self.hasBias = hasBias
    self.initializer = initializer
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    guard inputs.count == 1, inputs[0].rank > 0 else { throw NetworkError("expected one non-scalar input") }
    try require(units, in: 1...1_000_000, "units")
    return Shape(inputs[0].sizes.dropLast() + [units])
  }

  package func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration] {
    let inputCount = inputs[0].sizes.last ?? 1
    let kernel = ParameterDeclaration(name: "kernel", shape: [inputCount, units], initializer: initializer)
    guard hasBias else { return [kernel] }
    return [kernel, ParameterDeclaration(name: "bias", shape: [units], initializer: .zeros)]
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    product(inputs[0], parameters[0], bias: hasBias ? parameters[1] : nil)
  }

  func product(_ x: Tensor, _ kernel: Tensor, bias: Tensor? = nil) -> Tensor {
    let rows = x.reshaped([x.shape.count / kernel.shape[0], kernel.shape[0]])
    return matrixProduct(rows, kernel, bias: bias).reshaped(Shape(x.shape.sizes.dropLast() + [kernel.shape[1]]))
  }

  package func multiplyAccumulates(for inputs: [Shape]) -> Int {
    inputs[0].count * units
  }

  package var summary: String { "dense" }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    guard inputs[0].rank > 1 else { return [ONNXOperator("Gemm", ["transB": .integer(1)])] }
    // `Gemm` takes matrices only, and the kernel is stored as units x inputs.
    let multiplication = ONNXOperator("Einsum", ["equation": .text("...i,oi->...o")], parameters: [0])
    return hasBias ? [multiplication, ONNXOperator("Add", parameters: [1])] : [multiplication]
  }
}
