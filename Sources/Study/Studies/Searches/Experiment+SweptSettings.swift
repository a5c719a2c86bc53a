import Documents
import Search

extension Experiment {
  /// The hyperparameters that vary, those of grids before the sampled ones, each with the union of its values
  /// over all arms. They are the columns of the table of trials, and the axes of plots.
  package var sweptSettings: [SearchDimension] {
    let gridSettings = arms.flatMap { $0.sweep?.values ?? [] }.map(\.setting)
    let sampledSettings = arms.flatMap(\.stages).flatMap(\.searchSpace.dimensions).map(\.name)
    return (gridSettings + sampledSettings).uniqued().map { SearchDimension($0, combinedDistribution(of: $0)) }
  }

  /// Returns the range that covers the values of a setting in all arms or, if no arm samples a range, these values.
  private func combinedDistribution(of setting: String) -> Distribution {
    let distributions = arms.flatMap(\.stages).flatMap(\.searchSpace.dimensions).filter { $0.name == setting }.map(
      \.distribution)
    let fixed = arms.filter { !$0.earlierStages.isEmpty }.flatMap { arm in
      arm.alternatives.compactMap { arm.fixedValues(of: $0)[setting] }
    }
    let choices = arms.compactMap { $0.gridValue(of: setting) } + distributions.flatMap(\.choices) + fixed
    let bounds = distributions.compactMap(\.bounds).flatMap { [$0.lowerBound, $0.upperBound] }
    let numbers = bounds + choices.compactMap(\.number)
    guard !bounds.isEmpty, let low = numbers.min(), let high = numbers.max() else {
      return Distribution(choices: choices.uniqued())
    }
    // An axis needs only the bounds, so that ranges of integers are not told apart.
    return .float(low: low, high: high)
  }
}

extension Arm {
  /// Returns the arm's value of a grid-searched hyperparameter; `nil` if it has none, or samples it.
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
  package func value(of dimension: SearchDimension) -> SettingValue? {
    value(ofSetting: dimension.name)
  }

  /// Returns the value of the dimension with this name. Other stages of a search may vary what this one has fixed.
  package func value(ofSetting name: String) -> SettingValue? {
    sampledValues[name] ?? arm.gridValue(of: name) ?? (hasUnsampledValues ? nil : fixedValues?[name])
  }
}
