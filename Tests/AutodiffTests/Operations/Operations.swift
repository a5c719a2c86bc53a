import Autodiff
import Kernels

/// All operations by name, as in `scripts/golden/autodiff.py`. Linear ones are squared, so that their second derivative
/// is not zero.
enum Operations {
  typealias Function = @Sendable ([Tensor]) -> Tensor

  static let all: [String: Function] = [
    "add": { $0[0] + $0[1] },
    "subtract": { $0[0] - $0[1] },
    "multiply": { $0[0] * $0[1] },
    "divide": { $0[0] / $0[1] },
    "affine": { 1 - 2.5 * ($0[0] + 3) / 4 },
    "add_bias": { squared($0[0].addingBias($0[1])) },
    "broadcast": { squared($0[0].broadcast(to: [3, 2, 5])) },
    "sum": { squared($0[0]).sum(axes: [0, 2]) },
    "sum_all": { ($0[0] * $0[0] * $0[0]).sum() },
    "mean_keeping": { squared($0[0]).mean(axes: [1, 2], keepingAxes: true) },
    "maximum_of_rows": { squared($0[0].maximumOfRows()) },
    "log_softmax": { logSoftmax($0[0]) },
    "softmax": { softmax($0[0]) },
    "convolution": { convolution($0[0], $0[1]) },
    "exp": { exp($0[0]) },
    "log": { log($0[0]) },
    "sigmoid": { sigmoid($0[0]) },
    "relu": { squared(relu($0[0])) },
    "max_pool": { squared(maxPool($0[0])) },
    "convolution_max_pool": { squared(maxPool(convolution($0[0], $0[1]))) },
    "convolution_bias_relu": { squared(convolutionBiasRelu($0[0], $0[1], $0[2])) },
    "convolution_bias_relu_max_pool": {
      squared(convolutionBiasRelu($0[0], $0[1], $0[2], appliesMaxPool: true))
    },
    "bias_relu": { squared(biasRelu($0[0], $0[1])) },
    "matrix_product": { matrixProduct($0[0], $0[1]) },
    "gather_columns": { squared($0[0].gathered(columns: [2, 0, 2])) },
    "strided_convolution": { convolution($0[0], $0[1], window: Window(3, stride: 2, padding: 1)) },
    "pointwise_convolution": { convolution($0[0], $0[1], window: Window(1, stride: 2)) },
    "depthwise_convolution": { convolution($0[0], $0[1], window: Window(3, stride: 2, padding: 1), groups: 9) },
    "grouped_convolution": { convolution($0[0], $0[1], window: Window(3, padding: 2, dilation: 2), groups: 2) },
    "pointwise_convolution_bias_relu": { squared(convolutionBiasRelu($0[0], $0[1], $0[2], window: Window(1))) },
    "max_pool_of_three": { squared(maxPool($0[0], window: Window(3, stride: 2, padding: 1))) },
    "average_pool": { squared(averagePool($0[0], window: Window(3, stride: 2, padding: 1), countsPadding: false)) },
    "average_pool_with_padding": {
      squared(averagePool($0[0], window: Window(3, stride: 2, padding: 1), countsPadding: true))
    },
    "concatenated": { squared(concatenated($0)) },
    "clip": { squared(clip($0[0], from: -0.5, to: 0.75)) },
    "sigmoid_of_images": { sigmoid($0[0]) },
    "inverse_square_root": { inverseSquareRoot($0[0]) },
    "channel_affine": { squared($0[0].channelAffine(scale: $0[1], offset: $0[2])) },
    "channel_affine_relu": {
      squared($0[0].channelAffineRelu(scale: $0[1], offset: $0[2], residual: $0.count > 3 ? $0[3] : nil))
    },
    "normalized": { inputs in
      let (mean, variance) = inputs[0].channelMoments
      let running = [0, 1].map { Tensor(repeating: $0, mean.shape) }
      if let fused = normalized(inputs + running, epsilon: 1e-5, momentum: 0.9, adding: nil, appliesRelu: false) {
        return squared(fused.output)
      }
      let scale = inputs[1] * inverseSquareRoot(variance + 1e-5)
      return squared(inputs[0].channelAffine(scale: scale, offset: inputs[2] - mean * scale))
    },
    "reshape": { squared($0[0].reshaped([6, 4])) },
    "batched_matrix_product": { matrixProduct($0[0], $0[1], transposesRight: true) },
    "standardized_rows": { $0[0].standardizedRows(epsilon: 1e-5) },
    "gelu": { gelu($0[0]) },
    "erf": { erf($0[0]) },
    "power": { pow($0[0], 2.5) },
    "tanh": { tanh($0[0]) },
    "softplus": { softplus($0[0]) },
    "leaky_relu": { squared(leakyRelu($0[0], slope: $0[1])) },
    "elu": { elu($0[0], scale: 1.5) },
    "mish": { mish($0[0]) },
    "abs": { squared(abs($0[0])) },
    "maximum": { squared(maximum($0[0], $0[1])) },
    "maximum_of_axes": { squared($0[0].maximum(axes: [0, 2])) },
    "permuted": { squared($0[0].permuted([2, 0, 1])) },
    // Every other row, twice.
    "view": { squared($0[0].elements(of: StridedView(offset: 1, sizes: [2, 2, 3], strides: [0, 10, 1]))) },
    "padded": { squared($0[0].padded(before: [0, 1], after: [2, 0], value: 3)) },
  ]

  private static func squared(_ x: Tensor) -> Tensor {
    x * x
  }
}
