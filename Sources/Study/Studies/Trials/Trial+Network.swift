import Images
import Networks

extension Trial {
  /// The network with the head that the arm's mitigations need.
  /// - Precondition: the trial has no `rejectionReason`.
  package var network: Network {
    arm.network(from: backbone, for: experiment.source.format)
  }

  /// The base network, including its original head, before any mitigation replaces that.
  /// - Precondition: the trial has no `rejectionReason`.
  package var backbone: Network {
    guard var network = try? arm.backbone(for: experiment.source.format) else {
      preconditionFailure("trial \(id) has not been validated: \(rejectionReason ?? "")")
    }
    guard experiment.usesBFloat16, arm.isPretrained, network.gainsFromBFloat16 else { return network }
    // Only frozen layers before the head compute in bfloat16.
    network.bfloat16LayerCount = min(arm.trainableLayers.firstIndex(in: network) ?? .max, network.featureLayerIndex + 1)
    return network
  }

  /// The `network` as it is used in training, with `firstTrainedLayerIndex` set.
  package var networkForTraining: Network {
    var network = network
    network.firstTrainedLayerIndex = arm.trainableLayers.firstIndex(in: network)
    return network
  }

  /// A trial for each member of an ensemble, whose logits are averaged; only this trial if the model is no ensemble.
  package var branches: [Trial] {
    guard let index = arm.mitigations.firstIndex(where: \.isEnsemble) else { return [self] }
    return arm.mitigations[index].type.branches.map { type in
      var branch = self
      branch.arm.mitigations[index].type = type
      return branch
    }
  }

  /// Whether all mitigations affect the features, so that a new head would benefit from them too. That is not so if
  /// one changes only the weights of the head. Group logit adjustment is applied to a new head again.
  package var mitigationsAffectFeatures: Bool {
    !arm.usesCounterexamples && arm.mitigationRequiringLinearProbe == nil
      && (arm.trainableLayers != .head || arm.mitigationInput == .nothing)
  }
}

extension Arm {
  /// Returns whether the pretrained layers can predict masks: by a small head trained on masks, or else by attention.
  package func canPredictRegions(with backbone: Network, in format: ImageFormat) -> Bool {
    guard isPretrained else { return false }
    return format.segments.isEmpty
      ? backbone.hasAttentionOverFeatureMap : (try? backbone.locating(regionCount: 1)) != nil
  }

  /// Returns a network with the head that the mitigations need.
  func network(from backbone: Network, for format: ImageFormat) -> Network {
    mitigations.reduce(backbone) { $1.implementation.replacingHead(of: $0, for: format) }
  }
}

extension Experiment {
  /// Returns whether the mitigations of an arm use regions predicted from attention, since there are no masks.
  package func learnsRegionsFromAttention(_ arm: Arm) -> Bool {
    let usesRegions = arm.mitigations.contains { $0.type.predictsRegions || $0.takesPredictedRegions }
    guard usesRegions, !source.mayHaveMasks, let backbone = try? arm.backbone(for: source.format) else { return false }
    return arm.canPredictRegions(with: backbone, in: source.format)
  }
}
