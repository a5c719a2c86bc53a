import Documents
import Search

extension Experiment {
  /// The hyperparameters that any arm varies: first the grid settings, then the sampled settings. Each has the union of
  /// its values over all arms. These dimensions are the columns of the table of trials, and the axes of plots.
  package var sweptSettings: [SearchDimension] {
    let gridSettings = arms.flatMap(\.search.gridValues).map(\.setting)
    let sampledSettings = arms.flatMap(\.stages).flatMap(\.search.space.dimensions).map(\.name)
    return (gridSettings + sampledSettings).uniqued().map { SearchDimension($0, combinedDistribution(of: $0)) }
  }

  /// Returns a distribution that covers a setting's values in all arms: a range if any arm samples the setting from a
  /// range, and otherwise the list of the distinct values.
  private func combinedDistribution(of setting: String) -> Distribution {
    let distributions = arms.flatMap(\.stages).flatMap(\.search.space.dimensions).filter { $0.name == setting }.map(
      \.distribution)
    let choices =
      arms.compactMap { $0.search.gridValue(of: setting, in: $0.alternatives[0]) } + distributions.flatMap(\.choices)
    let bounds = distributions.compactMap(\.bounds).flatMap { [$0.lowerBound, $0.upperBound] }
    let numbers = bounds + choices.compactMap(\.number)
    guard !bounds.isEmpty, let low = numbers.min(), let high = numbers.max() else {
      return Distribution(choices: choices.uniqued())
    }
    // Integer ranges also become `.float`, since a plot's axis needs only the bounds.
    return .float(low: low, high: high)
  }
}

extension ArmSearch {
  /// Returns the arm's value of a grid-searched setting; `nil` if the arm's grid lacks the setting, or the arm samples
  /// it.
  fileprivate func gridValue(of setting: String, in settings: TrainingSettings) -> SettingValue? {
    guard let value = gridValues.first(where: { $0.setting == setting }), !space.contains(setting) else {
      return nil
    }
    guard let column = SettingColumn(field: setting), column.isNumeric else { return .text(value.text) }
    return column.value(settings, self)
  }
}

extension Trial {
  /// Returns the trial's value for a dimension of `Experiment.sweptSettings`. Returns `nil` if the trial's arm does not
  /// vary the setting, if the dimension is inactive for the trial, or if the sampler has not chosen a value yet.
  package func value(of dimension: SearchDimension) -> SettingValue? {
    value(ofSetting: dimension.name)
  }

  /// Returns the trial's sampled, grid or fixed value of the setting with the given path.
  package func value(ofSetting name: String) -> SettingValue? {
    sampledValues[name] ?? search.gridValue(of: name, in: settings) ?? (hasUnsampledValues ? nil : fixedValues?[name])
  }
}
