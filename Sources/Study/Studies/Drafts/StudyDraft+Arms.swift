import Documents

/// The arms of a generated study file. Those that are slow or unlikely to help are commented out.
extension StudyDraft {
  func armEntries(after check: ConfounderCheckResult) -> [YAMLEntry] {
    var arms: [YAMLEntry] = [.item(["name": "baseline"])]
    if options.counterexamples != nil {
      arms.append(.item(["name": "retrained", "mitigation": "last_layer_retraining"]))
    }
    arms += regionArms(after: check)
    guard case .done(_, group: let group?) = check, group.canBeAdjustedFor else { return arms }
    let mitigation: YAMLValue = hasMasks ? ["recommended", "group_adjustment"] : "group_adjustment"
    return arms + [
      .comment("Group logit adjustment; selected only if models rely on the group and this arm is clearly better:"),
      .item(["name": "adjusted", "mitigation": mitigation]),
    ]
  }

  /// The comparison of last-layer retraining on counterexamples (bias-conflicting samples) with the baseline.
  var comparisonEntries: [YAMLEntry] {
    guard options.counterexamples != nil else { return [] }
    let comparison: YAMLValue = [
      "reference": "baseline", "arms": ["retrained"], "metrics": ["worst_group_accuracy", "test_accuracy"],
    ]
    return [.field("comparisons", .block([.item(comparison)]))]
  }

  /// Returns the arms whose mitigations need to know the relevant region of each image.
  private func regionArms(after check: ConfounderCheckResult) -> [YAMLEntry] {
    let recommended = YAMLEntry.item(["name": "recommended", "mitigation": "recommended"])
    let loss = YAMLEntry.item(["name": "heatmap_loss", "mitigation": "cam_variance"])
    let swap = YAMLEntry.item(["name": "exchange", "mitigation": "background_exchange"])
    let swapNote = YAMLEntry.comment("`background_exchange` trains on objects pasted into other images’ backgrounds.")
    switch regionSource {
    case .objectMasks: return [recommended, loss, swapNote] + entries(forBackgroundSwap: swap, after: check)
    // With artifact masks, or any masks when training from scratch, `recommended` already swaps the irrelevant regions.
    case .otherMasks: return [recommended]
    case .unavailable: return [.disabled(recommended)]
    case .attention:
      let lossNote =
        usesAttentionMasks
        ? "Classifies the foreground in the ViT’s attention map, and penalizes the heatmap’s variance elsewhere:"
        : "Left out for grayscale images, since the network’s attention has found nothing useful in X-rays:"
      return [
        .comment(lossNote), usesAttentionMasks ? loss : .disabled(loss), swapNote,
        .comment("The next two arms use the same regions, but need a second forward pass, which is slow:"),
        .disabled(recommended), .disabled(swap),
      ]
    }
  }

  /// Returns the arm, enabled or commented out, after a comment that says why.
  private func entries(forBackgroundSwap arm: YAMLEntry, after check: ConfounderCheckResult) -> [YAMLEntry] {
    switch check {
    case .done(backgroundPredictsClass: true, _): [.comment("The area outside the masks predicts the class:"), arm]
    case .done:
      [.comment("Left out, since it is slow, and helps only if the background predicts the class:"), .disabled(arm)]
    case .failed: [.comment("Needed if the area outside the masks predicts the class, which is not known:"), arm]
    }
  }
}
