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

  /// The features of a few views of each training image (copies that a mitigation has edited) are cached for all epochs.
  case cachedViews

  /// Creates the plan that the settings of an arm allow.
  init(_ arm: Arm) {
    guard arm.trainableLayers != .all, !arm.augmentation.changesImages else {
      self = .recomputed
      return
    }
    self =
      switch arm.mitigationInput {
      case .nothing: .cached
      case .targetLayers: .cachedForHeatmaps
      case .changedImages where arm.trainsPretrainedHead: .cachedViews
      case .changedImages, .allLayers: .recomputed
      }
  }
}

extension Trial {
  package var featurePlan: FeaturePlan {
    let plan = FeaturePlan(arm)
    // The first condition avoids building the network. The second holds if no layer is frozen.
    return plan == .recomputed || networkForTraining.featureLayerIndex == Network.imagesIndex ? .recomputed : plan
  }
}

extension Arm {
  /// What a training step needs besides the logits for all mitigations together, such as feature maps or edited images.
  ///
  /// A step runs all layers if the mitigations need different inputs, or need edited images only after a delay.
  var mitigationInput: MitigationInput {
    let inputs = Set(mitigations.map(\.implementation.input)).subtracting([.nothing])
    guard let input = inputs.first else { return .nothing }
    let startsLater = mitigations.contains { $0.delayEpochs != 0 }
    return inputs.count > 1 || (input == .changedImages && startsLater) ? .allLayers : input
  }

  /// The plan if the arm trains only a head on a frozen backbone without augmentation; otherwise `nil`.
  var frozenBackbonePlan: FeaturePlan? {
    trainsPretrainedHead && !augmentation.changesImages ? FeaturePlan(self) : nil
  }
}
