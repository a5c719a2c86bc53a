import Autodiff
import Kernels

/// Element-wise arithmetic on two inputs, or on an input and a parameter, with broadcasting along axes of size 1.
package struct Arithmetic: LayerOperation {
  package enum Function: String, Codable, Sendable, CaseIterable {
    case add = "Add"
    case subtract = "Sub"
    case multiply = "Mul"
    case divide = "Div"
    case maximum = "Max"
    case minimum = "Min"
  }

  package var function: Function

  /// The operand that is the same for all images; `nil` if both operands are inputs.
  package var constant: ConstantParameter?

  /// Whether the constant operand is the left one.
  package var isConstantFirst: Bool

  package init(_ function: Function, constant: ConstantParameter? = nil, isConstantFirst: Bool = false) {
    self.function = function
    self.constant = constant
    self.isConstantFirst = isConstantFirst
  }

  package static let add = Arithmetic(.add)
  package static let multiply = Arithmetic(.multiply)

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    var shapes = inputs
    if let constant { shapes.append(try constant.checkedShape()) }
    guard shapes.count == 2, shapes[0].rank == shapes[1].rank else {
      throw NetworkError(
        "expected two inputs with the same number of axes, found \(shapes.map(\.text).joined(separator: " and "))")
    }
    guard let shape = Shape.broadcast(shapes[0], shapes[1]) else {
      throw NetworkError("\(shapes[0].text) and \(shapes[1].text) do not broadcast")
    }
    return shape
  }

  package func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration] {
    constant.map { [$0.declaration] } ?? []
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    let operands = isConstantFirst ? parameters + inputs : inputs + parameters
    let a = operands[0]
    let b = operands[1]
    return switch function {
    case .add: a + b
    case .subtract: a - b
    case .multiply: a * b
    case .divide: a / b
    case .maximum: maximum(a, b)
    case .minimum: -maximum(-a, -b)
    }
  }

  package var summary: String {
    switch function {
    case .add: "sum"
    case .subtract: "difference"
    case .multiply: "product"
    case .divide: "quotient"
    case .maximum, .minimum: "\(function)"
    }
  }

  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    nil
  }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [ONNXOperator(function.rawValue, startsWithParameters: isConstantFirst)]
  }
}
