import Search

/// The way in which the trials of an arm get their points in its search space.
package enum SamplerKind: String, Codable, Sendable, CaseIterable {
  case random

  /// A scrambled Sobol sequence, which covers the space evenly.
  case sobol

  /// Bayesian optimization of `EpochResult.selectionAccuracy`; see `BayesianSampler`.
  case bayesian
}

extension Arm {
  /// Whether the values of a trial depend on the results of others, so that they are unknown until it begins.
  package var isAdaptive: Bool { sampler == .bayesian && !searchSpace.isEmpty }

  /// One arm for each combination of the categorical choices, in the order of the subspaces of `searchSpace`. Without
  /// choices, that is only the arm itself.
  package var alternatives: [Arm] { (0...otherAlternatives.count).map(alternative) }

  /// Makes the same change to all `alternatives`.
  mutating func updateAlternatives(_ update: (inout Arm) -> Void) {
    update(&self)
    for index in otherAlternatives.indices {
      update(&otherAlternatives[index])
    }
  }

  private func alternative(_ index: Int) -> Arm {
    var arm = index == 0 ? self : otherAlternatives[index - 1]
    arm.searchSpace = searchSpace
    arm.otherAlternatives = []
    return arm
  }

  /// Returns the arm of a trial with some sampled values; `nil` unless they are those of a point in `searchSpace`.
  /// - Precondition: this is an arm of an experiment, and not that of a trial.
  func applying(_ values: SettingValues) -> Arm? {
    guard let index = searchSpace.subspaceIndex(of: values) else { return nil }
    var arm = alternative(index)
    for (setting, value) in values {
      if let number = value.number { NumericSetting(named: setting)?.apply(&arm, number) }
    }
    return arm
  }

  /// Returns the search dimensions of a field and of the fields within it.
  /// - Parameter field: a path such as `lr_schedule` or `mitigation.weight`. It matches all mitigations of a list.
  package func dimensions(within field: String) -> [SearchDimension] {
    searchSpace.dimensions.filter { dimension in
      let path = SettingPath(dimension.name).withoutIndex
      return path == field || path.hasPrefix(field + ".")
    }
  }

  /// The learning rate; `nil` if it is sampled.
  fileprivate var fixedLearningRate: Double? { searchSpace.contains(ArmSetting.learningRateName) ? nil : learningRate }

  /// Returns whether trial k of both arms gets the same values of the settings that both sample.
  fileprivate func hasSameSamples(as other: Arm) -> Bool {
    let own = searchSpace.dimensions.enumerated().filter { other.searchSpace.contains($0.element.name) }
    let others = other.searchSpace.dimensions.enumerated().filter { searchSpace.contains($0.element.name) }
    guard !own.isEmpty else { return true }
    guard sampler == other.sampler else { return false }
    // A random value depends on the name of its setting, and that of a Sobol sequence on the index of its dimension.
    return own.elementsEqual(others) { $0.element == $1.element && (sampler == .random || $0.offset == $1.offset) }
  }
}

extension Experiment {
  /// Returns whether the trials of two arms are matched pairs: trial k has the same seed, learning rate and, if both
  /// sample them, other settings. Bayesian searches are never matched, since their values depend on the results.
  package func areMatched(_ first: Arm, _ second: Arm) -> Bool {
    guard !first.isAdaptive, !second.isAdaptive, first.hasSameSamples(as: second) else { return false }
    // A linear probe has no learning rate.
    return first.isLinearProbe || second.isLinearProbe || first.fixedLearningRate == second.fixedLearningRate
  }
}
