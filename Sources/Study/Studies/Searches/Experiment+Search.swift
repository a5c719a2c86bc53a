import Search

extension Experiment {
  /// A range is narrow if `high / low` is below this: just under 10, so that a rounded decade is not narrow.
  private static let maxNarrowRatio = 9.99

  /// The `alternatives` of all arms: one configuration per combination of an arm's categorical values.
  package var alternatives: [Arm] { arms.flatMap(\.alternatives) }

  /// The arms that are compared by default: all except exploratory ones.
  var comparedArms: [Arm] { arms.filter { !isExploratory($0) } }

  /// Whether the experiment is a hyperparameter search, by a grid or by sampling.
  package var isSearch: Bool { comparedArms.contains { $0.sweep != nil || samplesTunedHyperparameters($0) } }

  /// Returns whether an arm samples a hyperparameter to find its best value, and not only to vary its replicates.
  package func samplesTunedHyperparameters(_ arm: Arm) -> Bool {
    arm.searchSpace.dimensions.contains { !variesOnlyReplicates($0, of: arm) }
  }

  /// Returns whether a dimension only varies the replicates of an arm, and is not searched for its best value.
  ///
  /// That is the case for a narrow range of random learning rates, such as `{low: 1e-3, high: 2e-3}`, in a comparison
  /// of several arms. The range `{low: 1e-4, high: 1e-2}` is a search, and so is any range
  /// with `sampler: sobol`. The manual states this rule in `searching.md`.
  func variesOnlyReplicates(_ dimension: SearchDimension, of arm: Arm) -> Bool {
    guard dimension.name == ArmSetting.learningRateName, arm.sampler == .random,
      let rates = dimension.distribution.bounds
    else { return false }
    let isNarrow = rates.upperBound < Self.maxNarrowRatio * rates.lowerBound
    return isNarrow && comparedArms.count > 1
  }

  /// Returns the sampled settings that tell the configurations of an arm apart. Without folds, these are all of them.
  /// A cross-validation trains each configuration once per fold, so that settings that vary between folds are left out.
  package func tunedSettings(of arm: Arm) -> [String] {
    arm.searchSpace.dimensions.filter { source.foldCount == nil || !variesOnlyReplicates($0, of: arm) }.map(\.name)
  }
}
