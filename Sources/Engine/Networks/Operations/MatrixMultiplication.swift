import Autodiff
import Kernels

/// The products of the matrices in two inputs, such as the scores of attention. Axes before the last two are a batch of
/// matrices.
package struct MatrixMultiplication: LayerOperation {
  /// Whether the matrices of the first input are transposed before the multiplication.
  package var transposesLeft: Bool

  package var transposesRight: Bool

  /// The factor of the products; `nil` for 1.
  package var scale: Float?

  package init(transposesLeft: Bool = false, transposesRight: Bool = false, scale: Float? = nil) {
    self.transposesLeft = transposesLeft
    self.transposesRight = transposesRight
    self.scale = scale
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    guard inputs.count == 2, inputs.allSatisfy({ $0.rank >= 2 }),
      inputs[0].sizes.dropLast(2) == inputs[1].sizes.dropLast(2)
    else { throw NetworkError("\(inputs.map(\.text).joined(separator: " and ")) are not pairs of matrices") }
    let a = inputs[0].sizes.suffix(2)
    let b = inputs[1].sizes.suffix(2)
    let left = transposesLeft ? a.reversed() : Array(a)
    let right = transposesRight ? b.reversed() : Array(b)
    guard left[1] == right[0] else {
      throw NetworkError("matrices of \(Shape(left).text) and \(Shape(right).text) cannot be multiplied")
    }
    return Shape(inputs[0].sizes.dropLast(2) + [left[0], right[1]])
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    let products = matrixProduct(inputs[0], inputs[1], transposesLeft: transposesLeft, transposesRight: transposesRight)
    return scale.map { products * $0 } ?? products
  }

  package func multiplyAccumulates(for inputs: [Shape]) -> Int {
    let a = inputs[0]
    let b = inputs[1]
    return a.count * b[b.rank - (transposesRight ? 2 : 1)]
  }

  package func pixelGrid(for inputs: [LayerInput], _ shape: Shape) -> PixelGrid? {
    nil
  }

  package var summary: String { "matrix product" }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    let scaling = scale.map { [ONNXOperator("Mul", constants: [.float($0)])] } ?? []
    guard transposesLeft || transposesRight else { return [ONNXOperator("MatMul")] + scaling }
    let equation = "...\(transposesLeft ? "ki" : "ik"),...\(transposesRight ? "jk" : "kj")->...ij"
    return [ONNXOperator("Einsum", ["equation": .text(equation)])] + scaling
  }
}

/// The softmax along the last axis, as used in attention.
package struct Softmax: LayerOperation {
  package init() {}

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    guard inputs.count == 1, inputs[0].rank > 0 else { throw NetworkError("expected one non-scalar input") }
    return inputs[0]
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    softmax(inputs[0])
  }

  package var summary: String { "softmax" }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [ONNXOperator("Softmax", ["axis": .integer(-1)])]
  }
}
