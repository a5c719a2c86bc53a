import Search

extension Arm {
  /// A learning-rate range is narrow if `high / low` is below this ratio. The ratio is just under 10, so that a range
  /// of one decade is never narrow despite rounding errors.
  private static let maxNarrowRatio = 9.99

  /// Whether the arm has a Bayesian search, in which a trial's hyperparameters depend on the results of earlier trials,
  /// and so are unknown until the trial begins.
  package var isAdaptive: Bool { sampler == .bayesian && !searchSpace.isEmpty }

  /// Whether the arm samples a hyperparameter to find its best value, and not only to vary its replicates.
  package var samplesTunedHyperparameters: Bool {
    earlierStages != nil || !searchSpace.dimensions.allSatisfy(variesOnlyReplicates)
  }

  /// Returns whether a dimension is sampled only to add variation between replicates, rather than to find its best
  /// value.
  ///
  /// Only a randomly sampled learning rate with a range of less than a decade qualifies, such as
  /// `{low: 1e-3, high: 2e-3}`. The range `{low: 1e-4, high: 1e-2}` is a search, and so is any range with
  /// `sampler: sobol`.
  func variesOnlyReplicates(_ dimension: SearchDimension) -> Bool {
    guard dimension.name == ArmSetting.learningRateName, sampler == .random, let rates = dimension.distribution.bounds
    else { return false }
    return rates.upperBound < Self.maxNarrowRatio * rates.lowerBound
  }

  /// One configuration of the arm per combination of its `{choice: [...]}` values, in the order of
  /// `searchSpace.subspaces`.
  ///
  /// For example, `optimizer: {choice: [adam, sgd]}` gives two alternatives, and an arm without choices has one. An
  /// alternative has no further alternatives besides itself, and keeps the whole `searchSpace` only for reference.
  package var alternatives: [Arm] {
    (0...otherAlternatives.count).map(alternative(at:))
  }

  /// Returns the alternative for `searchSpace.subspaces[index]`. Alternative 0 has the arm's own settings.
  /// - Precondition: the arm is one of `Experiment.arms`, unless `index` is 0.
  func alternative(at index: Int) -> Arm {
    precondition(index <= otherAlternatives.count, "arm \(name) has no alternative \(index)")
    var arm = index == 0 ? self : otherAlternatives[index - 1]
    arm.searchSpace = searchSpace
    arm.otherAlternatives = []
    arm.earlierStages = nil
    return arm
  }

  /// Changes the settings of all `alternatives`.
  mutating func updateAlternatives(_ update: (inout Arm) -> Void) {
    update(&self)
    for index in otherAlternatives.indices {
      update(&otherAlternatives[index])
    }
  }

  /// Returns the search dimensions of a field and of its nested fields.
  /// - Parameter field: a `SettingPath` without a list index: `mitigation.weight` also matches `mitigation2.weight`.
  package func dimensions(within field: String) -> [SearchDimension] {
    searchSpace.dimensions.filter { dimension in
      let path = SettingPath(dimension.name).withoutIndex
      return path == field || path.hasPrefix(field + ".")
    }
  }

  /// Returns whether the trials of two arms form matched pairs. In a matched pair, trial k of both arms has the same
  /// seed, the same learning rate, and the same value of every setting that both arms sample. Bayesian searches are
  /// never matched, since their values depend on earlier results.
  package func isMatched(with other: Arm) -> Bool {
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
    guard sampler == other.sampler, startFrom == other.startFrom else { return false }
    // The random sampler derives a value from the name of the setting, whereas the Sobol sampler derives it from the
    // index of the dimension, which must then match too.
    return ours.elementsEqual(theirs) { here, there in
      here.element == there.element && (sampler == .random || here.offset == there.offset)
    }
  }
}
