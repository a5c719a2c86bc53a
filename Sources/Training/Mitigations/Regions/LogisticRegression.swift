import Autodiff
import Kernels

/// Multinomial logistic regression with a penalty on the squared weights, solved by L-BFGS (Liu and Nocedal, 1989).
package struct LogisticRegression {
  /// How the centered inputs are scaled before the penalty applies.
  package enum Scaling {
    /// Each input has a variance of 1.
    case eachInput

    /// The variances add up to 1, and keep their proportions.
    case allInputs
  }

  /// inputs x classes, for the inputs as they were given.
  package let kernel: Tensor

  /// One per class.
  package let bias: Tensor

  /// The mean of each input.
  package let mean: Tensor

  private static let maxIterations = 60

  /// Minimizes the mean cross-entropy plus `penalty` / 2 times the sum of the squared weights.
  /// - Parameters:
  ///   - inputs: samples x inputs.
  ///   - targets: samples x classes, the probability of each class, times the weight of the sample.
  ///   - penalty: 1 / (C x samples) in scikit-learn.
  package init(inputs: Tensor, targets: Tensor, scaling: Scaling, penalty: Float) {
    let kernelShape: Shape = [inputs.shape[1], targets.shape[1]]
    let (mean, variances) = inputs.channelMoments
    let scales = Tensor(mean.shape, Self.scales(forVariances: variances.array, scaling))
    let scaled = inputs.channelAffine(scale: scales, offset: -(mean * scales))

    /// The values are those of the kernel, followed by those of the bias.
    func weights(_ values: [Float]) -> (kernel: Tensor, bias: Tensor) {
      let kernel = Tensor(kernelShape, Array(values[..<kernelShape.count]))
      return (kernel, Tensor([kernelShape[1]], Array(values[kernelShape.count...])))
    }

    let start = [Float](repeating: 0, count: kernelShape.count + kernelShape[1])
    let solution = LBFGS.minimum(from: start, maxIterations: Self.maxIterations) { values in
      let kernel = weights(values).kernel.asVariable
      let bias = weights(values).bias.asVariable
      let logProbabilities = logSoftmax(matrixProduct(scaled, kernel, bias: bias))
      let crossEntropy = (targets * logProbabilities).sum() * (-1 / Float(inputs.shape[0]))
      let loss = crossEntropy + (kernel * kernel).sum() * (penalty / 2)
      let gradients = gradient(of: loss, wrt: [kernel, bias], isDifferentiable: false)
      return (loss.scalar, gradients[0].array + gradients[1].array)
    }
    let (scaledKernel, scaledBias) = weights(solution)
    let kernel = scaledKernel * scales.reshaped([kernelShape[0], 1])
    self.kernel = kernel
    self.mean = mean
    bias = scaledBias - matrixProduct(mean.reshaped([1, kernelShape[0]]), kernel).reshaped(scaledBias.shape)
  }

  private static func scales(forVariances variances: [Float], _ scaling: Scaling) -> [Float] {
    let total = max(variances.reduce(0, +), 1e-20)
    switch scaling {
    case .allInputs:
      return variances.map { _ in 1 / total.squareRoot() }
    case .eachInput:
      // Otherwise, a channel that is nearly always 0 would get a huge weight.
      let minVariance = 0.01 * total / Float(variances.count)
      return variances.map { 1 / max($0, minVariance).squareRoot() }
    }
  }
}
