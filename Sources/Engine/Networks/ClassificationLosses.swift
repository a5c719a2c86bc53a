import Autodiff
import Foundation
import Kernels

/// A classification loss: the mean over the batch, computed from the logits (batch x classes) and the true classes.
/// Class weights, one positive number per class, make it a weighted mean, as `weight` in PyTorch.
package protocol ClassificationLoss: Sendable {
  func callAsFunction(logits: Tensor, classes: [Int]) -> Tensor
}

extension Tensor {
  /// Multiplies each row by its class weight divided by the batch's mean weight: the mean becomes the weighted mean.
  fileprivate func weighted(by classWeights: [Float]?, classes: [Int]) -> Tensor {
    guard let classWeights else { return self }
    let weights = classes.map { classWeights[$0] }
    let mean = weights.reduce(0, +) / Float(weights.count)
    let sizes = [weights.count] + [Int](repeating: 1, count: shape.rank - 1)
    return self * Tensor(Shape(sizes), weights.map { $0 / mean })
  }

  /// Adds constants of the same shape, unless there are none.
  fileprivate func adding(offsets: [Float]) -> Tensor {
    offsets.isEmpty ? self : self + Tensor(shape, offsets)
  }
}

/// The categorical cross-entropy of the softmax of the logits.
package struct CrossEntropy: ClassificationLoss {
  private let classWeights: [Float]?
  private let labelSmoothing: Float
  private let offsets: [Float]

  /// - Parameters:
  ///   - labelSmoothing: the fraction of each label that is distributed over all classes.
  ///   - offsets: batch x classes, which are added to the logits of one batch (logit adjustment); empty for none.
  package init(classWeights: [Float]? = nil, labelSmoothing: Double = 0, offsets: [Float] = []) {
    self.classWeights = classWeights
    self.labelSmoothing = Float(labelSmoothing)
    self.offsets = offsets
  }

  package func callAsFunction(logits: Tensor, classes: [Int]) -> Tensor {
    let logProbabilities = logSoftmax(logits.adding(offsets: offsets))
    let total = logProbabilities.gathered(columns: classes).weighted(by: classWeights, classes: classes).sum()
    let loss = total / -Float(classes.count)
    guard labelSmoothing > 0 else { return loss }
    // The loss for labels that are the same for all classes. Here, PyTorch weights each class instead of each sample.
    var uniform = -logProbabilities
    if let classWeights {
      let mean = classes.reduce(0) { $0 + classWeights[$1] } / Float(classes.count)
      uniform = uniform * Tensor([1, classWeights.count], classWeights.map { $0 / mean })
    }
    if !offsets.isEmpty {
      // The smoothed labels are those of the logits without offsets. Unless the labels are shifted by the offsets too,
      // the network learns to subtract these, and so to use the group in reverse.
      let count = logits.shape[1]
      let factors = offsets.indices.map { exp(offsets[$0] - offsets[$0 / count * count + classes[$0 / count]]) }
      uniform = uniform * Tensor(logits.shape, factors)
    }
    return loss * (1 - labelSmoothing) + uniform.mean() * labelSmoothing
  }
}

/// The cross-entropy of sigmoid outputs that are divided by their sum, as in Keras, which also clips probabilities.
package struct NormalizedSigmoidCrossEntropy: ClassificationLoss {
  private let crossEntropy: CrossEntropy

  /// - Parameter offsets: batch x classes, which are added to the logarithms of the sigmoids; empty for none.
  package init(classWeights: [Float]? = nil, offsets: [Float] = []) {
    crossEntropy = CrossEntropy(classWeights: classWeights, offsets: offsets)
  }

  package func callAsFunction(logits: Tensor, classes: [Int]) -> Tensor {
    // log sigmoid(x) = -log(1 + exp(-x)). The constant factor max(1, exp(-x)) is taken out to avoid overflow.
    let logFactor = relu(-logits.detached)
    let logSigmoids = -(logFactor + log(exp(-logFactor) + exp(-logits - logFactor)))
    // The softmax of log(p) is p / sum(p).
    return crossEntropy(logits: logSigmoids, classes: classes)
  }
}

/// The mean of the squared differences between sigmoid(logits) and the one-hot label, as in the paper (`README.md`).
package struct SigmoidMeanSquaredError: ClassificationLoss {
  private let classWeights: [Float]?

  package init(classWeights: [Float]? = nil) {
    self.classWeights = classWeights
  }

  package func callAsFunction(logits: Tensor, classes: [Int]) -> Tensor {
    var oneHot = [Float](repeating: 0, count: logits.shape.count)
    for (row, column) in classes.enumerated() {
      oneHot[row * logits.shape[1] + column] = 1
    }
    let difference = sigmoid(logits) - Tensor(logits.shape, oneHot)
    return (difference * difference).weighted(by: classWeights, classes: classes).mean()
  }
}
