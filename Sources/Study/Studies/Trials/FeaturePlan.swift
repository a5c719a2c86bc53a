import Mitigations
import Networks

/// The outputs of frozen layers that a trial computes before its training, so that no training step runs these layers.
package enum FeaturePlan: Sendable {
  /// Nothing is stored, and each training step runs the whole network.
  case recomputed

  /// The features of the images are stored, and the loss needs only the logits.
  case stored

  /// The features of the images are stored, and the loss computes heatmaps from them.
  case storedForHeatmaps

  /// The features of a few changed versions of each training image are stored, and all epochs use these versions.
  case storedForChangedImages
}

extension FeaturePlan {
  /// Creates the plan that the settings of an arm allow.
  init(_ arm: Arm) {
    guard arm.trainableLayers != .all, !arm.augmentation.changesImages else {
      self = .recomputed
      return
    }
    self =
      switch arm.mitigationInput {
      case .nothing: .stored
      case .targetLayers: .storedForHeatmaps
      case .changedImages where arm.trainableLayers == .head && arm.isPretrained: .storedForChangedImages
      case .changedImages, .allLayers: .recomputed
      }
  }
}

extension Trial {
  package var featurePlan: FeaturePlan {
    let plan = FeaturePlan(arm)
    // If the first layer is trained, there are no frozen layers whose outputs could be stored.
    return plan == .recomputed || trainedNetwork.featureLayerIndex == Network.imagesIndex ? .recomputed : plan
  }
}

extension Arm {
  /// The input that a training step needs for all mitigations of the arm together.
  ///
  /// Changed images count as such only if they are used from the first epoch on and nothing else is needed. In any
  /// other combination, a step has to run all layers.
  var mitigationInput: MitigationInput {
    let inputs = Set(mitigations.map(\.implementation.input)).subtracting([.nothing])
    guard let input = inputs.first else { return .nothing }
    let startsLater = mitigations.contains { $0.delayEpochs != 0 }
    return inputs.count > 1 || (input == .changedImages && startsLater) ? .allLayers : input
  }

  /// The plan if the arm trains only the head of a pretrained network without augmentation; otherwise `nil`.
  var headPlan: FeaturePlan? {
    isPretrained && trainableLayers == .head && !augmentation.changesImages ? FeaturePlan(self) : nil
  }
}
