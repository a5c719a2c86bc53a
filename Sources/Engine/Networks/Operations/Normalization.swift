import Autodiff
import Kernels

/// Batch normalization (Ioffe and Szegedy, 2015): standardizes each channel, then scales and shifts it.
///
/// Training uses the statistics of the batch and updates running statistics with them. Inference uses the running
/// statistics; so does training if the scale is frozen or if `TrainingMode.freezesBatchNorm` is set.
package struct BatchNormalization: LayerOperation {
  package var epsilon: Float

  /// The weight of the old value when running statistics are updated, as in ONNX and Keras; PyTorch's momentum is 1
  /// minus this.
  package var momentum: Float

  package init(epsilon: Float = 1e-5, momentum: Float = 0.9) {
    self.epsilon = epsilon
    self.momentum = momentum
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    guard inputs.count == 1, inputs[0].rank > 0, epsilon > 0, epsilon < 1, momentum >= 0, momentum <= 1 else {
      throw NetworkError("expected one input, and an epsilon and a momentum between 0 and 1")
    }
    return inputs[0]
  }

  package func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration] {
    let channels: Shape = [inputs[0].sizes.last ?? 1]
    return [ParameterDeclaration].scaleAndShift(channels) + [
      ParameterDeclaration(name: "mean", shape: channels, initializer: .zeros, role: .runningStatistic),
      ParameterDeclaration(name: "variance", shape: channels, initializer: .ones, role: .runningStatistic),
    ]
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    let (factor, offset) = affine(inputs[0], parameters, context)
    return inputs[0].channelAffine(scale: factor, offset: offset)
  }

  /// Whether the layer uses the statistics of the batch instead of the running statistics.
  func usesBatchStatistics(_ parameters: [Tensor], _ context: ForwardContext) -> Bool {
    context.training?.freezesBatchNorm == false && parameters[0].requiresGradient
  }

  /// Returns a factor and an offset per channel. The gradient of a loss flows through the batch's statistics.
  func affine(_ x: Tensor, _ parameters: [Tensor], _ context: ForwardContext) -> (factor: Tensor, offset: Tensor) {
    guard usesBatchStatistics(parameters, context) else { return affine(from: parameters) }
    let (mean, variance) = x.channelMoments
    // The running variance is unbiased (Bessel's correction), as in PyTorch.
    let count = Float(x.shape.count / mean.shape.count)
    let unbiased = variance.detached * (count / max(1, count - 1))
    let running = Array(parameters[2...]).movingAverages(adding: [mean, unbiased], decay: momentum)
    context.record(batchStatistics: [mean, variance], runningStatistics: running)
    return affine(from: [parameters[0], parameters[1], mean, variance])
  }

  /// - Parameter parameters: scale, shift, mean and variance.
  package func affine(from parameters: [Tensor]) -> (factor: Tensor, offset: Tensor) {
    let mean = parameters[2]
    let variance = parameters[3]
    let factor = parameters[0] * inverseSquareRoot(variance + epsilon)
    return (factor, parameters[1] - mean * factor)
  }

  package var summary: String { "batch normalization" }

  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    .channelsFirst
  }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [ONNXOperator("BatchNormalization", ["epsilon": .float(epsilon), "momentum": .float(momentum)])]
  }
}

/// Group normalization (Wu and He, 2018): standardizes each group of channels per image, then scales and shifts each
/// channel.
package struct GroupNormalization: LayerOperation {
  package var groups: Int
  package var epsilon: Float

  package init(groups: Int, epsilon: Float = 1e-5) {
    self.groups = groups
    self.epsilon = epsilon
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    try require(groups, in: 1...65_536, "groups")
    guard inputs.count == 1, inputs[0].rank > 1, inputs[0][inputs[0].rank - 1].isMultiple(of: groups), epsilon > 0,
      epsilon < 1
    else {
      throw NetworkError(
        "expected one image whose channels can be divided into \(groups) groups, and an epsilon between 0 and 1")
    }
    return inputs[0]
  }

  package func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration] {
    .scaleAndShift([inputs[0].sizes.last ?? 1])
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    let shape = inputs[0].shape
    let channels = shape[shape.rank - 1]
    let grouped = inputs[0].reshaped([shape[0], shape.count / shape[0] / channels, groups, channels / groups])
    let difference = grouped - grouped.mean(axes: [1, 3], keepingAxes: true)
    let variance = (difference * difference).mean(axes: [1, 3], keepingAxes: true)
    return (difference * inverseSquareRoot(variance + epsilon)).reshaped(shape)
      .channelAffine(scale: parameters[0], offset: parameters[1])
  }

  package var summary: String { "group normalization, \(groups) groups" }

  package func onnxLayout(for inputs: [Shape]) -> ONNXLayout? {
    .channelsFirst
  }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [
      ONNXOperator(
        "GroupNormalization", ["epsilon": .float(epsilon), "num_groups": .integer(groups)], opsetVersion: 21)
    ]
  }
}

/// Layer normalization (Ba et al., 2016) of each pixel over its channels.
package struct LayerNormalization: LayerOperation {
  package var epsilon: Float

  package init(epsilon: Float) {
    self.epsilon = epsilon
  }

  package func outputShape(for inputs: [Shape]) throws -> Shape {
    guard inputs.count == 1, inputs[0].rank > 0, epsilon > 0, epsilon < 1 else {
      throw NetworkError("expected one non-scalar input, and an epsilon between 0 and 1")
    }
    return inputs[0]
  }

  package func parameterDeclarations(for inputs: [Shape]) -> [ParameterDeclaration] {
    .scaleAndShift([inputs[0].sizes.last ?? 1])
  }

  package func callAsFunction(_ inputs: [Tensor], _ parameters: [Tensor], _ context: ForwardContext) -> Tensor {
    fused(.layerNormalization(rowLength: parameters[0].shape.count, epsilon: epsilon), inputs + parameters) {
      $0[0].standardizedRows(epsilon: epsilon).channelAffine(scale: $0[1], offset: $0[2])
    }
  }

  package var summary: String { "layer normalization" }

  package func onnxOperators(for inputs: [Shape], _ layout: ONNXLayout) -> [ONNXOperator] {
    [ONNXOperator("LayerNormalization", ["epsilon": .float(epsilon), "axis": .integer(-1)])]
  }
}

extension [ParameterDeclaration] {
  fileprivate static func scaleAndShift(_ shape: Shape) -> [ParameterDeclaration] {
    [
      ParameterDeclaration(name: "scale", shape: shape, initializer: .ones),
      ParameterDeclaration(name: "shift", shape: shape, initializer: .zeros),
    ]
  }
}
