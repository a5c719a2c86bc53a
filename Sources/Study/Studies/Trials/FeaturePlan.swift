import Mitigations
import Networks

/// The policy for caching the outputs (features) of frozen layers, so that no training step runs these layers.
package enum FeaturePlan: Sendable {
  /// Nothing is cached, and each training step runs the whole network.
  case recomputed

  /// The features of the images are cached, and the loss needs only the logits.
  case cached

  /// The features of the images are cached, and the loss computes heatmaps from them.
  case cachedForHeatmaps

  /// A mitigation creates a few augmented views of each training image, whose features are cached for all epochs.
  case cachedViews
}

extension Trial {
  package var featurePlan: FeaturePlan {
    // The early return avoids building the network, which is expensive.
    guard settings.allowedPlan != .recomputed else { return .recomputed }
    let hasFrozenLayers = networkForTraining.featureLayerIndex != Network.imagesIndex
    return hasFrozenLayers ? settings.allowedPlan : .recomputed
  }
}

extension TrainingSettings {
  /// The caching plan that the arm's settings allow, assuming that the network has frozen layers.
  fileprivate var allowedPlan: FeaturePlan {
    guard trainableLayers != .all, !augmentation.changesImages else { return .recomputed }
    switch mitigationInput {
    case .nothing: return .cached
    case .targetLayers: return .cachedForHeatmaps
    case .changedImages where trainsPretrainedHead: return .cachedViews
    case .changedImages, .allLayers: return .recomputed
    }
  }

  /// The input that the arm's mitigations need in a training step besides the logits, such as feature maps or edited
  /// images.
  ///
  /// The value is `allLayers` if the mitigations need different inputs, or need edited images only after a delay.
  var mitigationInput: MitigationInput {
    // For a linear probe, a quadratic loss needs no input per step, since its matrix is computed once.
    let perStepMitigations = mitigations.filter { !(isLinearProbe && $0.type.isQuadratic) }
    let inputs = Set(perStepMitigations.map(\.input)).subtracting([.nothing])
    guard let input = inputs.first else { return .nothing }
    let startsLater = mitigations.contains { $0.delayEpochs != 0 }
    return inputs.count > 1 || (input == .changedImages && startsLater) ? .allLayers : input
  }

  /// The caching plan if the arm trains only a head on a frozen backbone without augmentation; otherwise `nil`.
  var frozenBackbonePlan: FeaturePlan? {
    trainsPretrainedHead && !augmentation.changesImages ? allowedPlan : nil
  }
}
