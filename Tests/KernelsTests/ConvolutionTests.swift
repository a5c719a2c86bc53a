import Kernels
import Randomness
import TestKit
import Testing

@Suite struct ConvolutionTests {
  /// Multiples of 16 channels use Winograd's algorithm, with 4 x 4 or 6 x 6 tiles, and others im2col.
  @Test(arguments: [(16, 16), (16, 32), (1, 16), (3, 5), (16, 7), (5, 16)])
  func `small images of any size match the definition`(channels: (inputs: Int, outputs: Int)) {
    for height in 1...12 {
      for width in 1...12 {
        let shape = ConvolutionShape(
          batch: 2, height: height, width: width, inputChannels: channels.inputs, outputChannels: channels.outputs)
        // Every 7th element: coprime to the number of channels and taps, so that all of them are tested.
        let errors = errors(shape, seed: UInt64(10 * height + width)) { stride(from: 0, to: $0, by: 7) }
        #expect(errors.allSatisfy { $0 < 2e-5 }, "\(height) x \(width): \(errors)")
      }
    }
  }

  @Test(arguments: [
    ConvolutionShape(batch: 1, height: 105, width: 135, inputChannels: 64, outputChannels: 64),
    ConvolutionShape(batch: 1, height: 105, width: 135, inputChannels: 3, outputChannels: 64),
    ConvolutionShape(batch: 1, height: 52, width: 67, inputChannels: 64, outputChannels: 128),
    ConvolutionShape(batch: 1, height: 26, width: 33, inputChannels: 256, outputChannels: 256),
    ConvolutionShape(batch: 2, height: 13, width: 16, inputChannels: 256, outputChannels: 512),
    ConvolutionShape(batch: 2, height: 6, width: 8, inputChannels: 512, outputChannels: 512),
    // Indirect, with several blocks of positions, and more panels than one product takes.
    ConvolutionShape(
      batch: 3, height: 40, width: 37, inputChannels: 48, outputChannels: 64, window: Window(3, stride: 2, padding: 1)),
  ])
  func `large layers are accurate`(shape: ConvolutionShape) {
    var random = RandomGenerator(seed: 5)
    let errors = errors(shape, seed: 6) { count in
      (0..<(isThorough ? 400 : 100)).map { _ in random.uniform(below: count) }
    }
    #expect(errors.allSatisfy { $0 < 1e-4 }, "\(errors)")
  }

  /// Every method, with windows of one pixel, strided, dilated, not square, padded on one side only, and in groups.
  /// Fused bias and ReLU equal separate ones.
  @Test(arguments: [
    (Window(1), 5, 16, 1), (Window(1, stride: 2), 16, 7, 1), (Window(1, padding: 1), 3, 4, 1),
    (Window(2, stride: 3), 16, 16, 1),
    (Window(rows: .init(2, stride: 3, paddingAfter: 1), columns: .init(5, paddingBefore: 3)), 32, 48, 1),
    (Window(3, stride: 2, padding: 1), 16, 32, 1), (Window(3, stride: 2, padding: 2, dilation: 2), 16, 32, 1),
    (Window(7, stride: 2, padding: 3), 3, 16, 1),
    // More channels than one product takes.
    (Window(3, stride: 2, padding: 1), 80, 96, 1),
    (Window(3, padding: 2, dilation: 2), 4, 6, 1), (Window(3, padding: 1), 8, 12, 4), (Window(5, padding: 2), 6, 12, 6),
    (Window(3, padding: 1), 19, 19, 19), (Window(5, stride: 2, padding: 2), 16, 16, 16), (Window(3), 16, 16, 1),
    (Window(2, stride: 2), 24, 24, 24), (Window(7, padding: 3), 41, 41, 41),
    (Window(3, stride: 2, padding: 1), 64, 64, 64),
    (Window(rows: .init(1, paddingAfter: 1), columns: .init(4, stride: 3, dilation: 2, paddingBefore: 5)), 17, 18, 1),
    (
      Window(
        rows: .init(3, dilation: 2, paddingBefore: 1), columns: .init(2, stride: 2, paddingBefore: 0, paddingAfter: 1)),
      9, 9, 9
    ),
  ])
  func `any window matches the definition`(window: Window, inputs: Int, outputs: Int, groups: Int) {
    for (height, width) in [(9, 11), (10, 8), (7, 7)] {
      let shape = ConvolutionShape(
        batch: 2, height: height, width: width, inputChannels: inputs, outputChannels: outputs, window: window,
        groups: groups)
      let errors = errors(shape, seed: UInt64(height)) { stride(from: 0, to: $0, by: 5) }
      #expect(errors.allSatisfy { $0 < 1e-5 }, "\(shape): \(errors)")
      let naive = NaiveConvolution(shape, seed: 3)
      let input = Buffer(naive.input)
      let weights = Buffer(naive.weights)
      let bias = Buffer((0..<outputs).map { Float($0 % 5) / 4 - 0.5 })
      let separate = ElementWise.addBiasRelu(
        ConvolutionDispatch.forward(input: input, weights: weights, shape: shape), bias)
      let fused = ConvolutionDispatch.forward(input: input, weights: weights, bias: bias, shape: shape)
      #expect(fused.array == separate.array, "\(shape)")
    }
  }

