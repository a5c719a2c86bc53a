import Studies

/// The configurations of an experiment, ranked by validation images alone.
package struct Ranking: Sendable {
  package let metric: SelectionMetric

  /// The configurations that have a usable model, sorted by validation value, the best first. The lower validation
  /// loss breaks a tie. Configurations with pending folds, or with results for at most half of the folds, come last,
  /// since their values are less certain.
  package let configurations: [Configuration]

  /// The number of configurations that each arm has tried, keyed by the arm's name. Configurations without a usable
  /// model count too.
  package let triedCounts: [String: Int]

  /// The final trials that retrain the winner of each search, keyed by the arm's name. An arm has an entry once one of
  /// its final trials has ended. These trials are not part of `configurations`.
  let repeatedWinners: [String: Configuration]

  /// - Parameter records: trials in any state, ordered by trial number. Trials of other experiments are ignored.
  package init(_ records: [TrialRecord], in experiment: Experiment) {
    let own = records.filter { $0.trial.experiment.name == experiment.name }
    metric = SelectionMetric(of: experiment)
    let baseNames = experiment.arms.map(\.baseName).uniqued()

    func key(of configuration: Configuration) -> (Int, Double, Double, Int, String) {
      let missingFolds: Int = configuration.isRepresentative ? .min : -configuration.foldCount
      // Ties between arms that were expanded from one list of values are broken by name, so that the order of the list
      // does not affect the ranking.
      let trial = configuration.trials[0].trial
      let position = baseNames.firstIndex(of: trial.armBaseName) ?? 0
      return (missingFolds, -configuration.value, configuration.loss ?? .infinity, position, trial.armName)
    }

    let repeated = Configuration.all(of: own.filter(\.trial.repeatsWinner), in: experiment)
    repeatedWinners = Dictionary(uniqueKeysWithValues: repeated.map { ($0.armName, $0) })
    let all = Configuration.all(of: own.filter { !$0.trial.repeatsWinner }, in: experiment)
    triedCounts = Dictionary(all.map { ($0.armName, 1) }, uniquingKeysWith: +)
    configurations = all.filter { $0.trials.contains(where: \.isUsable) }
      .map { (configuration: $0, key: key(of: $0)) }
      .sorted { $0.key < $1.key }.map(\.configuration)
  }

  /// Returns the best configuration among the arms for whose trials `isCandidate` is true; `nil` if they have no
  /// usable model. An arm without a search has a single configuration. If the winner of a search was retrained in
  /// final trials, the configuration of the final trials is returned instead.
  package func best(where isCandidate: (Trial) -> Bool) -> Configuration? {
    configurations.filter { isCandidate($0.trials[0].trial) }.lazy.map { repeatedWinners[$0.armName] ?? $0 }
      .first { !$0.members.isEmpty }
  }
}

extension Study {
  /// Returns the trial whose settings the final trials of a search repeat; `nil` without `final_trials`, and if the
  /// search has no usable model.
  /// - Parameter records: the trials of one arm, ordered by number.
  package func winnerToRepeat(among records: [TrialRecord]) -> Trial? {
    guard let first = records.first, let (experiment, _) = arm(of: first.trial), experiment.finalTrials != nil else {
      return nil
    }
    return Ranking(records, in: experiment).configurations.first?.members.first?.trial
  }

  /// Returns the trained trials of a search with final trials whose weights are no longer needed: all except those of
  /// the best finished configuration, and those of unfinished configurations, which may yet overtake it.
  /// - Parameter records: the trials of one arm's search, ordered by number.
  package func trialsWithUnneededWeights(among records: [TrialRecord]) -> [Trial] {
    guard let first = records.first, let (experiment, _) = arm(of: first.trial) else { return [] }
    let ranked = Ranking(records, in: experiment).configurations
    let kept = ranked.filter(\.isPending) + ranked.filter { !$0.isPending }.prefix(1)
    let numbers = Set(kept.flatMap(\.trials).map(\.trial.number))
    return records.filter { $0.state == .done && !$0.trial.isTested && !numbers.contains($0.trial.number) }.map(\.trial)
  }

  /// Returns the records without outdated final trials. Final trials are outdated if the search was continued later and
  /// another configuration has become the winner.
  /// - Parameter records: ordered by trial number.
  package func withoutFormerWinners(_ records: [TrialRecord]) -> [TrialRecord] {
    guard records.contains(where: \.trial.repeatsWinner) else { return records }
    let winners = Dictionary(grouping: records, by: \.trial.armID).compactMapValues(winnerToRepeat)
    return records.filter { !$0.trial.repeatsWinner || $0.trial.winnerRound == winners[$0.trial.armID]?.round }
  }
}
