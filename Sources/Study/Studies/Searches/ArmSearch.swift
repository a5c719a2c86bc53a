import Search

/// How the trials of an arm get their hyperparameters, apart from the values that they get.
package struct ArmSearch: Codable, Sendable, Equatable {
  /// The point of a grid that the arm was expanded from; `nil` if its settings have no lists of values.
  package var gridPoint: GridPoint?

  /// The distributions that trials sample; empty for none.
  package var space = SearchSpace()

  package var sampler = SamplerKind.random

  /// The configurations that are tried first, one per `Trial.round`. The values that they lack are sampled.
  package var startFrom: [SettingValues] = []

  package init() {}

  /// The values of the `gridPoint`; empty without one.
  package var gridValues: [GridPoint.Value] { gridPoint?.values ?? [] }

  /// A learning-rate range is narrow if `high / low` is below this ratio. The ratio is just under 10, so that a range
  /// of one decade is never narrow despite rounding errors.
  private static let maxNarrowRatio = 9.99

  /// Whether this is a Bayesian search, in which a trial's hyperparameters depend on the results of earlier trials,
  /// and so are unknown until the trial begins.
  package var isAdaptive: Bool { sampler == .bayesian && !space.isEmpty }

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

  /// Returns the search dimensions of a field and of its nested fields.
  /// - Parameter field: a `SettingPath` without a list index: `mitigation.weight` also matches `mitigation2.weight`.
  package func dimensions(within field: String) -> [SearchDimension] {
    space.dimensions.filter { dimension in
      let path = SettingPath(dimension.name).withoutIndex
      return path == field || path.hasPrefix(field + ".")
    }
  }

  /// Returns whether the trials of two arms form matched pairs. In a matched pair, trial k of both arms has the same
  /// seed, the same learning rate, and the same value of every setting that both arms sample. Bayesian searches are
  /// never matched, since their values depend on earlier results.
  package func isMatched(with other: ArmSearch, settings ours: TrainingSettings, _ theirs: TrainingSettings) -> Bool {
    guard !isAdaptive, !other.isAdaptive, hasSameSamples(as: other) else { return false }
    // A linear probe has no learning rate.
    return ours.isLinearProbe || theirs.isLinearProbe || fixedRate(of: ours) == other.fixedRate(of: theirs)
  }

  /// Returns the learning rate; `nil` if it is sampled.
  private func fixedRate(of settings: TrainingSettings) -> Double? {
    space.contains(ArmSetting.learningRateName) ? nil : settings.learningRate
  }

  /// Returns whether trial k of both arms gets the same values of the settings that both sample.
  private func hasSameSamples(as other: ArmSearch) -> Bool {
    let ours = space.dimensions.enumerated().filter { other.space.contains($0.element.name) }
    let theirs = other.space.dimensions.enumerated().filter { space.contains($0.element.name) }
    guard !ours.isEmpty else { return true }
    guard sampler == other.sampler, startFrom == other.startFrom else { return false }
    // The random sampler derives a value from the name of the setting, whereas the Sobol sampler derives it from the
    // index of the dimension, which must then match too.
    return ours.elementsEqual(theirs) { here, there in
      here.element == there.element && (sampler == .random || here.offset == there.offset)
    }
  }
}
