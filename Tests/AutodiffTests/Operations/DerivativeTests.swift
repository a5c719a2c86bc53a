import Autodiff
import Kernels
import Randomness
import TestKit
import Testing

/// Compares every operation to second order with finite differences, at inputs away from kinks.
@Suite(.onAllDevices) struct DerivativeTests {
  struct Case: Sendable, CustomTestStringConvertible {
    let operation: String
    let inputs: [TensorRecipe]
    var orders = 2

    var testDescription: String { "\(operation) of \(inputs.map(\.shape))" }
  }

  static let cases = [
    Case(operation: "add", inputs: [TensorRecipe([2, 3], seed: 1), TensorRecipe([3], seed: 2)]),
    Case(operation: "subtract", inputs: [TensorRecipe([3, 1], seed: 3), TensorRecipe([4], seed: 4)]),
    Case(
      operation: "multiply", inputs: [TensorRecipe([2, 1, 3], seed: 5), TensorRecipe([4, 1], seed: 6)], orders: 3),
    Case(
      operation: "divide",
      inputs: [TensorRecipe([2, 3], seed: 7), TensorRecipe([1, 3], seed: 8, scale: 0.5, shift: 2)],
      orders: 3),
    Case(operation: "affine", inputs: [TensorRecipe([11], seed: 9)]),
    Case(operation: "add_bias", inputs: [TensorRecipe([2, 2, 9], seed: 10), TensorRecipe([9], seed: 11)]),
    Case(operation: "broadcast", inputs: [TensorRecipe([2, 1], seed: 12)]),
    Case(operation: "sum", inputs: [TensorRecipe([2, 3, 4], seed: 13)]),
    Case(operation: "sum_all", inputs: [TensorRecipe([3, 4], seed: 14)], orders: 3),
    Case(operation: "mean_keeping", inputs: [TensorRecipe([2, 2, 3, 2], seed: 15)]),
    Case(operation: "log_softmax", inputs: [TensorRecipe([3, 4], seed: 16)], orders: 3),
    Case(operation: "softmax", inputs: [TensorRecipe([3, 4], seed: 17)], orders: 3),
    Case(operation: "exp", inputs: [TensorRecipe([10], seed: 18)], orders: 3),
    Case(operation: "log", inputs: [TensorRecipe([10], seed: 19, scale: 0.5, shift: 2)], orders: 3),
    Case(operation: "sigmoid", inputs: [TensorRecipe([10], seed: 20, scale: 2)], orders: 3),
    Case(
      operation: "matrix_product", inputs: [TensorRecipe([3, 5], seed: 21), TensorRecipe([5, 2], seed: 22)], orders: 3),
    Case(operation: "gather_columns", inputs: [TensorRecipe([3, 4], seed: 23)]),
    Case(operation: "reshape", inputs: [TensorRecipe([2, 3, 4], seed: 24)]),
    // By im2col, and by Winograd's transforms.
    Case(
      operation: "convolution", inputs: [TensorRecipe([2, 3, 4, 2], seed: 25), TensorRecipe([3, 3, 2, 3], seed: 26)],
      orders: 3),
    Case(
      operation: "convolution",
      inputs: [TensorRecipe([1, 5, 6, 16], seed: 27), TensorRecipe([3, 3, 16, 16], seed: 28)],
      orders: 3),
    Case(
      operation: "strided_convolution",
      inputs: [TensorRecipe([2, 5, 4, 3], seed: 40), TensorRecipe([3, 3, 3, 2], seed: 41)], orders: 3),
    Case(
      operation: "pointwise_convolution",
      inputs: [TensorRecipe([2, 5, 4, 3], seed: 42), TensorRecipe([1, 1, 3, 2], seed: 43)], orders: 3),
    Case(
      operation: "depthwise_convolution",
      inputs: [TensorRecipe([2, 5, 4, 9], seed: 44), TensorRecipe([3, 3, 1, 9], seed: 45)], orders: 3),
    Case(
      operation: "grouped_convolution",
      inputs: [TensorRecipe([1, 5, 4, 4], seed: 46), TensorRecipe([3, 3, 2, 6], seed: 47)], orders: 3),
    Case(operation: "average_pool", inputs: [TensorRecipe([2, 5, 4, 3], seed: 48)]),
    Case(operation: "average_pool_with_padding", inputs: [TensorRecipe([2, 5, 4, 9], seed: 49)]),
    Case(operation: "concatenated", inputs: [TensorRecipe([2, 3, 2], seed: 50), TensorRecipe([2, 3, 5], seed: 51)]),
    Case(operation: "sigmoid_of_images", inputs: [TensorRecipe([2, 2, 5], seed: 52, scale: 2)], orders: 3),
    Case(operation: "inverse_square_root", inputs: [TensorRecipe([7], seed: 53, scale: 0.5, shift: 2)], orders: 3),
    Case(
      operation: "channel_affine",
      inputs: [TensorRecipe([2, 3, 9], seed: 54), TensorRecipe([9], seed: 55), TensorRecipe([9], seed: 56)]),
    Case(
      operation: "normalized",
      inputs: [TensorRecipe([2, 3, 9], seed: 57, scale: 2), TensorRecipe([9], seed: 58), TensorRecipe([9], seed: 59)]),
    Case(
      operation: "batched_matrix_product",
      inputs: [TensorRecipe([2, 2, 3], seed: 60), TensorRecipe([2, 4, 3], seed: 61)], orders: 3),
    Case(operation: "softmax", inputs: [TensorRecipe([2, 2, 9], seed: 62)], orders: 3),
    Case(operation: "standardized_rows", inputs: [TensorRecipe([2, 2, 9], seed: 63, scale: 2)], orders: 3),
    Case(operation: "gelu", inputs: [TensorRecipe([2, 11], seed: 64, scale: 2)], orders: 3),
    Case(operation: "erf", inputs: [TensorRecipe([11], seed: 65, scale: 2)], orders: 3),
    Case(operation: "power", inputs: [TensorRecipe([9], seed: 66, scale: 0.5, shift: 2)], orders: 3),
    Case(operation: "tanh", inputs: [TensorRecipe([11], seed: 67, scale: 2)], orders: 3),
    Case(operation: "permuted", inputs: [TensorRecipe([2, 3, 4], seed: 68)]),
    Case(operation: "view", inputs: [TensorRecipe([3, 5], seed: 69)]),
    Case(operation: "padded", inputs: [TensorRecipe([2, 3], seed: 70)]),
  ]

