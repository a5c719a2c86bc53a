import Autodiff
import Kernels
import Statistics

/// Multinomial logistic regression with a penalty on the squared weights, fitted by L-BFGS (Liu and Nocedal, 1989).
package struct LogisticRegression {
  /// The weights, inputs x classes, for the inputs as they were given.
  package let kernel: Tensor

  /// The biases, one per class.
  package let bias: Tensor

  /// The mean of each input.
  package let mean: Tensor

  /// `C` in scikit-learn, for heads on frozen features. One value serves all tasks of `cluster/evidence.md`.
  private static let inversePenalty: Float = 0.01

  /// Fits a classifier as a linear head is fitted.
  /// - Parameters:
  ///   - inputs: samples x inputs.
  ///   - classes: the class of each sample.
  ///   - classWeights: one per class. Only their ratios matter.
  ///   - independentCount: the number of samples, without further versions of the same images.
  ///   - offsets: samples x classes, which are added to the logits only in this fit; empty for none.
  ///   - kernelPenalties: further terms of the loss, on the kernel for the inputs as they are given.
  package init(
    inputs: consuming Tensor, classes: [Int], classWeights: [Double], independentCount: Int, offsets: [[Float]] = [],
    kernelPenalties: [QuadraticPenalty] = []
  ) {
    let meanWeight = classes.reduce(0) { $0 + classWeights[$1] } / Double(classes.count)
    let targets = classes.flatMap { trueClass in
      classWeights.indices.map { $0 == trueClass ? Float(classWeights[trueClass] / meanWeight) : 0 }
    }
    self.init(
      inputs: inputs, targets: Tensor([classes.count, classWeights.count], targets),
      penalty: 1 / (Self.inversePenalty * Float(independentCount)), maxIterations: 300,
      offsets: offsets.isEmpty ? nil : Tensor([classes.count, classWeights.count], Array(offsets.joined())),
      kernelPenalties: kernelPenalties)
  }

  /// Minimizes the mean cross-entropy plus `penalty` / 2 times the sum of the squared weights of standardized inputs.
  /// - Parameters:
  ///   - inputs: samples x inputs.
  ///   - targets: samples x classes, the probability of each class, times the weight of the sample.
  ///   - penalty: 1 / (C x samples) in scikit-learn.
  ///   - offsets: samples x classes; `nil` for none.
  package init(
    inputs: consuming Tensor, targets: Tensor, penalty: Float, maxIterations: Int, offsets: Tensor? = nil,
    kernelPenalties: [QuadraticPenalty] = []
  ) {
    let shape = inputs.shape
    let kernelShape: Shape = [shape[1], targets.shape[1]]
    let (mean, scales) = inputs.channelStandardization
    let offset = -(mean * scales)
    // The inputs of a large dataset take gigabytes, and so are scaled in place.
    let scaled = Tensor(
      shape, PerChannel.affine(reusing: takeBuffer(of: inputs), scale: scales.buffer, offset: offset.buffer))
    let rowScales = scales.reshaped([kernelShape[0], 1])

    /// Splits a flat list of values into the kernel, which comes first, and the bias.
    func weights(_ values: Tensor) -> (kernel: Tensor, bias: Tensor) {
      let bias = values.sliced(kernelShape.count..<values.shape.count)
      return (values.sliced(0..<kernelShape.count).reshaped(kernelShape), bias)
    }

    let start = Tensor(repeating: 0, [kernelShape.count + kernelShape[1]])
    let solution = LBFGS.minimum(from: start, maxIterations: maxIterations) { values in
      let unpacked = weights(values)
      let kernel = unpacked.kernel.asVariable
      let bias = unpacked.bias.asVariable
      let logits = matrixProduct(scaled, kernel, bias: bias)
      let logProbabilities = logSoftmax(offsets.map { logits + $0 } ?? logits)
      let crossEntropy = (targets * logProbabilities).sum() * (-1 / Float(shape[0]))
      let ridge = (kernel * kernel).sum() * (penalty / 2)
      let loss = kernelPenalties.reduce(crossEntropy + ridge) { $0 + $1(kernel * rowScales) }
      let gradients = gradient(of: loss, wrt: [kernel, bias], isDifferentiable: false)
      return (loss.detached, concatenated([gradients[0].reshaped([kernelShape.count]), gradients[1]]))
    }
    let (scaledKernel, scaledBias) = weights(solution)
    let kernel = scaledKernel * rowScales
    self.kernel = kernel
    self.mean = mean
    bias = scaledBias - matrixProduct(mean.reshaped([1, kernelShape[0]]), kernel).reshaped(scaledBias.shape)
  }
}

extension Tensor {
  /// The mean of each channel, and the factor that gives it the variance 1.
  package var channelStandardization: (mean: Tensor, scale: Tensor) {
    let (mean, variance) = channelMoments
    let variances = variance.array
    // Otherwise, a channel that is nearly always 0 would get a huge weight.
    let minVariance = 0.01 * max(variances.reduce(0, +), 1e-20) / Float(variances.count)
    // Variation below a thousandth of the mean may be rounding error, which must not be amplified.
    let scales = zip(variances, mean.array).map { 1 / max($0, minVariance, 1e-6 * $1 * $1).squareRoot() }
    return (mean, Tensor(mean.shape, scales))
  }
}
