import Networks

/// The defaults that are not constants.
///
/// A default may follow the network, its weights and trainable layers, the dataset, and the optimizer to which the
/// setting belongs. It never depends on which fields are written, on the mitigation, or on another arm.
extension Arm {
  /// Returns L-BFGS for a linear head on a frozen, pretrained network, and otherwise AdamW.
  /// - Parameter backbone: `nil` if it is unknown, in which case its head is taken to be linear.
  func defaultOptimizer(on backbone: Network?) -> OptimizerKind {
    trainsPretrainedHead && backbone?.hasLinearHead != false ? .lbfgs : .adamw
  }

  /// Sets the defaults that follow from the weights, the trainable layers and the optimizer.
  mutating func applyDefaults(in experiment: Experiment) {
    classWeights = trainsPretrainedHead ? .balanced : .equal
    if isLinearProbe {
      refit = experiment.source.foldCount != nil
    } else {
      applyGradientDescentDefaults(imageCount: experiment.images.training)
      batchSize = min(batchSize, experiment.minTrainingImageCount)
    }
  }

  private mutating func applyGradientDescentDefaults(imageCount: Int) {
    /// Returns the number of epochs in which a model sees about `total` images.
    func epochCount(forImages total: Int, in range: ClosedRange<Int>) -> Int {
      min(max(total / max(imageCount, 1), range.lowerBound), range.upperBound)
    }

    learningRateSchedule = .warmupLinearDecay
    if optimizer == .adamw { weightDecay = trainsPretrainedHead ? 0.1 : 0.01 }
    if trainsPretrainedHead {
      // These values were chosen on the features of eight datasets, listed in `pretrained.md`.
      learningRate = 2e-2
      epochs = epochCount(forImages: 20_000, in: 20...60)
      batchSize = 32
    } else if isPretrained {
      learningRate = 3e-4
      epochs = epochCount(forImages: 6_000, in: 3...10)
      batchSize = 16
    } else {
      learningRate = 1e-3
      epochs = epochCount(forImages: 15_000, in: 2...20)
      batchSize =
        switch imageCount {
        case ..<2000: 8
        case ..<10_000: 16
        default: 32
        }
    }
    let minStepsPerEpoch = 4
    batchSize = min(batchSize, max(imageCount / minStepsPerEpoch, 1))
  }
}
