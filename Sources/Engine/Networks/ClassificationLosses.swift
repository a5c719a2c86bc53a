import Autodiff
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
}

/// Another loss, of the logits of one batch plus constants.
package struct OffsetLoss: ClassificationLoss {
  private let loss: any ClassificationLoss
  private let offsets: [Float]

  /// - Parameter offsets: batch x classes.
  package init(_ loss: any ClassificationLoss, offsets: [Float]) {
    self.loss = loss
    self.offsets = offsets
  }

  package func callAsFunction(logits: Tensor, classes: [Int]) -> Tensor {
    loss(logits: logits + Tensor(logits.shape, offsets), classes: classes)
  }
}

/// The categorical cross-entropy of the softmax of the logits.
package struct CrossEntropy: ClassificationLoss {
  private let classWeights: [Float]?
  private let labelSmoothing: Float

  /// - Parameter labelSmoothing: the fraction of each label that is distributed over all classes.
  package init(classWeights: [Float]? = nil, labelSmoothing: Double = 0) {
    self.classWeights = classWeights
    self.labelSmoothing = Float(labelSmoothing)
  }

  package func callAsFunction(logits: Tensor, classes: [Int]) -> Tensor {
    let logProbabilities = logSoftmax(logits)
    let loss = -logProbabilities.gathered(columns: classes).weighted(by: classWeights, classes: classes).mean()
    guard labelSmoothing > 0 else { return loss }
    // The loss for labels that are the same for all classes. Here, PyTorch weights each class instead of each sample.
    var uniform = -logProbabilities
    if let classWeights {
      let mean = classes.reduce(0) { $0 + classWeights[$1] } / Float(classes.count)
      uniform = uniform * Tensor([1, classWeights.count], classWeights.map { $0 / mean })
    }
    return loss * (1 - labelSmoothing) + uniform.mean() * labelSmoothing
  }
}

/// The cross-entropy of sigmoid outputs that are divided by their sum, as in Keras, which also clips probabilities.
package struct SigmoidCrossEntropy: ClassificationLoss {
  private let classWeights: [Float]?

  package init(classWeights: [Float]? = nil) {
    self.classWeights = classWeights
  }

  package func callAsFunction(logits: Tensor, classes: [Int]) -> Tensor {
    // log sigmoid(x) = -log(1 + exp(-x)). The constant factor max(1, exp(-x)) is taken out to avoid overflow.
    let logFactor = relu(-logits.detached)
    let logSigmoids = -(logFactor + log(exp(-logFactor) + exp(-logits - logFactor)))
    // The softmax of log(p) is p / sum(p).
    return -logSoftmax(logSigmoids).gathered(columns: classes).weighted(by: classWeights, classes: classes).mean()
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
