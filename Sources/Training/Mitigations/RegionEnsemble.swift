import Images
import Networks

/// Averages the logits of region pooling and of a second pass. Neither wins on all tasks, and small test sets cannot
/// tell which does, but their mean is always near the better one.
///
/// Each of the two is trained as a branch of its own, so that these hooks only serve to check a study.
struct RegionEnsemble: Mitigation {
  private let pooling: RegionPooling

  init(settings: MitigationSettings) {
    pooling = RegionPooling(settings: settings)
  }

  var input: MitigationInput { .nothing }
  var requirement: MitigationRequirement? { .masks }

  func unsupportedLayer(of network: Network) -> String? {
    pooling.unsupportedLayer(of: network)
  }

  func replacingHead(of network: Network, for format: ImageFormat) -> Network {
    pooling.replacingHead(of: network, for: format)
  }
}

extension MitigationKind {
  package static let regionEnsemble: MitigationKind = {
    var kind = MitigationKind(
      name: "region_ensemble", title: "region ensemble",
      definition: """
        no extra loss term: a linear layer on the last feature map of the frozen network learns from the masks where \
        the region is; one head classifies the features that are pooled in the predicted region, another the features \
        of a second pass on that region alone, and their logits are averaged
        """
    ) { RegionEnsemble(settings: $0) }
    kind.branches = [.regionPooling, .secondPass]
    kind.predictsRegions = true
    kind.weightMeaning = .unused
    return kind
  }()
}
