/// The sizes of a convolution. The input is batch x height x width x inputChannels; the weights are window rows x
/// window columns x (inputChannels / groups) x outputChannels; the output is batch x outputHeight x outputWidth x
/// outputChannels.
package struct ConvolutionShape: Hashable, Sendable {
  package let batch: Int
  package let height: Int
  package let width: Int
  package let inputChannels: Int
  package let outputChannels: Int
  package let window: Window

  /// The number of groups of channels. Each output channel depends only on the input channels of its group.
  package let groups: Int

  package let outputHeight: Int
  package let outputWidth: Int

  package init(
    batch: Int, height: Int, width: Int, inputChannels: Int, outputChannels: Int, window: Window = .same3x3,
    groups: Int = 1
  ) {
    self.batch = batch
    self.height = height
    self.width = width
    self.inputChannels = inputChannels
    self.outputChannels = outputChannels
    self.window = window
    self.groups = groups
    outputHeight = window.rows.outputSize(for: height)
    outputWidth = window.columns.outputSize(for: width)
  }

  package var inputCount: Int { batch * height * width * inputChannels }

  package var weightCount: Int { window.elementCount * inputChannels / groups * outputChannels }

  package var outputCount: Int { batch * outputHeight * outputWidth * outputChannels }

  package var poolingShape: PoolingShape {
    PoolingShape(batch: batch, height: outputHeight, width: outputWidth, channels: outputChannels)
  }

  package enum Method: Sendable {
    case winograd, pointwise, depthwise, indirect, im2col
  }

  /// The algorithm that computes this convolution on the CPU. The first three in this list require that `groups` is 1.
  ///
  /// - `winograd` for 3 x 3 windows with stride 1 and padding 1, if the numbers of input and output channels are
  ///   multiples of 16, the number that the microkernels process at once.
  /// - `pointwise`, a plain matrix product, for windows of one pixel without padding.
  /// - `indirect`, a matrix product over the pixels under the window, if the numbers of input and output channels are
  ///   multiples of 16.
  /// - `depthwise`, a loop over channels, if every channel is convolved by itself.
  /// - `im2col`, a matrix product over copied pixels, for the rest, such as images with one or three channels.
  package var method: Method {
    if groups == 1, window == .same3x3, inputChannels.isMultiple(of: 16), outputChannels.isMultiple(of: 16) {
      return .winograd
    }
    if groups == 1, window.elementCount == 1, !window.isPadded { return .pointwise }
    if groups == 1, inputChannels.isMultiple(of: 16), outputChannels.isMultiple(of: 16) { return .indirect }
    return groups > 1 && groups == inputChannels && groups == outputChannels ? .depthwise : .im2col
  }
}

