extension MitigationKind {
  /// The mitigation that has done best with masks of objects if only the head of a pretrained network is trained.
  package static let recommendedForFrozenNetworks = regionEnsemble
}

extension MitigationSettings {
  /// Returns the mitigations that together have done best in a kind of study (`cluster/evidence.md`).
  /// - Parameters:
  ///   - masksMarkObjects: whether masks mark what models should look at, instead of artifacts.
  ///   - isBackboneFrozen: whether only the head of a pretrained network is trained.
  package static func recommended(masksMarkObjects: Bool, isPretrained: Bool, isBackboneFrozen: Bool) -> [Self] {
    guard masksMarkObjects, isPretrained else { return [Self(.backgroundExchange)] }
    guard !isBackboneFrozen else { return [Self(.recommendedForFrozenNetworks)] }
    // The crop removes a small mark, and the loss removes the background that is left within the crop. The default
    // weight of `cam_variance` suits linear probes.
    var loss = Self(.camVariance)
    loss.weight = 16
    return [Self(.secondPass), loss]
  }
}
