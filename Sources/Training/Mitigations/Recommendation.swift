extension MitigationKind {
  /// Returns the mitigation that has done best in a kind of study (`cluster/evidence.md`).
  /// - Parameters:
  ///   - masksMarkObjects: whether masks mark what models should look at, instead of artifacts.
  ///   - isBackboneFrozen: whether only the head of a pretrained network is trained.
  package static func recommended(masksMarkObjects: Bool, isPretrained: Bool, isBackboneFrozen: Bool) -> MitigationKind
  {
    guard masksMarkObjects, isPretrained else { return .backgroundExchange }
    return isBackboneFrozen ? .regionEnsemble : .camVariance
  }
}
