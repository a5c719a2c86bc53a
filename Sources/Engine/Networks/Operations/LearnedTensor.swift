import Autodiff
import Kernels

/// A parameter that is the same for all images, such as the class token of a transformer.
package struct LearnedTensor: LayerOperation {
  package var parameter: ConstantParameter

  package init(_ parameter: ConstantParameter) {
    self.parameter = parameter
  }

  /// - Parameter inputs: one input of any shape, which only determines the number of images.
  package func outputShape(for inputs: [Shape]) throws -> Shape {
    guard inputs.count == 1 else { throw NetworkError("expected one input, found \(inputs.count)") }
    return try parameter.checkedShape()
  }

  package func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration] {
    [parameter.declaration]
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    parameters[0].broadcast(to: Shape([inputs[0].shape[0]] + parameters[0].shape.sizes))
  }

  package func pixelGrid(for inputs: [LayerInput], _ shape: Shape) -> PixelGrid? {
    nil
  }

  package var summary: String { parameter.isTrainable ? "learned tensor" : "constant" }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [ONNXOperator("Expand", constants: [.sizesWithBatch(parameter.shape)], takesInputs: false)]
  }
}

/// A parameter that a layer combines with its input element by element, instead of as a kernel or a bias.
package struct ConstantParameter: Codable, Hashable, Sendable {
  package var name: String
  package var shape: [Int]
  package var isTrainable: Bool

  /// The sizes in PyTorch's `state_dict`, where the elements have the same order; `nil` if the channels come first
  /// there.
  package var storedSizes: [Int]?

  package init(name: String = "constant", shape: [Int], isTrainable: Bool = false, storedSizes: [Int]? = nil) {
    self.name = name
    self.shape = shape
    self.isTrainable = isTrainable
    self.storedSizes = storedSizes
  }

  var declaration: ParameterDeclaration {
    ParameterDeclaration(
      name: name, shape: Shape(shape), initializer: .ones, role: isTrainable ? .trainable : .constant,
      storedSizes: storedSizes)
  }

  /// - Throws: `NetworkError` if the sizes are invalid, since networks can come from untrusted files.
  func checkedShape() throws -> Shape {
    guard shape.allSatisfy({ (1...1 << 24).contains($0) }), shape.productAsDouble <= Double(1 << 28),
      (storedSizes ?? shape).productAsDouble == shape.productAsDouble
    else { throw NetworkError("the parameter \(name) has invalid sizes \(shape)") }
    return Shape(shape)
  }
}
