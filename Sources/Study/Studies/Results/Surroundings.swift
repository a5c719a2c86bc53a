/// What the surroundings of the masked or predicted regions of a dataset say about its classes.
package struct Surroundings: Codable, Sendable, Equatable {
  /// The fraction of the variance of a class that their color and contrast explain, for the class in which it is
  /// largest.
  package let explainedVariance: Double

  /// Whether most of them have a color. Gray images do not, even if their files have three channels.
  package let areInColor: Bool

  /// Whether each class has `Robustness.minMasksPerClass` masks, so that a small fraction is measured well.
  let hasManyMasks: Bool

  package init(explainedVariance: Double, areInColor: Bool, hasManyMasks: Bool) {
    self.explainedVariance = explainedVariance
    self.areInColor = areInColor
    self.hasManyMasks = hasManyMasks
  }

  /// Whether they reveal the class so well that a model will use them.
  ///
  /// The surroundings of an organ or a lesion in a gray image are the patient's anatomy, which explains up to 22 % of
  /// the variance in public datasets; exchanging it has not helped there. In photographs of faces, it helped at the
  /// same 22 %. See `mitigations.md` in the manual.
  package var revealClass: Bool { explainedVariance > (areInColor && hasManyMasks ? 0.1 : 0.5) }
}
