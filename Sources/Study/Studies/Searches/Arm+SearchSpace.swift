import Search

// An arm of an experiment has one alternative (a variant of itself) per combination of its categorical values.
// Alternative i belongs to `searchSpace.subspaces[i]`: the first is the arm itself, the rest are `otherAlternatives`.
extension Arm {
  /// Whether the values of a trial depend on the results of others, so that they are unknown until it begins.
  package var isAdaptive: Bool { sampler == .bayesian && !searchSpace.isEmpty }

  /// One arm for each combination of categorical values; only the arm itself if it has none.
  package var alternatives: [Arm] {
    ([self] + otherAlternatives).map { alternative in
      var arm = alternative
      arm.searchSpace = searchSpace
      arm.otherAlternatives = []
      return arm
    }
  }

  mutating func updateAlternatives(_ update: (inout Arm) -> Void) {
    update(&self)
    for index in otherAlternatives.indices {
      update(&otherAlternatives[index])
    }
  }

  /// Returns the arm of a trial with some sampled values; `nil` if the values are not in `searchSpace`.
  /// - Precondition: the arm has all its alternatives, which `Trial.arm` does not.
  func applying(_ values: SettingValues) -> Arm? {
    precondition(otherAlternatives.count + 1 == searchSpace.subspaces.count, "expected one alternative per subspace")
    guard let index = searchSpace.subspaceIndex(of: values) else { return nil }
    // The alternative already has the categorical values, so that only numeric settings remain.
    var arm = alternatives[index]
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

  /// Returns whether the trials of two arms are matched pairs: trial k has the same seed, learning rate and, if both
  /// sample them, other settings. Bayesian searches are never matched, since their values depend on the results.
  package func isMatched(with other: Arm) -> Bool {
    guard !isAdaptive, !other.isAdaptive, hasSameSamples(as: other) else { return false }
    // A linear probe has no learning rate.
    return isLinearProbe || other.isLinearProbe || fixedLearningRate == other.fixedLearningRate
  }

  /// The learning rate; `nil` if it is sampled.
  private var fixedLearningRate: Double? { searchSpace.contains(ArmSetting.learningRateName) ? nil : learningRate }

  /// Returns whether trial k of both arms gets the same values of the settings that both sample.
  private func hasSameSamples(as other: Arm) -> Bool {
    let own = searchSpace.dimensions.enumerated().filter { other.searchSpace.contains($0.element.name) }
    let others = other.searchSpace.dimensions.enumerated().filter { searchSpace.contains($0.element.name) }
    guard !own.isEmpty else { return true }
    guard sampler == other.sampler else { return false }
    // A random value depends on the name of its setting, and that of a Sobol sequence on the index of its dimension.
    return own.elementsEqual(others) { $0.element == $1.element && (sampler == .random || $0.offset == $1.offset) }
  }
}
