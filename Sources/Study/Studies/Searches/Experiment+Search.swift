import Documents
import Search

extension Experiment {
  /// The arms with each combination of their categorical values: all ways in which models may be trained.
  package var alternatives: [Arm] { arms.flatMap(\.alternatives) }

  /// Whether the experiment is a hyperparameter search.
  package var isSearch: Bool {
    arms.contains { !isExploratory($0) && ($0.sweep != nil || searches($0)) }
  }

  /// Returns whether an arm tunes hyperparameters by sampling them.
  package func searches(_ arm: Arm) -> Bool {
    arm.searchSpace.dimensions.contains { !isJitter($0, of: arm) }
  }

  /// The ratio of the bounds below which a range of learning rates counts as narrow: just under one decade.
  private static let maxJitterRatio = 9.99

  /// Returns whether a dimension is jitter, which only adds variance between replicates and is not tuned. That holds
  /// for a narrow range of random learning rates if several arms are compared, as in the paper in `README.md`.
  func isJitter(_ dimension: SearchDimension, of arm: Arm) -> Bool {
    guard dimension.name == ArmSetting.learningRateName, arm.sampler == .random,
      let rates = dimension.distribution.bounds
    else { return false }
    return rates.upperBound < Self.maxJitterRatio * rates.lowerBound && arms.count { !isExploratory($0) } > 1
  }

  /// Returns the tuned settings, in which the configurations of an arm differ. The folds of a cross-validation make up
  /// one model, even if each has its own learning rate.
  package func tunedSettings(of arm: Arm) -> [String] {
    arm.searchSpace.dimensions.filter { source.foldCount == nil || !isJitter($0, of: arm) }.map(\.name)
  }

  /// The hyperparameters that vary, those of grids before the sampled ones, each with its values in all arms together.
  /// They are the columns of the trials, and the axes of plots.
  package var sweptSettings: [SearchDimension] {
    let gridSettings = arms.flatMap { $0.sweep?.values ?? [] }.map(\.setting)
    let sampledSettings = arms.flatMap(\.searchSpace.dimensions).map(\.name)
    return (gridSettings + sampledSettings).uniqued().map { SearchDimension($0, combinedDistribution(of: $0)) }
  }

  /// Returns the range that covers the values of a setting in all arms or, if no arm samples a range, these values.
  private func combinedDistribution(of setting: String) -> Distribution {
    let distributions = arms.flatMap(\.searchSpace.dimensions).filter { $0.name == setting }.map(\.distribution)
    let choices = arms.compactMap { $0.gridValue(of: setting) } + distributions.flatMap(\.choices)
    let bounds = distributions.compactMap(\.bounds).flatMap { [$0.lowerBound, $0.upperBound] }
    let numbers = bounds + choices.compactMap(\.number)
    guard !bounds.isEmpty, let low = numbers.min(), let high = numbers.max() else {
      return Distribution(choices: choices.uniqued())
    }
    return .float(low: low, high: high)
  }
}

extension Arm {
  /// Returns the arm's value of a setting with a grid; `nil` if it has none, or samples it.
  fileprivate func gridValue(of setting: String) -> SettingValue? {
    guard let value = sweep?.values.first(where: { $0.setting == setting }), !searchSpace.contains(setting) else {
      return nil
    }
    guard let column = SettingColumn(field: setting), column.isNumeric else { return .text(value.text) }
    return column.valueInArm(self)
  }
}

extension Trial {
  /// Returns the trial's value of one of `Experiment.sweptSettings`; `nil` if its arm does not vary the setting, if it
  /// does not apply to the sampled categorical values, or if the sampler has yet to choose it.
  package func value(of setting: SearchDimension) -> SettingValue? {
    sampledValues[setting.name] ?? arm.gridValue(of: setting.name)
  }
}

extension Study {
  /// A note for each cross-validation whose trial count was rounded up, or which a search repeats per configuration.
  package var foldNotes: [String] {
    fullExperiments.compactMap { experiment -> String? in
      guard let foldCount = experiment.source.foldCount else { return nil }
      let trials = "\(experiment.trialsPerArm.counted("trial")) per arm"
      let count = experiment.requestedTrialsPerArm.map { "\(trials) instead of \($0)" }
      guard experiment.arms.contains(where: experiment.searches) else {
        return count.map { "\($0), so that all \(foldCount) folds are tested equally often." }
      }
      let rounds = (experiment.trialsPerArm / foldCount).counted("round")
      return "\(count ?? trials): \(rounds), each of which trains one configuration on all \(foldCount) folds."
    }.uniqued()
  }
}
