import Networks

/// The defaults that depend on other settings or on the dataset.
///
/// A default may depend on the network, its weights and trainable layers, the dataset and the optimizer. A default
/// never depends on which fields the study file spells out, on the mitigation, or on another arm.
extension TrainingSettings {
  /// Returns L-BFGS for a linear head on a frozen, pretrained network, and otherwise AdamW.
  func defaultOptimizer(on backbone: Network) -> OptimizerKind {
    trainsPretrainedHead && backbone.hasLinearHead ? .lbfgs : .adamw
  }

  /// Sets the defaults that follow from the network, the weights, the trainable layers and the optimizer.
  mutating func applyDefaults(on backbone: Network, in experiment: Experiment) {
    classWeights = trainsPretrainedHead ? .balanced : .equal
    if isLinearProbe {
      refit = experiment.source.foldCount != nil
    } else {
      let shared = trainableLayers == .head ? nil : experiment.source.labelSet?.group?.trainingCounts
      applyGradientDescentDefaults(on: backbone, imageCount: shared?.upperBound ?? experiment.images.training)
      batchSize = min(batchSize, shared?.lowerBound ?? experiment.minTrainingImageCount)
    }
  }

  private mutating func applyGradientDescentDefaults(on backbone: Network, imageCount: Int) {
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
      applyFineTuningRates(on: backbone)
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
    // The default class weights need two images in a batch.
    batchSize = min(batchSize, max(imageCount / minStepsPerEpoch, classWeights == .equal ? 1 : 2))
  }

  /// Sets the default learning rates for fine-tuning. The rates for transformers and for networks with batch
  /// normalization were chosen as `cluster/evidence.md` says; all other networks get a rate between those two.
  private mutating func applyFineTuningRates(on backbone: Network) {
    guard backbone.isTransformer else {
      learningRate = backbone.layers.contains { $0.operation is BatchNormalization } ? 1e-3 : 3e-4
      return
    }
    learningRate = 1e-5
    // The new head gets a higher learning rate, since it would hardly learn at the low rate of the pretrained layers.
    let hasHead = !backbone.headParameterNames.isEmpty
    learningRateMultipliers = hasHead ? [LearningRateMultiplier(layers: .head, factor: 100)] : []
  }
}
