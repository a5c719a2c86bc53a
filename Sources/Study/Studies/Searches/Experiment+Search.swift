import Search

extension Experiment {
  /// The ratio of its bounds below which a range of learning rates is a nuisance: just under a factor of ten.
  private static let maxNuisanceRatio = 9.99

  /// The variants of all arms, one per combination of an arm's categorical values.
  package var alternatives: [Arm] { arms.flatMap(\.alternatives) }

  /// The arms that are compared by default: all except those that add group logit adjustment.
  private var comparedArms: [Arm] { arms.filter { !isExploratory($0) } }

  /// Whether the experiment is a hyperparameter search, by a grid or by sampling.
  package var isSearch: Bool { comparedArms.contains { $0.sweep != nil || tunesBySampling($0) } }

  /// Returns whether an arm samples a hyperparameter that is not a nuisance.
  package func tunesBySampling(_ arm: Arm) -> Bool {
    arm.searchSpace.dimensions.contains { !isNuisance($0, of: arm) }
  }

  /// Returns whether a dimension is a nuisance hyperparameter, which is sampled only to vary the replicates of an arm.
  ///
  /// Study files have no field for this. The rule, which the manual states in `searching.md`, is that a narrow range of
  /// random learning rates is a nuisance if several arms are compared, and in every cross-validation: there, the rule
  /// decides which rates trials get, which must not depend on the other arms.
  func isNuisance(_ dimension: SearchDimension, of arm: Arm) -> Bool {
    guard dimension.name == ArmSetting.learningRateName, arm.sampler == .random,
      let rates = dimension.distribution.bounds
    else { return false }
    let isNarrow = rates.upperBound < Self.maxNuisanceRatio * rates.lowerBound
    return isNarrow && (comparedArms.count > 1 || source.foldCount != nil)
  }

  /// Returns the sampled settings in which the configurations of an arm differ. Without folds, each trial is a
  /// configuration. With folds, one consists of a trial per fold, and these differ in their nuisance hyperparameters.
  package func tunedSettings(of arm: Arm) -> [String] {
    arm.searchSpace.dimensions.filter { source.foldCount == nil || !isNuisance($0, of: arm) }.map(\.name)
  }
}
