import Kernels

/// Computes a function with one operator if the operands are on a device that has one, and otherwise by `composed`.
/// Second derivatives are always those of `composed`, as in MLX's `fast` functions.
/// - Parameter composed: the same function of the operands. Its result has the shape of the first one.
package func fused(_ function: FusedFunction, _ operands: [Tensor], composed: @escaping ([Tensor]) -> Tensor) -> Tensor
{
  guard let result = operands[0].buffer.device?.apply(function, to: operands.map(\.buffer)) else {
    return composed(operands)
  }
  return Fused(gradients: result.pullback, composed: composed).record(operands[0].shape, result.values, from: operands)
}

/// Computes batch normalization on a device, optionally plus a residual and followed by ReLU. They are one node of the
/// graph, so that only the last result is kept for the gradients.
/// - Parameters:
///   - operands: those of `FusedFunction.normalization`.
///   - momentum: see `FusedFunction.batchNormalization`; `nil` to normalize by the running statistics.
/// - Returns: the result and the statistics of the batch, if it used them; `nil` if no device has an operator for it.
package func normalized(
  _ operands: [Tensor], epsilon: Float, momentum: Float?, adding residual: Tensor?, appliesRelu: Bool
) -> (output: Tensor, batchStatistics: [Tensor])? {
  let x = operands[0]
  let function = momentum.map { FusedFunction.batchNormalization(epsilon: epsilon, momentum: $0) }
  guard let result = x.buffer.device?.apply(function ?? .normalization(epsilon: epsilon), to: operands.map(\.buffer))
  else { return nil }
  let statistics = momentum == nil ? [] : x.batchStatistics(result.statistics)
  var rule = Fused(gradients: result.pullback) { operands in
    let factor = operands[1] * (momentum == nil ? inverseSquareRoot(operands[4] + epsilon) : operands[4])
    return operands[0].channelAffine(scale: factor, offset: operands[2] - operands[3] * factor)
  }
  rule.includesStatistics = momentum != nil
  var values = residual.map { ElementWise.add(result.values, $0.buffer) } ?? result.values
  if appliesRelu { values = ElementWise.relu(values) }
  let inputs = (momentum == nil ? operands : operands[..<3] + statistics) + [residual].compactMap(\.self)
  let output = recorded(x.shape, values, from: inputs) { [rule] cotangent, inputs, output, needsGradient in
    let passed = appliesRelu ? gated(cotangent, by: output.buffer) : cotangent
    let cotangents = rule.pullback(
      passed, inputs: Array(inputs[..<5]), output: output, needsGradient: Array(needsGradient[..<5]))
    return cotangents + [passed]
  }
  return (output, statistics)
}

extension Tensor {
  /// Records the mean of each channel, and 1 / sqrt(variance + epsilon), as functions of this tensor.
  fileprivate func batchStatistics(_ values: [Buffer]) -> [Tensor] {
    let mean = channelMean(values[0])
    let inverseDeviation = recorded(mean.shape, values[1], from: [self, mean]) { cotangent, inputs, output, _ in
      [inputs[0].cotangent(ofVariance: cotangent * output * output * output * -0.5, mean: inputs[1]), nil]
    }
    return [mean, inverseDeviation]
  }
}

private struct Fused: DerivativeRule {
  /// Computes those of the first three operands.
  let gradients: FusedResult.Pullback

  let composed: ([Tensor]) -> Tensor

  /// Whether the further operands are statistics of the first one, whose gradient includes what flows through them.
  var includesStatistics = false

  func pullback(_ cotangent: Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    var cotangents = [Tensor?](repeating: nil, count: inputs.count)
    let needed = inputs.indices.filter { needsGradient[$0] }
    guard !needed.isEmpty else { return cotangents }
    let isDifferentiatedAgain = cotangent.requiresGradient || inputs.contains(where: \.requiresGradient)
    let flowsThroughStatistics = includesStatistics && needsGradient[0]
    if !isDifferentiatedAgain, needsGradient.dropFirst(3).allSatisfy({ $0 == flowsThroughStatistics }) {
      let buffers = gradients(cotangent.buffer, needsGradient)
      for index in needed where index < 3 {
        cotangents[index] = buffers[index].map { Tensor(inputs[index].shape, $0) }
      }
      return cotangents
    }
    // New nodes give partial derivatives even if one input depends on another.
    var variables = inputs
    for index in needed {
      variables[index] = inputs[index].result(inputs[index].buffer) { cotangent, _, _ in cotangent }.requiringGradient
    }
    let gradients = gradient(
      of: composed(variables), wrt: needed.map { variables[$0] }, cotangent: cotangent,
      isDifferentiable: isDifferentiatedAgain, constants: inputs)
    for (index, gradient) in zip(needed, gradients) {
      cotangents[index] = gradient
    }
    return cotangents
  }
}
