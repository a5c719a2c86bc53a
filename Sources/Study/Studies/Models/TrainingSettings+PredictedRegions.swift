import Networks

extension TrainingSettings {
  /// Returns whether the arm's pretrained network can predict the relevant region of an image. For masks, the
  /// network must support a segmentation head.
  package func canPredictRegions(with network: Network, from region: RegionSource) -> Bool {
    switch region {
    case .masks: isPretrained && (try? network.locating(regionCount: 1)) != nil
    case .attention: isPretrained && network.hasAttentionOverFeatureMap
    case .center, .nowhere: false
    }
  }
}

extension Experiment {
  /// Returns whether an arm's mitigations take their regions from the network's attention.
  package func learnsRegionsFromAttention(_ settings: TrainingSettings) -> Bool {
    let usesRegions = settings.mitigations.contains { $0.type.predictsRegions || $0.takesPredictedRegions }
    guard usesRegions, !source.hasMasks, let network = try? settings.backbone(for: source.format) else { return false }
    return settings.canPredictRegions(with: network, from: source.region)
  }
}
