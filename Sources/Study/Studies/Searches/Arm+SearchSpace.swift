import Documents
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

  /// The arm as it is in each subspace of `searchSpace`: one arm for each combination of choices. Without choices, that
  /// is only the arm itself.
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

  /// Returns the dimensions of a field and of the fields within it.
  /// - Parameter field: a path such as `lr_schedule` or `mitigation.weight`. It stands for all mitigations of a list.
  package func dimensions(within field: String) -> [SearchDimension] {
    searchSpace.dimensions.filter { "\(SettingPath($0.name).withoutNumber).".hasPrefix(field + ".") }
  }

  /// Whether a replicate has the same values of the settings that both arms sample.
  func hasSameSamples(as other: Arm) -> Bool {
    let shared = searchSpace.dimensions.map(\.name).filter(other.searchSpace.contains)
    guard !shared.isEmpty else { return true }
    guard sampler == other.sampler else { return false }
    // A random value depends on the name of its setting, and that of a Sobol sequence on the index of its dimension.
    let dimensions = [self, other].map { $0.searchSpace.dimensions.enumerated().filter { shared.contains($1.name) } }
    return dimensions[0].elementsEqual(dimensions[1]) {
      $0.element == $1.element && (sampler == .random || $0.offset == $1.offset)
    }
  }
}