  @Test(arguments: [16, 3]) func `gradients computed together equal those computed alone`(channels: Int) {
    let shape = ConvolutionShape(batch: 2, height: 13, width: 10, inputChannels: channels, outputChannels: 32)
    let naive = NaiveConvolution(shape, seed: 7)
    let input = Buffer(naive.input)
    let weights = Buffer(naive.weights)
    let cotangent = Buffer(naive.cotangent)
    let both = gradients(shape, input: input, weights: weights, cotangent)
    #expect(both.input?.array == gradients(shape, weights: weights, cotangent).input?.array)
    #expect(both.weights?.array == gradients(shape, input: input, cotangent).weights?.array)
    #expect(gradients(shape, input: input, cotangent).input == nil)
    #expect(gradients(shape, weights: weights, cotangent).weights == nil)
  }

  /// Even and odd sizes: an odd last row and column are in no window, and do not contribute to the gradients.
  @Test(arguments: [16, 1, 3], [(8, 6), (7, 9), (2, 2), (3, 2), (1, 5), (12, 12), (6, 11)])
  func `fused max-pooling equals separate max-pooling`(channels: Int, size: (height: Int, width: Int)) {
    let shape = ConvolutionShape(
      batch: 2, height: size.height, width: size.width, inputChannels: channels, outputChannels: 16)
    let naive = NaiveConvolution(shape, seed: 8)
    let input = Buffer(naive.input)
    let weights = Buffer(naive.weights)
    let fused = ConvolutionDispatch.pooledForward(input: input, weights: weights, shape: shape)
    let separate = MaxPooling.maximum(
      ConvolutionDispatch.forward(input: input, weights: weights, shape: shape), shape: shape.poolingShape)
    expectEqualExceptForRounding(fused.values, separate.values)
    let pooledCotangent = Buffer(Array(naive.cotangent.prefix(shape.poolingShape.outputCount)))
    let direct = gradients(shape, input: input, weights: weights, pooledCotangent, poolingIndices: fused.indices)
    let scattered = gradients(
      shape, input: input, weights: weights, MaxPooling.scatter(pooledCotangent, separate.indices))
    expectEqualExceptForRounding(direct.input, scattered.input)
    expectEqualExceptForRounding(direct.weights, scattered.weights)
  }

  /// The sums may be computed with other tiles, or in another order.
  private func expectEqualExceptForRounding(_ found: Buffer?, _ expected: Buffer?) {
    let expected = expected?.array ?? []
    #expect(found?.count == expected.count)
    #expect(relativeError(found, at: expected.indices) { Double(expected[$0]) } < 1e-5)
  }

  /// Uses one buffer as the weights of two convolutions with different channels.
  @Test func `cached transforms are not shared by convolutions of different shapes`() {
    let widening = ConvolutionShape(batch: 1, height: 5, width: 4, inputChannels: 16, outputChannels: 32)
    let narrowing = ConvolutionShape(batch: 1, height: 5, width: 4, inputChannels: 32, outputChannels: 16)
    let naive = NaiveConvolution(narrowing, seed: 10)
    let input = Buffer(naive.input)
    let weights = Buffer(naive.weights)
    _ = ConvolutionDispatch.forward(
      input: Buffer(repeating: 1, count: widening.inputCount), weights: weights, shape: widening)
    let output = ConvolutionDispatch.forward(input: input, weights: weights, shape: narrowing)
    #expect(relativeError(output, at: 0..<narrowing.outputCount, naive.output) < 1e-5)
  }

  /// Except for rounding, since batches of other sizes are divided into other tiles.
  @Test(arguments: [16, 3]) func `an image's output does not depend on its batch`(channels: Int) {
    let batch = ConvolutionShape(batch: 3, height: 7, width: 6, inputChannels: channels, outputChannels: 16)
    let single = ConvolutionShape(batch: 1, height: 7, width: 6, inputChannels: channels, outputChannels: 16)
    let naive = NaiveConvolution(batch, seed: 9)
    let weights = Buffer(naive.weights)
    let batched = ConvolutionDispatch.forward(
      input: Buffer(naive.input), weights: weights, shape: batch)
    for index in 0..<3 {
      let image = Array(naive.input[index * single.inputCount..<(index + 1) * single.inputCount])
      let alone = ConvolutionDispatch.forward(input: Buffer(image), weights: weights, shape: single)
      let expected = batched.array[index * single.outputCount..<(index + 1) * single.outputCount]
      #expect(relativeError(alone, at: 0..<single.outputCount) { Double(expected[expected.startIndex + $0]) } < 1e-5)
    }
  }

  /// The relative errors of the convolution, its input gradient and its weight gradient.
  private func errors<Indices: Sequence<Int>>(
    _ shape: ConvolutionShape, seed: UInt64, sampling: (Int) -> Indices
  ) -> [Double] {
    let naive = NaiveConvolution(shape, seed: seed)
    let input = Buffer(naive.input)
    let weights = Buffer(naive.weights)
    let cotangent = Buffer(naive.cotangent)
    return [
      relativeError(
        ConvolutionDispatch.forward(input: input, weights: weights, shape: shape),
        at: sampling(shape.outputCount), naive.output),
      relativeError(
        gradients(shape, weights: weights, cotangent).input,
        at: sampling(shape.inputCount), naive.inputGradient),
      relativeError(
        gradients(shape, input: input, cotangent).weights,
        at: sampling(shape.weightCount), naive.weightGradient),
    ]
  }

  private func gradients(
    _ shape: ConvolutionShape, input: Buffer? = nil, weights: Buffer? = nil, _ cotangent: Buffer,
    poolingIndices: MaxPooling.Indices? = nil
  ) -> ConvolutionDispatch.Gradients {
    ConvolutionDispatch.gradients(
      input: input, weights: weights, cotangent: cotangent, poolingIndices: poolingIndices, shape: shape)
  }
}