  @Test(arguments: cases) func `derivatives agree with finite differences`(example: Case) throws {
    let function = try #require(Operations.all[example.operation])
    let check = DerivativeCheck(maxOrder: example.orders)
    #expect(check.failures(at: example.inputs.map(\.tensor), function) == [])
  }

  /// Distinct values in steps of 1/4, all of them further from a kink than two steps of the finite difference.
  @Test(
    arguments: [
      "relu", "max_pool", "max_pool_of_three", "maximum_of_rows", "maximum_of_axes", "abs", "elu", "softplus", "mish",
    ])
  func `piecewise linear operations agree with finite differences`(
    operation: String
  ) throws {
    var random = RandomGenerator(seed: 29)
    let shape: Shape = [2, 5, 4, 3]
    let values = random.permutation(of: shape.count).map { (Float($0) - 59.5) / 4 }
    let function = try #require(Operations.all[operation])
    let check = DerivativeCheck()
    #expect(check.failures(at: [Tensor(shape, values)], function) == [])
  }

  /// The sums are odd multiples of 1/8, so none is within two steps of zero.
  @Test func `bias and ReLU agree with finite differences`() throws {
    var random = RandomGenerator(seed: 35)
    let shape: Shape = [2, 3, 9]
    let values = random.permutation(of: shape.count).map { (Float($0) - 26.5) / 4 }
    let bias = (0..<9).map { Float($0 - 4) / 4 }
    let function = try #require(Operations.all["bias_relu"])
    #expect(DerivativeCheck().failures(at: [Tensor(shape, values), Tensor([9], bias)], function) == [])
  }

  /// By im2col and by Winograd's transforms. The step is small, so that no window changes its maximum.
  @Test(arguments: [(3, 4), (1, 16), (16, 16)]) func `convolution with max-pooling agrees with finite differences`(
    channels: (inputs: Int, outputs: Int)
  ) throws {
    let inputs = [
      TensorRecipe([1, 4, 5, channels.inputs], seed: 36, scale: 4).tensor,
      TensorRecipe([3, 3, channels.inputs, channels.outputs], seed: 37).tensor,
    ]
    let function = try #require(Operations.all["convolution_max_pool"])
    #expect(DerivativeCheck(step: 1 / 1024, tolerance: 3e-3).failures(at: inputs, function) == [])
  }

