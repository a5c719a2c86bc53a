import Search
import Studies

/// The swept settings of an experiment, and its configurations ranked by their validation results. The leaderboard does
/// not choose between arms (`ModelChoice` does), since validation images have the same shortcuts as training images.
package struct Leaderboard: Sendable {
  package let experiment: Experiment
  package let settings: [SearchDimension]
  package let ranking: Ranking

  package let hasOtherExperiments: Bool

  /// Whether the experiment replicates a publication. A replication compares all models of its searches, and not only
  /// the winners.
  fileprivate let isReplication: Bool

  /// Returns the winning configuration of an arm's search, whose models then represent the arm. Returns `nil` if all of
  /// the arm's trials represent it, such as when the arm has tried only one configuration.
  package func winner(of arm: Arm) -> Configuration? {
    if let repeated = ranking.repeatedWinners[arm.name] { return repeated }
    let comparesAll = isReplication && arm.pruner == .none && experiment.finalTrials == nil
    guard arm.samplesTunedHyperparameters, !comparesAll, ranking.triedCounts[arm.name, default: 0] > 1 else {
      return nil
    }
    return ranking.best { $0.armName == arm.name }
  }

  /// Returns the models that `predict` and `export` average for the best configuration of an arm: its own if it has won
  /// a search, and otherwise all that the arm is judged by.
  package func ensemble(of best: Configuration) -> [TrialRecord] {
    guard experiment.arms.first(where: { $0.name == best.armName }).flatMap(winner) == nil else { return best.members }
    return ranking.configurations.filter { $0.armName == best.armName }.flatMap(\.members).sortedByNumber()
  }

  /// Returns a configuration's value of a swept setting; `nil` if the setting does not apply, or if the configuration's
  /// models have different values.
  package func value(of setting: SearchDimension, in configuration: Configuration) -> SettingValue? {
    let values = Set(
      configuration.trials.filter { $0.result != nil && $0.hasKnownOutcome }.map { $0.trial.value(of: setting) })
    return values.count == 1 ? values.first ?? nil : nil
  }

  /// Returns the values of the swept settings that a configuration has.
  package func values(of configuration: Configuration) -> [(name: String, value: SettingValue)] {
    settings.compactMap { setting in value(of: setting, in: configuration).map { (setting.name, $0) } }
  }

  /// Returns the name under which a configuration is shown. It is the arm's name if the arm has no search or the trials
  /// are final, and otherwise the trial ID of the configuration's first model.
  package func name(of configuration: Configuration) -> String {
    let trial = configuration.members[0].trial
    let arm = experiment.arms.first { $0.name == trial.armName }
    return trial.isFinal || arm.map(experiment.tunedSettings)?.isEmpty != false ? trial.armName : trial.id
  }

  /// Whether plots of results against settings show one point per configuration, instead of one point per model. This
  /// is done for a search in a cross-validation, where single models also differ because of their folds.
  package var plotsMeansOverFolds: Bool { experiment.isSearch && experiment.source.foldCount != nil }

  /// The mean validation value of each configuration for which `isRepresentative` is true, keyed by the trial ID of the
  /// configuration's first model.
  package var representativeValues: [String: Double] {
    let finished = ranking.configurations.filter(\.isRepresentative)
    return Dictionary(uniqueKeysWithValues: finished.map { ($0.members[0].trial.id, $0.value) })
  }
}

extension Study {
  /// Returns the records with `isCompared` set. This is the only definition of the models by which an arm is judged:
  /// its final trials, or else the trials of its search's winner, or else all of its trials.
  /// - Parameter records: ordered by trial number, without the final trials of former winners.
  package func markingComparedTrials(_ records: [TrialRecord]) -> [TrialRecord] {
    var winners: [ArmID: Set<Int>] = [:]
    for leaderboard in experiments.contains(where: \.isSearch) ? leaderboards(of: records) : [] {
      for winner in leaderboard.experiment.arms.compactMap(leaderboard.winner) {
        winners[winner.trials[0].trial.armID] = Set(winner.trials.filter { $0.state != .pruned }.map(\.trial.number))
      }
    }
    return records.map { record in
      var marked = record
      let hasLost = !record.trial.isFinal && winners[record.trial.armID]?.contains(record.trial.number) == false
      // If a search has no winner, its failures are those of the arm, even though they would not have been tested.
      marked.isCompared = !hasLost && (record.trial.isTested || !record.isUsable)
      return marked
    }
  }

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
