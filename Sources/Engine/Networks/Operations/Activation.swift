import Autodiff
import Kernels

/// An element-wise activation function.
package struct Activation: LayerOperation {
  package enum Function: Codable, Hashable, Sendable {
    case relu

    /// Clamps to the range from the first to the second bound, as in `relu6`.
    case clip(Float, Float)

    case sigmoid

    /// x sigmoid(x), also called Swish (Ramachandran et al., 2017).
    case silu

    /// x relu6(x + 3) / 6 (Howard et al., 2019).
    case hardSwish

    /// max(0, min(1, alpha x + beta)).
    case hardSigmoid(alpha: Float, beta: Float)

    /// x Φ(x), with Φ the cumulative distribution function of the standard normal distribution (Hendrycks and Gimpel,
    /// 2016).
    case gelu

    /// The approximation of `gelu` with the hyperbolic tangent.
    case tanhGelu

    case tanh

    /// x where it is positive, otherwise x times the slope.
    case leakyRelu(Float)

    /// x where it is positive, otherwise alpha (exp(x) - 1); multiplied by a scale, which is 1 for ELU and 1.0507 for
    /// SELU.
    case elu(alpha: Float, scale: Float)

    /// log(1 + exp(x)).
    case softplus

    /// x tanh(softplus(x)) (Misra, 2020).
    case mish

    /// x / (1 + |x|).
    case softsign

    case absolute
    case negative
    case exponential
    case logarithm

    /// The error function.
    case erf

    /// x to the power of a constant.
    case power(Float)
  }

  package var function: Function

  package init(_ function: Function) {
    self.function = function
  }

  package static let relu = Activation(.relu)
  package static let relu6 = Activation(.clip(0, 6))
  package static let silu = Activation(.silu)

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    guard inputs.count == 1 else { throw NetworkError("expected one input, found \(inputs.count)") }
    // The condition `low > high` would miss NaN.
    if case .clip(let low, let high) = function, !(low <= high) {
      throw NetworkError("clip: the lower bound \(low) is above the upper bound \(high)")
    }
    return inputs[0]
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    let x = inputs[0]
    return switch function {
    case .relu: Autodiff.relu(x)
    case .clip(let low, let high): clip(x, from: low, to: high)
    case .sigmoid: sigmoid(x)
    case .silu: fused(.silu, inputs) { $0[0] * sigmoid($0[0]) }
    case .hardSwish: x * clip(x * (1 / 6) + 0.5, from: 0, to: 1)
    case .hardSigmoid(let alpha, let beta): clip(x * alpha + beta, from: 0, to: 1)
    case .gelu: gelu(x)
    // 0.5 (1 + tanh(z)) = sigmoid(2 z), with z = sqrt(2 / π) (x + 0.044715 x^3).
    case .tanhGelu: x * sigmoid((x + x * x * x * 0.044_715) * 1.595_769_1)
    case .tanh: Autodiff.tanh(x)
    case .leakyRelu(let slope): Autodiff.leakyRelu(x, slope: Tensor(slope))
    case .elu(let alpha, let scale): Autodiff.elu(x, scale: alpha) * scale
    case .softplus: Autodiff.softplus(x)
    case .mish: Autodiff.mish(x)
    case .softsign: x / (abs(x) + 1)
    case .absolute: abs(x)
    case .negative: -x
    case .exponential: exp(x)
    case .logarithm: log(x)
    case .erf: Autodiff.erf(x)
    case .power(let exponent): pow(x, exponent)
    }
  }

  package var summary: String {
    switch function {
    case .relu: "ReLU"
    case .clip(0, 6): "ReLU6"
    case .clip(let low, let high): "clip to \(low)...\(high)"
    case .sigmoid: "sigmoid"
    case .silu: "SiLU"
    case .hardSwish: "hard-swish"
    case .hardSigmoid: "hard sigmoid"
    case .gelu: "GELU"
    case .tanhGelu: "GELU with tanh"
    case .leakyRelu: "leaky ReLU"
    case .elu(_, 1): "ELU"
    case .elu: "SELU"
    case .power(0.5): "square root"
    case .power(let exponent): "power of \(exponent)"
    case .absolute: "absolute value"
    case .erf: "error function"
    case .tanh, .softplus, .mish, .softsign, .negative, .exponential, .logarithm: "\(function)"
    }
  }

  /// The functions that are a single ONNX operator without attributes.
  package static let onnxFunctions: [String: Function] = [
    "Relu": .relu, "Sigmoid": .sigmoid, "HardSwish": .hardSwish, "Tanh": .tanh, "Softplus": .softplus, "Mish": .mish,
    "Softsign": .softsign, "Abs": .absolute, "Neg": .negative, "Exp": .exponential, "Log": .logarithm, "Erf": .erf,
  ]

  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    nil
  }

  private var onnxFunctionName: String { Self.onnxFunctions.first(where: { $0.value == function })?.key ?? "" }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    switch function {
    case .clip(let low, let high): [ONNXOperator("Clip", constants: [.float(low), .float(high)])]
    case .silu: [ONNXOperator("Sigmoid"), ONNXOperator("Mul", alsoTakesLayerInput: true)]
    case .hardSigmoid(let alpha, let beta):
      [ONNXOperator("HardSigmoid", ["alpha": .float(alpha), "beta": .float(beta)])]
    case .gelu: [ONNXOperator("Gelu", opsetVersion: 20)]
    case .tanhGelu: [ONNXOperator("Gelu", ["approximate": .text("tanh")], opsetVersion: 20)]
    case .leakyRelu(let slope): [ONNXOperator("LeakyRelu", ["alpha": .float(slope)])]
    case .elu(let alpha, let scale): [ONNXOperator("Selu", ["alpha": .float(alpha), "gamma": .float(scale)])]
    case .power(let exponent): [ONNXOperator("Pow", constants: [.float(exponent)])]
    default:
      [ONNXOperator(onnxFunctionName, opsetVersion: function == .mish ? 18 : 17)]
    }
  }
}

/// Parametric ReLU (He et al., 2015): x where it is positive, otherwise x times a trained slope.
package struct ParametricRelu: LayerOperation {
  /// The slopes: one for all elements, or one per channel.
  package var slope: ConstantParameter

  package init(_ slope: ConstantParameter) {
    self.slope = slope
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    let slopes = try slope.checkedShape()
    guard inputs.count == 1, Shape.broadcast(inputs[0], slopes) == inputs[0] else {
      throw NetworkError("\(inputs.map(\.text).joined(separator: " and ")) do not fit slopes of \(slopes.text)")
    }
    return inputs[0]
  }

  package func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration] {
    [slope.declaration]
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    leakyRelu(inputs[0], slope: parameters[0])
  }

  package var summary: String { "parametric ReLU" }

  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    nil
  }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [ONNXOperator("PRelu")]
  }
}
