import Documents
import Mitigations

/// The arms of a generated study file. Arms that are slow or unlikely to help are written as comments.
extension StudyDraft {
  func armEntries(after check: ConfounderCheckResult) -> [YAMLEntry] {
    [.item(["name": "baseline"])] + mitigatedArms(after: check)
  }

  /// The name of the arm with group logit adjustment.
  package var adjustedArmName: String {
    hasMasks ? "\(recommended.name)_adjusted" : MitigationKind.groupAdjustment.name
  }

  /// The comparison of last-layer retraining on counterexamples (bias-conflicting samples) with the baseline.
  var comparisonEntries: [YAMLEntry] {
    guard options.counterexamples != nil else { return [] }
    let comparison: YAMLValue = [
      "reference": "baseline", "arms": [.text(MitigationKind.lastLayerRetraining.name)],
      "metrics": ["worst_group_accuracy", "test_accuracy"],
    ]
    return [.field("comparisons", .block([.item(comparison)]))]
  }

  /// Whether the patient-level classifier should compare the features of several views of a patient, such as two phases
  /// of a heartbeat. The draft then proposes mitigations that remove a shortcut from the features, and not only from
  /// the logits.
  var comparesPatientViews: Bool { scan.hasViews && locatesObjects && options.counterexamples == nil }

  /// The mitigation that `mitigation: recommended` resolves to for the folder's kind of masks.
  private var recommended: MitigationKind {
    locatesObjects ? .recommendedForFrozenNetworks : .backgroundExchange
  }

  private func mitigatedArms(after check: ConfounderCheckResult) -> [YAMLEntry] {
    let arms = (options.counterexamples == nil ? [] : [arm(.lastLayerRetraining)]) + regionArms
    guard case .done(let group?) = check, group.canBeAdjustedFor else { return arms }
    let adjustment = YAMLValue.text(MitigationKind.groupAdjustment.name)
    let mitigation: YAMLValue = hasMasks ? [.text(recommended.name), adjustment] : adjustment
    return arms + [
      .comment("Group logit adjustment; selected only if models rely on the group and this arm is clearly better:"),
      .item(["name": .text(adjustedArmName), "mitigation": mitigation]),
    ]
  }

  /// The arms whose mitigations need to know the relevant region of each image.
  private var regionArms: [YAMLEntry] {
    // With gradient descent, `region_pooling` is much faster than `cam_variance`, and gives most of the same benefit.
    let pooled = arm(hasLinearProbes && !comparesPatientViews ? .camVariance : .regionPooling)
    let exchange: [YAMLEntry] = [
      .comment("Recommended for masks of artifacts. Trains with the irrelevant regions of other images, slowly:"),
      .disabled(arm(.backgroundExchange)),
    ]
    guard hasMasks else {
      return [
        .comment("Sees only the center of each image:"),
        .item(["name": "center", "mitigation": "recommended"]),
        .comment("With `region: attention`, use this arm instead. It classifies the object that the network finds:"),
        .disabled(pooled),
      ]
    }
    return [arm(recommended)] + (locatesObjects ? [pooled] + exchange : [])
  }

  private func arm(_ mitigation: MitigationKind) -> YAMLEntry {
    .item(["name": .text(mitigation.name), "mitigation": .text(mitigation.name)])
  }
}
