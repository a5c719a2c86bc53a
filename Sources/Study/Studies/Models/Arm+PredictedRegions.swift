import Images
import Networks

extension Arm {
  /// Returns whether the pretrained layers can predict regions (masks for new images): by a segmentation head if the
  /// dataset has masks to train it on, or else by attention.
  package func canPredictRegions(with network: Network, in format: ImageFormat) -> Bool {
    guard isPretrained else { return false }
    let hasMasks = !format.segments.isEmpty
    return hasMasks ? (try? network.locating(regionCount: 1)) != nil : network.hasAttentionOverFeatureMap
  }
}

extension Experiment {
  /// Returns whether the mitigations of an arm use regions predicted from attention, since there are no masks.
  package func learnsRegionsFromAttention(_ arm: Arm) -> Bool {
    let usesRegions = arm.mitigations.contains { $0.type.predictsRegions || $0.takesPredictedRegions }
    guard usesRegions, !source.mayHaveMasks, let network = try? arm.backbone(for: source.format) else { return false }
    return arm.canPredictRegions(with: network, in: source.format)
  }
}
