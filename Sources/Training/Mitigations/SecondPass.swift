import Models
import Networks

/// Classifies the region of the masks alone, enlarged. A linear layer on the pretrained network, the localizer, learns
/// to find it in a first pass. New images need no mask. If the region is the center, it is known without a localizer.
struct SecondPass: Mitigation {
  let settings: MitigationSettings

  func conflict(with arm: ArmContext) -> String? {
    // Whether the region is the center is known only once the images have been read.
    guard arm.isPretrained || settings.centerBox != nil || arm.model == nil else {
      return "`second_pass` finds the region with a pretrained network; set `weights`"
    }
    guard arm.mitigations.first(where: \.type.predictsRegions) != settings else { return nil }
    return "`second_pass` changes the images that the other mitigations learn from; list it first"
  }

  func unsupportedLayer(of network: Network) -> String? {
    settings.centerBox == nil && (try? network.locating(regionCount: 1)) == nil ? network.layers.last?.name : nil
  }

  func willBeginTraining(_ model: inout some UntrainedModel) throws {
    if let box = settings.centerBox { return try model.add(CenterStep(box)) }
    try model.add(CropStep(try model.localizer(maskFraction: settings.maskFraction)))
  }
}

extension MitigationKind {
  package static let secondPass = MitigationKind(
    name: "second_pass", title: "second pass",
    definition: """
      no extra loss term: a linear layer on the last feature map of the pretrained network learns from the masks \
      where the region is, and the classifier sees only the predicted region, enlarged; with `region: center`, it \
      sees the center
      """,
    origin: "It is heatsweep’s own form of cropping to a region of interest.",
    fields: [.maskFraction], requirement: .masks, effects: [.cropsToRegion]
  ) { SecondPass(settings: $0) }
}
