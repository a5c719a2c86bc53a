import Documents
import Images
import Mitigations

/// The arms of a generated study file. Arms that are slow or unlikely to help are written as comments.
extension StudyDraft {
  func armEntries(after check: ConfounderCheckResult) -> [YAMLEntry] {
    let note = baselineNote(after: check).map { YAMLEntry.comment("Note: \($0).") }
    return [note, .item(["name": "baseline"])].compactMap(\.self) + mitigatedArms(after: check)
  }

  /// Returns the reason why the study has only a baseline; `nil` if it has other arms.
  package func baselineNote(after check: ConfounderCheckResult) -> String? {
    guard !mitigatedArms(after: check).contains(where: { if case .item = $0 { true } else { false } }) else {
      return nil
    }
    let reason =
      regionSource == .attention
      ? "\(scan.subject.text), in which attention finds no objects"
      : "\(architecture.name) has no pretrained attention to find objects"
    return "only a baseline is trained: there are no masks, and \(reason)"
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
  var comparesPatientViews: Bool { scan.hasViews && regionSource == .objectMasks && options.counterexamples == nil }

  /// The mitigation that `mitigation: recommended` resolves to for the folder's kind of masks.
  private var recommended: MitigationKind {
    regionSource == .objectMasks ? .recommendedForFrozenNetworks : .backgroundExchange
  }

  private func mitigatedArms(after check: ConfounderCheckResult) -> [YAMLEntry] {
    let arms = (options.counterexamples == nil ? [] : [arm(.lastLayerRetraining)]) + regionArms
    guard case .done(_, group: let group?) = check, group.canBeAdjustedFor else { return arms }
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
    let ensemble: [YAMLEntry] = [
      .comment("Recommended for masks of objects. Needs a second forward pass, which is slow:"),
      .disabled(arm(.regionEnsemble)),
    ]
    switch regionSource {
    case .objectMasks: return [arm(recommended), pooled] + (scan.subject == .photographs ? exchange : [])
    case .otherMasks: return [arm(recommended)]
    case .unavailable: return isPretrained ? ensemble + exchange : [.disabled(arm(recommended))]
    case .attention:
      let note = "For photographs: classifies the foreground in the ViT’s attention map:"
      return [.comment(note), usesAttentionMasks ? pooled : .disabled(pooled)] + ensemble + exchange
    }
  }

  private func arm(_ mitigation: MitigationKind) -> YAMLEntry {
    .item(["name": .text(mitigation.name), "mitigation": .text(mitigation.name)])
  }
}
