import Documents

/// A setting for which an experiment has a list of values or a range: a column of its trials, and the axis of a plot.
package struct SweptSetting: Sendable {
  package enum Spacing: Sendable, Equatable {
    case linear, logarithmic

    /// Listed values. Numbers are sorted, and texts have the order of the study file.
    case categories([SettingColumn.Value])
  }

  /// The field of the study file, such as `weight_decay` or `mitigation.weight`.
  package let name: String

  package let spacing: Spacing

  /// The column of the setting's numbers; `nil` if its values are the texts of the study file.
  private let column: SettingColumn?

  fileprivate init(_ name: String, of arms: [Arm]) {
    let column = SettingColumn(field: name).flatMap { $0.isNumeric ? $0 : nil }
    let samplings = arms.compactMap { $0.sampling(of: name) }
    let listed = arms.filter { $0.sampling(of: name) == nil }.compactMap { $0.listedValue(of: name, in: column) }
    let numbers = listed.compactMap(\.number) + samplings.flatMap(\.limits)
    let hasRange = samplings.contains { if case .range = $0.source { true } else { false } }
    self.name = name
    self.column = column
    spacing =
      if hasRange {
        numbers.allSatisfy { $0 > 0 } ? .logarithmic : .linear
      } else if numbers.isEmpty {
        .categories(listed.uniqued())
      } else {
        .categories(Set(numbers).sorted().map(SettingColumn.Value.number))
      }
  }

  /// Returns the value of a trial; `nil` if its arm does not sweep the setting, or if a search has yet to choose it.
  /// - Parameter chosen: what a search has chosen for a trial without a result.
  package func value(of record: TrialRecord, chosen: TrialHyperparameters? = nil) -> SettingColumn.Value? {
    let trial = record.trial
    guard let sampling = trial.arm.sampling(of: name) else { return trial.arm.listedValue(of: name, in: column) }
    guard sampling.isChosenBySearch, record.result?.hyperparameters == nil else { return column?.value(trial) }
    return chosen.flatMap { column?.value(trial.applying($0)) }
  }
}

extension Arm {
  fileprivate func sampling(of setting: String) -> Sampling? {
    samplings.first { $0.setting == setting }
  }

  fileprivate func listedValue(of setting: String, in column: SettingColumn?) -> SettingColumn.Value? {
    guard let listed = sweep?.values.first(where: { $0.setting == setting }) else { return nil }
    guard let column else { return .text(listed.text) }
    return column.valueInArm(self)
  }
}

extension Experiment {
  /// The listed settings, and then the sampled ones.
  package var sweptSettings: [SweptSetting] {
    let listed = arms.flatMap { $0.sweep?.values ?? [] }.map(\.setting)
    let sampled = arms.flatMap(\.samplings).map(\.setting)
    return (listed + sampled).uniqued().map { SweptSetting($0, of: arms) }
  }

  /// Returns whether the learning rates of an arm are no settings to choose from. That is so if the experiment compares
  /// arms whose rates are random within less than a factor of ten, as the paper does. Arms that take no part in the
  /// verdict do not count.
  func ratesOnlyVaryReplicates(of arm: Arm) -> Bool {
    guard case .random(let low, let high) = arm.learningRate, arm.mitigationWeightRange == nil else { return false }
    return high < 9.99 * low && arms.count { !isOptional($0) } > 1
  }

  /// Whether the experiment looks for good settings.
  package var isSearch: Bool {
    arms.contains { !isOptional($0) && ($0.sweep != nil || searches($0)) }
  }

  /// Returns whether the trials of an arm have settings to choose from.
  package func searches(_ arm: Arm) -> Bool {
    !searchedSamplings(of: arm).isEmpty
  }

  /// Returns the sampled settings of an arm, without learning rates that only vary its replicates.
  func searchedSamplings(of arm: Arm) -> [Sampling] {
    let variesReplicates = ratesOnlyVaryReplicates(of: arm)
    return arm.samplings.filter { !variesReplicates || $0.setting != "learning_rate" }
  }

  /// Returns the sampled settings in which the configurations of an arm differ. The folds of a cross-validation make up
  /// one model, even if each has its own learning rate.
  func distinguishingSamplings(of arm: Arm) -> [Sampling] {
    source.foldCount == nil ? arm.samplings : searchedSamplings(of: arm)
  }
}
