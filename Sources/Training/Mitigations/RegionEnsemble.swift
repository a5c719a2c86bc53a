extension MitigationKind {
  /// Averages the logits of region pooling and of a second pass. Neither wins on all tasks, and small test sets cannot
  /// tell which does, but their mean is always near the better one.
  ///
  /// Each branch is trained with its own mitigation. Where one network stands for the model, it is the first branch's.
  package static let regionEnsemble = MitigationKind(
    name: "region_ensemble", title: "region ensemble",
    definition: """
      no extra loss term: a linear layer on the last feature map of the frozen network learns from the masks where \
      the region is; one head classifies the features that are pooled in the predicted region, another the features \
      of a second pass on that region alone, and their logits are averaged
      """,
    origin: "This combination is heatsweep’s own. The pooled features come from a pass on the whole image.",
    fields: [.maskFraction], requirement: .masks, effects: [.averagesParts, .poolsRegions],
    parts: [.regionPooling, .secondPass], make: regionPooling.make)
}
