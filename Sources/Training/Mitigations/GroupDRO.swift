import Images

/// Minimizes the loss of the worst subgroup: group distributionally robust optimization (Sagawa et al., 2020).
struct GroupDRO: Mitigation {
  let subgroupStepSize: Double?

  var requirement: MitigationRequirement? { .groups }

  func calibrationOffsets(of images: ImageDataset) -> [[Float]]? {
    GroupAdjustment().logitOffsets(of: images)
  }
}

extension MitigationKind {
  package static let groupDRO = MitigationKind(
    name: "group_dro", title: "GroupDRO", mechanism: .reweighting,
    definition: """
      batches are balanced over the combinations of class and group, and the loss is a weighted mean over these; \
      before each step, a weight is multiplied by the exponential of its loss times the step size
      """,
    reference: """
      Sagawa, S., Koh, P. W., Hashimoto, T. B., Liang, P. (2020). Distributionally robust neural networks for group \
      shifts: On the importance of regularization for worst-case generalization. ICLR.
      """,
    origin: """
      It is the online algorithm of GroupDRO (Sagawa et al., 2020), without the adjustment for group sizes. \
      Here, the combinations take turns instead of being drawn at random.
      """
  ) { GroupDRO(subgroupStepSize: $0.stepSize) }
}
