import Images
import Networks

extension Trial {
  /// The network with the head that the arm's mitigations need.
  /// - Precondition: the trial has no `rejectionReason`.
  package var network: Network {
    arm.network(from: backbone, for: experiment.source.format)
  }

  /// The whole network before any mitigation replaces its head. Its frozen layers may compute in bfloat16.
  /// - Precondition: the trial has no `rejectionReason`.
  package var backbone: Network {
    guard var network = try? arm.backbone(for: experiment.source.format) else {
      preconditionFailure("trial \(id) has not been validated: \(rejectionReason ?? "")")
    }
    guard experiment.usesBFloat16, arm.isPretrained, network.gainsFromBFloat16 else { return network }
    let layerCountBeforeHead = network.featureLayerIndex + 1
    let frozenLayerCount = arm.trainableLayers.firstIndex(in: network) ?? layerCountBeforeHead
    network.bfloat16LayerCount = min(frozenLayerCount, layerCountBeforeHead)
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

  /// Whether a mitigation changes only the weights of the head, so that a classifier that is fitted to the features
  /// afterwards would not benefit from it. Group logit adjustment does not count, since that classifier repeats it.
  package var hasHeadOnlyMitigation: Bool {
    let retrainsOrPenalizesHead = arm.usesCounterexamples || arm.mitigationRequiringLinearProbe != nil
    // Group logit adjustment needs nothing but the logits, unlike losses on heatmaps or edited images.
    let needsMoreThanLogits = arm.mitigationInput != .nothing
    return retrainsOrPenalizesHead || (arm.trainableLayers == .head && needsMoreThanLogits)
  }
}

extension Arm {
  /// Returns whether the pretrained layers can predict masks: by a segmentation head trained on masks, or else by
  /// attention.
  package func canPredictRegions(with backbone: Network, in format: ImageFormat) -> Bool {
    guard isPretrained else { return false }
    let hasMasks = !format.segments.isEmpty
    return hasMasks ? (try? backbone.locating(regionCount: 1)) != nil : backbone.hasAttentionOverFeatureMap
  }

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
