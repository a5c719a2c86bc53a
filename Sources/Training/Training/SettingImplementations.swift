import Attribution
import Networks
import Studies

// Conversions from the settings of a study to their implementations in other modules.

extension Mitigation {
  /// `nil` for counterexamples, which change the images instead.
  package var explanationLoss: (any ExplanationLoss)? {
    let loss = type.loss.init()
    guard let loss = loss as? any HeatmapLoss else { return loss as? any ExplanationLoss }
    // `method` is a class activation map in all validated trials, so the default is never used.
    return ActivationMapLoss(
      loss: loss, method: (method.method as? any ClassActivationMap) ?? HiResCAM(),
      explainsPredictedClass: targetClass == .predictedClass, layers: targetLayers)
  }
}

extension ClassificationLossKind {
  /// - Parameter classWeights: one per class; `nil` to weight all images equally.
  func loss(classWeights: [Double]? = nil, labelSmoothing: Double = 0) -> any ClassificationLoss {
    let weights = classWeights?.map { Float($0) }
    return switch self {
    case .crossEntropy: CrossEntropy(classWeights: weights, labelSmoothing: labelSmoothing)
    case .sigmoidCrossEntropy: SigmoidCrossEntropy(classWeights: weights)
    case .meanSquaredError: SigmoidMeanSquaredError(classWeights: weights)
    }
  }
}

extension Arm {
  var newOptimizer: any Optimizer {
    switch optimizer {
    case .adam, .adamw: Adam(weightDecay: weightDecay ?? 0)
    case .sgd: SGD(weightDecay: weightDecay ?? 0)
    }
  }

  /// The loss in an epoch, which has a heatmap term since `Mitigation.startEpoch`.
  func objective(epoch: Int, weightScale: Double, classWeights: [Double]?) -> Objective {
    var heatmap: Objective.WeightedLoss?
    if let term = mitigation, let loss = term.explanationLoss, epoch >= term.startEpoch ?? 0 {
      heatmap = .init(loss, weight: term.weight * weightScale)
    }
    return Objective(
      classification: classificationLoss.loss(classWeights: classWeights, labelSmoothing: labelSmoothing ?? 0),
      heatmap: heatmap)
  }

  /// Those with gradients and, unless frozen, the running statistics of batch normalization.
  func updatedParameterNames(of network: Network) -> [String] {
    network.updatedParameterNames(
      trained: trainableLayers.parameterNames(of: network), freezesBatchNorm: batchNorm == .frozen)
  }
}

extension Trial {
  var network: Network {
    var network = experiment.network
    if case .from(let layer) = arm.trainableLayers {
      network.firstTrainedLayerIndex = network.firstIndex(ofLayer: layer)
    }
    return network
  }

  /// Whether the outputs of frozen layers can be computed before the training, and are all that the loss needs.
  package var hasConstantFeatures: Bool {
    arm.trainableLayers != .all && experiment.augmentation == nil
      && (arm.mitigation?.needsAllLayers != true || hasStoredCounterexamples)
      && network.featureLayerIndex != Network.imagesIndex
  }

  /// Whether the tested model is a head that is trained again, with the validation images: in a cross-validation whose
  /// validation results choose nothing. With masks, the features of further counterexamples would take too long.
  package var refitsHead: Bool {
    fold != nil && arm.trainableLayers == .head && hasConstantFeatures && !arm.comparesEpochs
      && experiment.source.format.segments.isEmpty
  }

  /// Whether a few counterexamples of each image are used in all epochs, so that their features are computed once.
  var hasStoredCounterexamples: Bool {
    arm.trainableLayers == .head && experiment.augmentation == nil && weights != nil
      && arm.mitigation?.type == .counterexamples && arm.mitigation?.startEpoch == nil
  }

  /// For each image, if `hasStoredCounterexamples`. Large datasets need fewer.
  var storedCounterexampleCount: Int { min(max(4000 / max(experiment.images.training, 1), 1), 4) }
}
