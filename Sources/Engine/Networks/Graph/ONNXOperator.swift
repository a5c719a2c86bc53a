import Autodiff
import Kernels

/// An ONNX operator, as written to a file: https://onnx.ai/onnx/operators/
package struct ONNXOperator: Sendable {
  package enum Attribute: Sendable, Equatable {
    case integer(Int)
    case integers([Int])
    case float(Float)
    case text(String)
  }

  package enum Constant: Sendable {
    case integers([Int])
    case float(Float)

    /// A tensor of two axes.
    case matrix(Value)

    /// The number of images, followed by the given sizes.
    case sizesWithBatch([Int])
  }

  package let opType: String
  package let attributes: KeyValuePairs<String, Attribute>

  /// The constant inputs, which follow the layer's inputs and parameters.
  package let constants: [Constant]

  /// Whether the operator also takes the layer's first input, such as the `Mul` in x sigmoid(x).
  package let alsoTakesLayerInput: Bool

  /// Whether parameters and constants precede the layer's inputs in the list of the operator's inputs.
  package let startsWithParameters: Bool

  /// The indices of the layer's parameters that the operator takes; `nil` for all if it is the first operator, and none
  /// otherwise.
  package let parameters: [Int]?

  /// Whether the operator takes the layer's inputs or the previous operator's output.
  package let takesInputs: Bool

  /// The lowest opset version that supports the operator as it is used here.
  package let opsetVersion: Int

  package init(
    _ opType: String, _ attributes: KeyValuePairs<String, Attribute> = [:], constants: [Constant] = [],
    alsoTakesLayerInput: Bool = false, startsWithParameters: Bool = false, parameters: [Int]? = nil,
    takesInputs: Bool = true, opsetVersion: Int = 17
  ) {
    self.opType = opType
    self.attributes = attributes
    self.constants = constants
    self.parameters = parameters
    self.alsoTakesLayerInput = alsoTakesLayerInput
    self.startsWithParameters = startsWithParameters
    self.takesInputs = takesInputs
    self.opsetVersion = opsetVersion
  }
}

/// The order of the axes of a tensor in an exported ONNX model. The batch is always the first axis.
package enum ONNXLayout: Sendable {
  /// The last axis of a layer's output precedes the others, as in PyTorch's images.
  case channelsFirst

  /// The axes have the same order as in the layer's output.
  case channelsLast
}

extension Shape {
  /// The sizes in the order of ONNX and PyTorch: channels first.
  package var channelsFirst: [Int] { rank < 2 ? sizes : [sizes[rank - 1]] + sizes.dropLast() }

  /// Creates a shape from sizes in the order of ONNX and PyTorch: channels first.
  package init(channelsFirst sizes: [Int]) {
    self.init(sizes.count < 2 ? sizes : sizes.dropFirst() + [sizes[0]])
  }
}
