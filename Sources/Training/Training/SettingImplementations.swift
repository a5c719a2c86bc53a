import Networks
import Studies

// Conversions from the settings of a study to their implementations in other modules.

extension ClassificationLossKind {
  /// - Parameters:
  ///   - classWeights: one per class; `nil` to weight all images equally.
  ///   - offsets: the `Mitigation.logitOffsets` of one batch; empty for none. `conflictingSettingsError` refuses
  ///     them for the mean squared error.
  func loss(classWeights: [Double]? = nil, labelSmoothing: Double = 0, offsets: [Float] = []) -> any ClassificationLoss
  {
    let weights = classWeights?.map { Float($0) }
    return switch self {
    case .crossEntropy: CrossEntropy(classWeights: weights, labelSmoothing: labelSmoothing, offsets: offsets)
    case .normalizedSigmoidCrossEntropy: NormalizedSigmoidCrossEntropy(classWeights: weights, offsets: offsets)
    case .meanSquaredError: SigmoidMeanSquaredError(classWeights: weights)
    }
  }
}

extension TrainingSettings {
  var newOptimizer: any Optimizer {
    switch optimizer {
    // A linear probe takes no steps.
    case .adam, .adamw, .lbfgs: Adam(weightDecay: weightDecay)
    case .sgd: SGD(weightDecay: weightDecay)
    }
  }

  /// Returns the names of the parameters with gradients and, unless they are frozen, of the running statistics of batch
  /// normalization.
  func updatedParameterNames(of network: Network) -> [String] {
    network.updatedParameterNames(
      trained: trainableLayers.parameterNames(of: network), freezesBatchNorm: batchNorm == .frozen)
  }
}