  /// The large biases keep every channel on one side of the kink, alternately above and below it.
  @Test(arguments: ["convolution_bias_relu", "convolution_bias_relu_max_pool"], [(3, 4), (1, 16), (16, 16)])
  func `convolution with bias and ReLU agrees with finite differences`(
    operation: String, channels: (inputs: Int, outputs: Int)
  ) throws {
    let farAway = 5 * Float(channels.inputs).squareRoot()
    let inputs = [
      TensorRecipe([1, 4, 5, channels.inputs], seed: 36).tensor,
      TensorRecipe([3, 3, channels.inputs, channels.outputs], seed: 37).tensor,
      Tensor([channels.outputs], (0..<channels.outputs).map { $0.isMultiple(of: 2) ? farAway : -farAway }),
    ]
    let function = try #require(Operations.all[operation])
    // With pooling, the step is small, so that no window changes its maximum, but rounding errors are larger. Golden
    // values are compared more closely.
    let isPooled = operation.hasSuffix("max_pool")
    let check = isPooled ? DerivativeCheck(step: 1 / 512, tolerance: 2e-2) : DerivativeCheck()
    #expect(check.failures(at: inputs, function) == [])
  }

  /// Values in steps of 1/4, far from -1/2, 3/4 and the negated addends.
  @Test(arguments: [("clip", 1), ("channel_affine_relu", 3), ("channel_affine_relu", 4)])
  func `clipping and fused normalization agree with finite differences`(operation: String, inputs: Int) throws {
    var random = RandomGenerator(seed: 38)
    let shape: Shape = [2, 3, 9]
    let values = Tensor(shape, random.permutation(of: shape.count).map { (Float($0) - 26.5) / 4 })
    let ones = Tensor(repeating: 1, [9])
    let all = [values, ones, Tensor(repeating: 0.25, [9]), Tensor(repeating: 0.5, shape)]
    let function = try #require(Operations.all[operation])
    let check = DerivativeCheck(step: 1 / 256, tolerance: 1e-2)
    #expect(check.failures(at: Array(all.prefix(inputs)), function) == [])
  }

  @Test(arguments: ["leaky_relu", "maximum"]) func `functions of two operands agree with finite differences`(
    operation: String
  ) throws {
    var random = RandomGenerator(seed: 39)
    let shape: Shape = [2, 3, 9]
    let values = random.permutation(of: shape.count).map { (Float($0) - 26.5) / 4 }
    let function = try #require(Operations.all[operation])
    let others = Tensor(repeating: 0.25, shape)
    #expect(DerivativeCheck(step: 1 / 64).failures(at: [Tensor(shape, values), others], function) == [])
  }

  @Test func `maximum broadcasts its operands`() {
    let a = Tensor([2, 2], [1, 5, 3, -1]).asVariable
    let b = Tensor([2], [2, 4]).asVariable
    let larger = maximum(a, b)
    #expect(larger.array == [2, 5, 3, 4])
    #expect(gradient(of: larger, wrt: [a, b]).map(\.array) == [[0, 1, 1, 0], [1, 1]])
  }

  @Test func `every operation is tested`() {
    let kinked: Set = [
      "maximum_of_axes", "abs", "elu", "softplus", "mish", "leaky_relu", "maximum",
      "clip", "max_pool_of_three", "channel_affine_relu", "pointwise_convolution_bias_relu",
      "relu", "max_pool", "maximum_of_rows", "bias_relu", "convolution_max_pool", "convolution_bias_relu",
      "convolution_bias_relu_max_pool",
    ]
    #expect(kinked.union(Self.cases.map(\.operation)) == Set(Operations.all.keys))
  }

  /// A chain of all kinds of layers, differentiated as by a heatmap loss.
  @Test func `gradient within a loss agrees with finite differences`() {
    let check = DerivativeCheck(step: 1 / 64)
    let x = TensorRecipe([2, 4, 4, 2], seed: 30).tensor
    let inputs = [
      TensorRecipe([3, 3, 2, 3], seed: 31).tensor, TensorRecipe([6, 4], seed: 32).tensor,
      TensorRecipe([4], seed: 33).tensor,
    ]
    let found = check.failures(at: inputs) { inputs in
      let activations = sigmoid(convolution(x, inputs[0])).requiringGradient
      // Means instead of max-pooling keep the function smooth.
      let pooled = activations.reshaped([2, 2, 8, 3]).mean(axes: [2]).reshaped([2, 6])
      let logits = matrixProduct(pooled * pooled, inputs[1]).addingBias(inputs[2])
      let slope = gradient(of: softmax(logits).gathered(columns: [1, 3]).sum(), wrt: [activations])[0]
      return (activations * slope).sum(axes: [3])
    }
    #expect(found == [])
  }

  /// The check detects the classic bug: a gradient that was treated as a constant.
  @Test func `gradient treated as a constant is detected`() {
    let found = DerivativeCheck().failures(at: [TensorRecipe([4], seed: 34, shift: 2).tensor]) { inputs in
      let x = inputs[0].requiringGradient
      return x * gradient(of: x * x * x, wrt: [x], isDifferentiable: false)[0]
    }
    #expect(!found.isEmpty)
  }
}
