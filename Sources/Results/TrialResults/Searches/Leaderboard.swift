import Search
import Studies

/// The swept settings of an experiment, and its configurations by their results on validation images. It chooses no
/// model, since validation images have the shortcuts of the training images.
package struct Leaderboard: Sendable {
  package let experiment: Experiment
  package let settings: [SearchDimension]
  package let ranking: Ranking

  /// Whether the study has other experiments.
  package let hasOtherExperiments: Bool

  /// Whether the experiment repeats a publication, which compares all the models of its searches.
  fileprivate let isReplication: Bool

  /// Returns the configuration that represents an arm; `nil` unless it has won a search against others.
  package func winner(of arm: Arm) -> Configuration? {
    if let repeated = ranking.repeatedWinners[arm.name] { return repeated }
    let comparesAll = isReplication && arm.pruner == .none && experiment.finalTrials == nil
    guard arm.samplesTunedHyperparameters, !comparesAll, ranking.triedCounts[arm.name, default: 0] > 1 else {
      return nil
    }
    return ranking.best { $0.name == arm.name }
  }

  /// Returns a configuration's value of a swept setting; `nil` if it has none, or if its models differ in it.
  package func value(of setting: SearchDimension, in configuration: Configuration) -> SettingValue? {
    let values = Set(
      configuration.trials.filter { $0.result != nil && $0.hasKnownOutcome }.map { $0.trial.value(of: setting) })
    return values.count == 1 ? values.first ?? nil : nil
  }

  /// Returns the values of the swept settings that a configuration has.
  package func values(of configuration: Configuration) -> [(name: String, value: SettingValue)] {
    settings.compactMap { setting in value(of: setting, in: configuration).map { (setting.name, $0) } }
  }

  /// Returns the name of a configuration: that of its arm, or of its first model if the arm has others.
  package func name(of configuration: Configuration) -> String {
    let trial = configuration.members[0].trial
    return trial.isFinal || (trial.searchStage == nil && experiment.tunedSettings(of: trial.arm).isEmpty)
      ? trial.arm.name : trial.id
  }

  /// Whether plots against the settings have a point per configuration instead of one per model. The single models of
  /// a cross-validation differ by their folds.
  package var plotsMeansOverFolds: Bool { experiment.isSearch && experiment.source.foldCount != nil }

  /// The values of the configurations that can stand for all folds, by the ID of their first model.
  package var finalValues: [String: Double] {
    let finished = ranking.configurations.filter(\.isRepresentative)
    return Dictionary(uniqueKeysWithValues: finished.map { ($0.members[0].trial.id, $0.value) })
  }
}

extension Study {
  /// Returns a leaderboard per experiment.
  /// - Parameter records: ordered by trial number.
  package func leaderboards(of records: [TrialRecord]) -> [Leaderboard] {
    let byExperiment = Dictionary(grouping: records, by: \.trial.experiment.name)
    return experiments.map { leaderboard(of: byExperiment[$0.name] ?? [], in: $0) }
  }

  /// Returns the leaderboard of one experiment.
  /// - Parameter records: ordered by trial number.
  package func leaderboard(of records: [TrialRecord], in experiment: Experiment) -> Leaderboard {
    Leaderboard(
      experiment: experiment, settings: experiment.sweptSettings, ranking: Ranking(records, in: experiment),
      hasOtherExperiments: experiments.count > 1, isReplication: published.contains { $0.experiment == experiment.name }
    )
  }
}
