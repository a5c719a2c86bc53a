/// The mitigations that have done best in a kind of study (`cluster/evidence.md`).
package enum Recommendation {
  /// Returns the mitigations that can win, the recommended one first.
  /// - Parameters:
  ///   - masksMarkObjects: whether masks mark what models should look at, instead of artefacts.
  ///   - isBackboneFrozen: whether only the head of a pretrained network is trained.
  package static func candidates(masksMarkObjects: Bool, isBackboneFrozen: Bool) -> [MitigationKind] {
    switch (masksMarkObjects, isBackboneFrozen) {
    case (true, true): [.regionPooling, .secondPass, .backgroundExchange]
    case (true, false): [.backgroundExchange, .regionPooling]
    case (false, _): [.backgroundExchange]
    }
  }
}
