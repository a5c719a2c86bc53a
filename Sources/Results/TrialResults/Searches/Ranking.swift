import Studies

/// The configurations of an experiment, ranked by validation images alone.
package struct Ranking: Sendable {
  package let metric: SelectionMetric

  /// The configurations that have an included model. The best comes first, and the lower loss breaks a tie. Those that
  /// still wait for folds, or have lost most of them, come last, since their values are less certain.
  package let configurations: [Configuration]

  /// The number of configurations that each arm has tried, with or without an included model, by its name.
  package let triedCounts: [String: Int]

  /// The final trials of each search, by the name of its arm, once one of them has ended. They are not ranked.
  let repeatedWinners: [String: Configuration]

  /// - Parameter records: the trials of the experiment in any state, ordered by number, and any others.
  package init(_ records: [TrialRecord], in experiment: Experiment) {
    let own = records.filter { $0.trial.experiment.name == experiment.name }
    metric = SelectionMetric(of: experiment)
    let baseNames = experiment.arms.map(\.baseName).uniqued()

    func key(of configuration: Configuration) -> (Int, Double, Double, Int, String) {
      let missingFolds: Int = configuration.isRepresentative ? .min : -configuration.foldCount
      // The names break the ties within a list, whose order must not matter.
      let arm = configuration.arm
      let position = baseNames.firstIndex(of: arm.baseName) ?? 0
      return (missingFolds, -configuration.value, configuration.loss ?? .infinity, position, arm.name)
    }

    let repeated = Configuration.all(of: own.filter(\.trial.repeatsWinner), in: experiment)
    repeatedWinners = Dictionary(uniqueKeysWithValues: repeated.map { ($0.arm.name, $0) })
    let all = Configuration.all(of: own.filter { !$0.trial.repeatsWinner }, in: experiment)
    triedCounts = Dictionary(all.map { ($0.arm.name, 1) }, uniquingKeysWith: +)
    configurations = all.filter { $0.trials.contains(where: \.isIncluded) }
      .map { (configuration: $0, key: key(of: $0)) }
      .sorted { $0.key < $1.key }.map(\.configuration)
  }

  /// Returns the best configuration of some arms; `nil` if they have no included model. The mean of its members is the
  /// model of these arms. Without a search, an arm has one configuration. Final trials replace the winner.
  package func best(where isCandidate: (Arm) -> Bool) -> Configuration? {
    configurations.filter { isCandidate($0.arm) }.lazy.map { repeatedWinners[$0.arm.name] ?? $0 }
      .first { !$0.members.isEmpty }
  }
}

extension Study {
  /// Returns the trial whose settings the final trials of a search repeat; `nil` without `final_trials`, and if the
  /// search has no included model.
  /// - Parameter records: the trials of one arm, ordered by number.
  package func winnerToRepeat(among records: [TrialRecord]) -> Trial? {
    guard let first = records.first, let (experiment, _) = arm(of: first.trial), experiment.finalTrials != nil else {
      return nil
    }
    return Ranking(records, in: experiment).configurations.first?.members.first?.trial
  }

  /// Returns records without the final trials of former winners, which a continued search has overtaken.
  /// - Parameter records: ordered by trial number.
  package func withoutFormerWinners(_ records: [TrialRecord]) -> [TrialRecord] {
    guard records.contains(where: \.trial.repeatsWinner) else { return records }
    let winners = Dictionary(grouping: records, by: \.trial.armID).compactMapValues(winnerToRepeat)
    return records.filter { !$0.trial.repeatsWinner || $0.trial.winnerRound == winners[$0.trial.armID]?.round }
  }
}
