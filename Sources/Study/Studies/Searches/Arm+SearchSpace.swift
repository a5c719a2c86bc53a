import Search

extension Arm {
  /// A range is narrow if `high / low` is below this: just under 10, so that a rounded decade is not narrow.
  private static let maxNarrowRatio = 9.99

  /// Whether a trial's hyperparameters depend on the results of others, and are unknown until it begins.
  package var isAdaptive: Bool { sampler == .bayesian && !searchSpace.isEmpty }

  /// Whether the arm samples a hyperparameter to find its best value, and not only to vary its replicates.
  package var samplesTunedHyperparameters: Bool {
    !earlierStages.isEmpty || !searchSpace.dimensions.allSatisfy(variesOnlyReplicates)
  }

  /// Returns whether a dimension only varies the replicates, and is not searched for its best value.
  ///
  /// That is the case for a narrow range of random learning rates, such as `{low: 1e-3, high: 2e-3}`. The range
  /// `{low: 1e-4, high: 1e-2}` is a search, and so is any range with `sampler: sobol`.
  func variesOnlyReplicates(_ dimension: SearchDimension) -> Bool {
    guard dimension.name == ArmSetting.learningRateName, sampler == .random, let rates = dimension.distribution.bounds
    else { return false }
    return rates.upperBound < Self.maxNarrowRatio * rates.lowerBound
  }

  /// The configurations among which the `{choice: [...]}` fields choose, in the order of `searchSpace.subspaces`.
  ///
  /// For example, `optimizer: {choice: [adam, sgd]}` gives two, and an arm without choices has one. Like `Trial.arm`,
  /// each is a single configuration, and its own only alternative. It keeps this `searchSpace` for reference only.
  /// Those of `earlierStages` come last.
  package var alternatives: [Arm] {
    (0...otherAlternatives.count).map(alternative(at:)) + earlierStages.flatMap(\.arm.alternatives)
  }

  /// Returns one of `alternatives`. The arm's own settings are the first one.
  /// - Precondition: the arm is one of `Experiment.arms`, unless `index` is 0.
  func alternative(at index: Int) -> Arm {
    precondition(index <= otherAlternatives.count, "arm \(name) has no alternative \(index)")
    var arm = index == 0 ? currentStage : otherAlternatives[index - 1]
    arm.searchSpace = searchSpace
    arm.otherAlternatives = []
    return arm
  }

  /// Changes the settings of all `alternatives`.
  mutating func updateAlternatives(_ update: (inout Arm) -> Void) {
    update(&self)
    for index in otherAlternatives.indices {
      update(&otherAlternatives[index])
    }
    for index in earlierStages.indices {
      earlierStages[index].arm.updateAlternatives(update)
    }
  }

  /// Returns the search dimensions of a field and of the fields within it.
  /// - Parameter field: a `SettingPath` without its number: `mitigation.weight` also matches `mitigation2.weight`.
  package func dimensions(within field: String) -> [SearchDimension] {
    searchSpace.dimensions.filter { dimension in
      let path = SettingPath(dimension.name).withoutIndex
      return path == field || path.hasPrefix(field + ".")
    }
  }

  /// Returns whether the trials of two arms are matched pairs: trial k has the same seed, learning rate and, if both
  /// sample them, other settings. Bayesian searches are never matched, since their values depend on the results.
  package func isMatched(with other: Arm) -> Bool {
    guard earlierStages.isEmpty, other.earlierStages.isEmpty else { return false }
    guard !isAdaptive, !other.isAdaptive, hasSameSamples(as: other) else { return false }
    // A linear probe has no learning rate.
    return isLinearProbe || other.isLinearProbe || fixedLearningRate == other.fixedLearningRate
  }

  /// The learning rate; `nil` if it is sampled.
  private var fixedLearningRate: Double? { searchSpace.contains(ArmSetting.learningRateName) ? nil : learningRate }

  /// Returns whether trial k of both arms gets the same values of the settings that both sample.
  private func hasSameSamples(as other: Arm) -> Bool {
    let ours = searchSpace.dimensions.enumerated().filter { other.searchSpace.contains($0.element.name) }
    let theirs = other.searchSpace.dimensions.enumerated().filter { searchSpace.contains($0.element.name) }
    guard !ours.isEmpty else { return true }
    guard sampler == other.sampler else { return false }
    // A random value depends on the name of its setting, and that of a Sobol sequence on the index of its dimension.
    return ours.elementsEqual(theirs) { here, there in
      here.element == there.element && (sampler == .random || here.offset == there.offset)
    }
  }
}
