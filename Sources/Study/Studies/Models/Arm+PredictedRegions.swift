import Images
import Networks

extension Arm {
  /// Returns whether the arm's pretrained network can predict the relevant region of an image. If the dataset has
  /// masks, the network must support a segmentation head; otherwise it must have attention maps.
  package func canPredictRegions(with network: Network, in format: ImageFormat) -> Bool {
    guard isPretrained else { return false }
    let hasMasks = !format.segments.isEmpty
    return hasMasks ? (try? network.locating(regionCount: 1)) != nil : network.hasAttentionOverFeatureMap
  }
}

extension Experiment {
  /// Returns whether an arm's mitigations take their regions from the network's attention, as the dataset has no masks.
  package func learnsRegionsFromAttention(_ arm: Arm) -> Bool {
    let usesRegions = arm.mitigations.contains { $0.type.predictsRegions || $0.takesPredictedRegions }
    guard usesRegions, !source.mayHaveMasks, let network = try? arm.backbone(for: source.format) else { return false }
    return arm.canPredictRegions(with: network, in: source.format)
  }
}
