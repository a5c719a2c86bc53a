import Documents
import Search

extension Experiment {
  /// The arms with each combination of their choices: all ways in which models may be trained.
  package var alternatives: [Arm] { arms.flatMap(\.alternatives) }

  /// Whether the experiment looks for good settings.
  package var isSearch: Bool {
    arms.contains { !isOptional($0) && ($0.sweep != nil || searches($0)) }
  }

  /// Returns whether the trials of an arm have settings to choose from.
  package func searches(_ arm: Arm) -> Bool {
    arm.searchSpace.dimensions.contains { !onlyVariesReplicates($0, of: arm) }
  }

  /// Returns whether a dimension has no settings to choose from. That is so if the experiment compares arms whose
  /// learning rates are random within less than a factor of ten, as the paper does. Arms that take no part in the
  /// verdict do not count.
  func onlyVariesReplicates(_ dimension: SearchDimension, of arm: Arm) -> Bool {
    guard dimension.name == "learning_rate", arm.sampler == .random, let rates = dimension.distribution.bounds
    else { return false }
    return rates.upperBound < 9.99 * rates.lowerBound && arms.count { !isOptional($0) } > 1
  }

  /// Returns the sampled settings in which the configurations of an arm differ. The folds of a cross-validation make up
  /// one model, even if each has its own learning rate.
  package func distinguishingSettings(of arm: Arm) -> [String] {
    arm.searchSpace.dimensions.filter { source.foldCount == nil || !onlyVariesReplicates($0, of: arm) }.map(\.name)
  }

  /// The listed settings and then the sampled ones, each with the values that it has in all arms together. They are the
  /// columns of the trials, and the axes of plots.
  package var sweptSettings: [SearchDimension] {
    let listed = arms.flatMap { $0.sweep?.values ?? [] }.map(\.setting)
    let sampled = arms.flatMap(\.searchSpace.dimensions)
    return (listed + sampled.map(\.name)).uniqued().map { setting in
      let distributions = sampled.filter { $0.name == setting }.map(\.distribution)
      let choices = arms.compactMap { $0.listedValue(of: setting) } + distributions.flatMap(\.choices)
      let bounds = distributions.compactMap(\.bounds).flatMap { [$0.lowerBound, $0.upperBound] }
      let numbers = bounds + choices.compactMap(\.number)
      guard !bounds.isEmpty, let low = numbers.min(), let high = numbers.max() else {
        return SearchDimension(setting, Distribution(choices: choices.uniqued()))
      }
      return SearchDimension(setting, .float(low: low, high: high))
    }
  }
}

extension Arm {
  /// Returns the arm's value of a listed setting; `nil` if it has none, or samples it.
  fileprivate func listedValue(of setting: String) -> SettingValue? {
    guard let listed = sweep?.values.first(where: { $0.setting == setting }), !searchSpace.contains(setting) else {
      return nil
    }
    guard let column = SettingColumn(field: setting), column.isNumeric else { return .text(listed.text) }
    return column.valueInArm(self)
  }
}

extension Trial {
  /// Returns the trial's value of one of `Experiment.sweptSettings`; `nil` if its arm does not sweep the setting, if it
  /// is inactive, or if the sampler has yet to choose it.
  package func value(of setting: SearchDimension) -> SettingValue? {
    sampledValues[setting.name] ?? arm.listedValue(of: setting.name)
  }
}

extension Study {
  /// A line for each cross-validation that has more trials than it asks for, or fewer configurations than trials.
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