/// Convolution, optionally followed by 2 x 2 max-pooling, and its two gradients. Each function calls the algorithm that
/// `ConvolutionShape.method` selects.
///
/// The cotangent is the loss's gradient with respect to the output, which is the pooled output if the convolution is
/// pooled.
package enum ConvolutionDispatch {
  /// Returns the convolution of the input. With a bias, the result is max(sum + bias, 0).
  package static func forward(input: Buffer, weights: Buffer, bias: Buffer? = nil, shape: ConvolutionShape) -> Buffer {
    if let device = commonDevice(input, weights) {
      let sums = device.convolution(input, weights: weights, bias: bias, shape: shape)
      return bias == nil ? sums : device.apply(.relu, to: sums)
    }
    let output = Buffer(uninitialized: shape.outputCount)
    convolve(input, weights, bias, shape, into: .full(output.pointer))
    return output
  }

  /// Returns the convolution after 2 x 2 max-pooling, and the indices of the maxima. With a bias, the values are
  /// max(maximum + bias, 0).
  package static func pooledForward(
    input: Buffer, weights: Buffer, bias: Buffer? = nil, shape: ConvolutionShape
  ) -> (values: Buffer, indices: MaxPooling.Indices) {
    guard shape.fusesMaxPooling, commonDevice(input, weights) == nil else {
      let (values, indices) = MaxPooling.maximum(
        forward(input: input, weights: weights, shape: shape), shape: shape.poolingShape)
      return (bias.map { ElementWise.addBiasRelu(values, $0) } ?? values, indices)
    }
    let values = Buffer(uninitialized: shape.poolingShape.outputCount)
    let indices = Buffer(uninitialized: values.count)
    convolve(input, weights, bias, shape, into: .pooled(values: values.pointer, indices: indices.pointer))
    return (values, MaxPooling.Indices(shape: shape.poolingShape, buffer: indices))
  }

  /// Returns the convolution of the input only at the positions of the maxima of an earlier pooling.
  package static func forward(
    input: Buffer, weights: Buffer, poolingIndices: MaxPooling.Indices, shape: ConvolutionShape
  ) -> Buffer {
    guard shape.method == .im2col, shape.fusesMaxPooling, commonDevice(input, weights) == nil else {
      return MaxPooling.gather(forward(input: input, weights: weights, shape: shape), poolingIndices)
    }
    let values = Buffer(uninitialized: shape.poolingShape.outputCount)
    convolve(
      input, weights, nil, shape, into: .gathered(values: values.pointer, indices: poolingIndices.buffer.pointer))
    return values
  }

  /// The destination of a convolution's result. The pointers point into buffers that the caller keeps alive.
  enum Output {
    case full(UnsafeMutablePointer<Float>)
    case pooled(values: UnsafeMutablePointer<Float>, indices: UnsafeMutablePointer<Float>)

    /// The outputs at the given indices of an earlier pooling.
    case gathered(values: UnsafeMutablePointer<Float>, indices: UnsafeMutablePointer<Float>)

    var isPooled: Bool {
      if case .pooled = self { true } else { false }
    }
  }

  private static func convolve(
    _ input: Buffer, _ weights: Buffer, _ bias: Buffer?, _ shape: ConvolutionShape, into output: Output
  ) {
    switch (shape.method, output) {
    case (.winograd, _):
      let weights = WinogradWeights(
        weights: weights, inputChannels: shape.inputChannels, outputChannels: shape.outputChannels, isTransposed: false)
      Winograd.convolve(
        input, weights, shape.tileGrid(isPooled: output.isPooled), into: output,
        bias.map { .biasRelu($0.pointer) } ?? .identity)
    case (.pointwise, .full(let target)): PointwiseConvolution.convolve(input, weights, bias, shape, into: target)
    case (.depthwise, .full(let target)): DepthwiseConvolution.convolve(input, weights, bias, shape, into: target)
    case (.indirect, .full(let target)): IndirectConvolution.convolve(input, weights, bias, shape, into: target)
    // Only `im2col` remains, since the methods above, except `winograd`, are only called for full outputs.
    default: Im2colConvolution.convolve(input, weights, bias, shape, into: output)
    }
  }

  package typealias Gradients = (input: Buffer?, weights: Buffer?)

  /// Returns the gradients with respect to the input and the weights.
  /// - Parameters:
  ///   - input: `nil` if the gradient with respect to the weights is not needed.
  ///   - weights: `nil` if the gradient with respect to the input is not needed.
  ///   - poolingIndices: the indices of the maxima, or `nil` if the convolution is not pooled.
  package static func gradients(
    input: Buffer?, weights: Buffer?, cotangent: Buffer, poolingIndices: MaxPooling.Indices?, shape: ConvolutionShape
  ) -> Gradients {
    if let device = commonDevice(cotangent, input ?? weights ?? cotangent) {
      return device.convolutionGradients(
        input: input, weights: weights,
        cotangent: poolingIndices.map { MaxPooling.scatter(cotangent, $0) } ?? cotangent, shape: shape)
    }
    let method = shape.method
    // im2col expands a pooled cotangent to two full rows at a time.
    let scattersByRowPair = method == .im2col && shape.fusesMaxPooling
    let cotangent =
      scattersByRowPair ? cotangent : poolingIndices.map { MaxPooling.scatter(cotangent, $0) } ?? cotangent
    switch method {
    case .winograd:
      return (
        input: weights.map { weights in
          let gradient = Buffer(uninitialized: shape.inputCount)
          let transposed = WinogradWeights(
            weights: weights, inputChannels: shape.outputChannels, outputChannels: shape.inputChannels,
            isTransposed: true)
          Winograd.convolve(cotangent, transposed, shape.tileGrid(isPooled: false), into: .full(gradient.pointer))
          return gradient
        },
        weights: input.map { WinogradWeightGradient.compute(input: $0, cotangent: cotangent, shape: shape) }
      )
    case .pointwise:
      return (
        input: weights.map { PointwiseConvolution.inputGradient(weights: $0, cotangent: cotangent, shape) },
        weights: input.map { PointwiseConvolution.weightGradient(input: $0, cotangent: cotangent, shape) }
      )
    case .depthwise:
      return (
        input: weights.map { DepthwiseConvolution.inputGradient(weights: $0, cotangent: cotangent, shape) },
        weights: input.map { DepthwiseConvolution.weightGradient(input: $0, cotangent: cotangent, shape) }
      )
    case .indirect:
      return (
        input: weights.map { IndirectConvolution.inputGradient(weights: $0, cotangent: cotangent, shape) },
        weights: input.map { IndirectConvolution.weightGradient(input: $0, cotangent: cotangent, shape) }
      )
    case .im2col:
      let indices = scattersByRowPair ? poolingIndices : nil
      return (
        input: weights.map {
          Im2colConvolution.inputGradient(weights: $0, cotangent: cotangent, poolingIndices: indices, shape: shape)
        },
        weights: input.map {
          Im2colConvolution.weightGradient(input: $0, cotangent: cotangent, poolingIndices: indices, shape: shape)
        }
      )
    }
  }
}

extension ConvolutionShape {
  /// Whether 2 x 2 maxima are taken while the output is computed, so that the full output is never in memory.
  fileprivate var fusesMaxPooling: Bool { method == .winograd || (method == .im2col && groups == 1) }
}
