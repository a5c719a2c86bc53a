import Kernels

/// A convolution, its input gradient or its weight gradient: the derivatives of one trilinear form, t(x, w, y) = sum of
/// conv(x, w) * y, with respect to y, x and w. Each is computed from the other two operands, and its derivatives are
/// again among the three. With 2 x 2 max-pooling, conv(x, w) is taken only at the given positions of the maxima, and
/// the form is still trilinear.
private struct TrilinearConvolution: DerivativeRule {
  enum Operand: Int, CaseIterable {
    case input, weights, output
  }

  let shape: ConvolutionShape

  /// The positions of the maxima; `nil` without pooling.
  var poolingIndices: MaxPooling.Indices?

  /// The operand that is computed from the other two.
  var resultOperand = Operand.output

  /// The operands from which the result is computed, in the order of the inputs.
  private var arguments: [Operand] { Operand.allCases.filter { $0 != resultOperand } }

  func callAsFunction(_ first: Tensor, _ second: Tensor) -> Tensor {
    for (operand, input) in zip(arguments, [first, second]) {
      precondition(input.shape == tensorShape(operand), "\(input.shape) is not the shape of the \(operand) of \(shape)")
    }
    return record(tensorShape(resultOperand), compute(first.buffer, second.buffer), from: [first, second])
  }

  private func compute(_ first: Buffer, _ second: Buffer) -> Buffer {
    switch (resultOperand, poolingIndices) {
    case (.output, nil): return ConvolutionDispatch.forward(input: first, weights: second, shape: shape)
    case (.output, let indices?):
      return ConvolutionDispatch.forward(input: first, weights: second, poolingIndices: indices, shape: shape)
    case (.input, _), (.weights, _):
      let gradients = ConvolutionDispatch.gradients(
        input: resultOperand == .weights ? first : nil, weights: resultOperand == .input ? first : nil,
        cotangent: second, poolingIndices: poolingIndices, shape: shape)
      guard let result = gradients.input ?? gradients.weights else {
        preconditionFailure("exactly one gradient is computed")
      }
      return result
    }
  }

  func pullback(_ cotangent: Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    let known = [arguments[0]: inputs[0], arguments[1]: inputs[1], resultOperand: cotangent]
    if resultOperand == .output, needsGradient == [true, true] {
      return bothGradients(inputs[0], inputs[1], cotangent)
    }
    return zip(arguments, needsGradient).map { operand, isNeeded in
      guard isNeeded else { return nil }
      let convolution = computing(operand)
      let operands = convolution.arguments.compactMap { known[$0] }
      return convolution(operands[0], operands[1])
    }
  }

  /// Computes both gradients at once. For most shapes, this expands a pooled cotangent once instead of twice.
  private func bothGradients(_ x: Tensor, _ weights: Tensor, _ cotangent: Tensor) -> [Tensor?] {
    let gradients = ConvolutionDispatch.gradients(
      input: x.buffer, weights: weights.buffer, cotangent: cotangent.buffer, poolingIndices: poolingIndices,
      shape: shape)
    return [
      gradients.input.map { computing(.input).record(x.shape, $0, from: [weights, cotangent]) },
      gradients.weights.map { computing(.weights).record(weights.shape, $0, from: [x, cotangent]) },
    ]
  }

  private func computing(_ operand: Operand) -> TrilinearConvolution {
    TrilinearConvolution(shape: shape, poolingIndices: poolingIndices, resultOperand: operand)
  }

  private func tensorShape(_ operand: Operand) -> Shape {
    switch operand {
    case .input: [shape.batch, shape.height, shape.width, shape.inputChannels]
    case .weights: shape.weightShape
    case .output: poolingIndices == nil ? shape.outputShape : shape.pooledOutputShape
    }
  }
}

extension ConvolutionShape {
  fileprivate var weightShape: Shape {
    [window.rows.size, window.columns.size, inputChannels / groups, outputChannels]
  }

  fileprivate var outputShape: Shape { [batch, outputHeight, outputWidth, outputChannels] }

  fileprivate var pooledOutputShape: Shape { [batch, outputHeight / 2, outputWidth / 2, outputChannels] }

  fileprivate init(_ x: Tensor, _ weights: Tensor, _ window: Window, groups: Int) {
    precondition(x.shape.rank == 4 && weights.shape.rank == 4, "a convolution takes images and a kernel of rank 4")
    self.init(
      batch: x.shape[0], height: x.shape[1], width: x.shape[2], inputChannels: x.shape[3],
      outputChannels: weights.shape[3], window: window, groups: groups)
    precondition(
      weights.shape == self.weightShape && x.shape[3].isMultiple(of: groups) && weights.shape[3].isMultiple(of: groups),
      "a convolution of \(x.shape) in \(groups) groups cannot have weights of \(weights.shape)")
  }
}

/// Convolves `x` (batch x height x width x inputs) with `weights` (rows x columns x inputs / groups x outputs).
package func convolution(
  _ x: Tensor, _ weights: Tensor, bias: Tensor? = nil, window: Window = .same3x3, groups: Int = 1
) -> Tensor {
  let shape = ConvolutionShape(x, weights, window, groups: groups)
  let convolution = TrilinearConvolution(shape: shape)
  guard let bias else { return convolution(x, weights) }
  guard let device = x.buffer.device else { return convolution(x, weights).addingBias(bias) }
  requireValuePerChannel(bias.shape, of: shape.outputShape)
  let values = device.convolution(x.buffer, weights: weights.buffer, bias: bias.buffer, shape: shape)
  return ConvolutionBias(convolution: convolution, appliesRelu: false)
    .record(shape.outputShape, values, from: [x, weights, bias])
}

/// The derivative of a convolution with bias, optionally with ReLU and 2 x 2 max-pooling.
private struct ConvolutionBias: DerivativeRule {
  let convolution: TrilinearConvolution
  var appliesRelu = true

  func pullback(_ cotangent: Tensor, inputs: [Tensor], output: Tensor, needsGradient: [Bool]) -> [Tensor?] {
    let passed = appliesRelu ? gated(cotangent, by: output.buffer) : cotangent
    let cotangents = convolution.pullback(
      passed, inputs: [inputs[0], inputs[1]], output: output, needsGradient: [needsGradient[0], needsGradient[1]])
    return cotangents + [needsGradient[2] ? passed.summed(to: inputs[2].shape) : nil]
  }
}

/// Computes `biasRelu(convolution(x, weights), bias)` without intermediate results. Pooling comes before bias and ReLU,
/// which preserve the order of values.
package func convolutionBiasRelu(
  _ x: Tensor, _ weights: Tensor, _ bias: Tensor, window: Window = .same3x3, groups: Int = 1,
  appliesMaxPool: Bool = false
) -> Tensor {
  let shape = ConvolutionShape(x, weights, window, groups: groups)
  requireValuePerChannel(bias.shape, of: shape.outputShape)
  guard appliesMaxPool else {
    let values = ConvolutionDispatch.forward(input: x.buffer, weights: weights.buffer, bias: bias.buffer, shape: shape)
    return ConvolutionBias(convolution: TrilinearConvolution(shape: shape))
      .record(shape.outputShape, values, from: [x, weights, bias])
  }
  let (values, indices) = ConvolutionDispatch.pooledForward(
    input: x.buffer, weights: weights.buffer, bias: bias.buffer, shape: shape)
  return ConvolutionBias(convolution: TrilinearConvolution(shape: shape, poolingIndices: indices))
    .record(shape.pooledOutputShape, values, from: [x, weights, bias])
}
