import Kernels
import Randomness
import Testing

/// Serialized, since the number of threads applies to the whole process. Results of tests that run at the same time do
/// not depend on it.
@Suite(.serialized) struct ThreadsTests {
  static let shapes = [
    // Winograd with 4 x 4 and with 6 x 6 tiles, and both with large weights; im2col; indirect; pointwise; depthwise.
    ConvolutionShape(batch: 3, height: 28, width: 16, inputChannels: 32, outputChannels: 48),
    ConvolutionShape(batch: 3, height: 29, width: 17, inputChannels: 32, outputChannels: 48),
    ConvolutionShape(batch: 2, height: 6, width: 6, inputChannels: 256, outputChannels: 256),
    ConvolutionShape(batch: 2, height: 6, width: 8, inputChannels: 320, outputChannels: 320),
    ConvolutionShape(batch: 2, height: 27, width: 14, inputChannels: 3, outputChannels: 16),
    ConvolutionShape(
      batch: 3, height: 47, width: 33, inputChannels: 16, outputChannels: 64,
      window: Window(3, stride: 2, padding: 1)),
    ConvolutionShape(batch: 3, height: 30, width: 30, inputChannels: 16, outputChannels: 700, window: Window(1)),
    ConvolutionShape(
      batch: 3, height: 15, width: 13, inputChannels: 40, outputChannels: 40, window: Window(5, padding: 2),
      groups: 40),
  ]

  @Test(arguments: shapes) func `convolutions do not depend on the number of threads`(shape: ConvolutionShape) {
    let naive = NaiveConvolution(shape, seed: 1)
    let bias = Buffer(Array(naive.weights.prefix(shape.outputChannels)))
    let pooledCotangent = Buffer(Array(naive.cotangent.prefix(shape.poolingShape.outputCount)))
    let results = [1, 2, 5].map { threads in
      Threads.setCount(threads)
      defer { Threads.setCount(1) }
      // New buffers, so that no cached transform is used again.
      let input = Buffer(naive.input)
      let weights = Buffer(naive.weights)
      let pooled = ConvolutionDispatch.pooledForward(input: input, weights: weights, bias: bias, shape: shape)
      let gradients = [nil, pooled.indices].map { indices in
        ConvolutionDispatch.gradients(
          input: input, weights: weights, cotangent: indices == nil ? Buffer(naive.cotangent) : pooledCotangent,
          poolingIndices: indices, shape: shape)
      }
      let full = ConvolutionDispatch.forward(input: input, weights: weights, bias: bias, shape: shape)
      return [full.array, pooled.values.array]
        + gradients.flatMap { [$0.input?.array ?? [], $0.weights?.array ?? []] }
    }
    #expect(results[0] == results[1])
    #expect(results[0] == results[2])
    #expect(results[0].allSatisfy { $0.contains { $0 != 0 } })
  }

  #if arch(x86_64)
    /// Subnormal numbers are smaller than 1.2e-38, and x86 computes with them slowly.
    @Test func `matrix products replace subnormal numbers by zero`() {
      let small = Buffer(repeating: 2e-38, count: 256)
      let half = Buffer(repeating: 0.5, count: 256)
      // Each element would be the sum of 16 products of 1e-38.
      let product = DenseProduct.multiply(
        small, isTransposed: false, half, isTransposed: false, rows: 16, columns: 16, inner: 16)
      #expect(product.array.allSatisfy { $0 == 0 })
      // Other operations do not.
      #expect(ElementWise.multiply(small, half).array.allSatisfy { $0 > 0 })
    }

    /// A model whose sigmoids are saturated has such gradients in every step.
    @Test(arguments: shapes) func `convolutions replace subnormal numbers by zero`(shape: ConvolutionShape) {
      let naive = NaiveConvolution(shape, seed: 1)
      // Each product is at most about 1e-42.
      let input = Buffer(naive.input.map { $0 * 1e-21 })
      let weights = Buffer(naive.weights.map { $0 * 1e-21 })
      let cotangent = Buffer(naive.cotangent.map { $0 * 1e-21 })
      let output = ConvolutionDispatch.forward(input: input, weights: weights, bias: nil, shape: shape)
      let gradients = ConvolutionDispatch.gradients(
        input: input, weights: weights, cotangent: cotangent, poolingIndices: nil, shape: shape)
      #expect([output, gradients.input, gradients.weights].allSatisfy { $0?.array.allSatisfy { $0 == 0 } == true })
    }
  #endif

  @Test func `element-wise operations do not depend on the number of threads`() {
    let count = 100_003
    var random = RandomGenerator(seed: 2)
    let x = Buffer((0..<count).map { _ in Float(random.uniform(in: -1...1)) })
    let results = [1, 3].map { threads in
      Threads.setCount(threads)
      defer { Threads.setCount(1) }
      let zeros = Buffer(repeating: 0, count: count)
      var all = [AdamStep.Operands(parameter: x, gradient: x, firstMoment: zeros, secondMoment: zeros)]
      let step = AdamStep(number: 1, learningRate: 1e-3, beta1: 0.9, beta2: 0.999, epsilon: 1e-8)
      step.update(&all)
      let updated = [all[0].parameter, all[0].firstMoment, all[0].secondMoment]
      return (updated + [ElementWise.relu(x), ElementWise.add(x, x)]).map(\.array)
    }
    #expect(results[0] == results[1])
  }
}
