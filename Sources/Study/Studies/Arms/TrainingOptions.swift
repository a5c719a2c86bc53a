// The enum-valued settings of an arm.

package enum ClassificationLossKind: String, Codable, Sendable, CaseIterable {
  case crossEntropy = "cross_entropy"

  /// Cross-entropy of sigmoid(logits) divided by their sum, as in the baseline of the paper that heatsweep replicates.
  /// It is not PyTorch's binary cross-entropy.
  case normalizedSigmoidCrossEntropy = "normalized_sigmoid_cross_entropy"

  /// Mean squared error between sigmoid(logits) and the one-hot label. The paper that heatsweep replicates combines
  /// this loss with its heatmap loss.
  case meanSquaredError = "mse"
}

/// The initialization of the layer that computes the logits. Both cases scale the same random numbers differently.
package enum LastLayerInit: String, Codable, Sendable, CaseIterable {
  /// Weights within ±0.0001. Early in training, a heatmap loss that is invariant to the scale of the CAMs then has a
  /// far larger gradient than the classification loss. The model thus aligns its CAMs with the masks before it learns
  /// the classes.
  case nearZero = "near_zero"

  /// Weights within ±1 / sqrt(inputs), as in PyTorch.
  case uniform
}

/// The statistics that batch normalization uses in training.
package enum BatchNormMode: String, Codable, Sendable, CaseIterable {
  /// The statistics of each batch, which also update the running statistics.
  case batch

  /// The running statistics from the weights file, which are not updated.
  case frozen
}

/// The algorithm that updates the weights.
package enum OptimizerKind: String, Codable, Sendable, CaseIterable {
  /// Adam (Kingma and Ba, 2015) with the default decay rates.
  case adam

  /// Adam with decoupled weight decay (Loshchilov and Hutter, 2019).
  case adamw

  /// Stochastic gradient descent with momentum 0.9.
  case sgd

  /// A quasi-Newton method that fits a linear probe on all frozen features at once. The whole fit counts as one epoch.
  case lbfgs
}
