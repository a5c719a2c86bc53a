import Studies

/// The configurations of an experiment, ranked by validation images alone.
package struct Ranking: Sendable {
  package let metric: SelectionMetric

  /// The configurations that have an included model. The best comes first. Of equally good ones, the earlier one does.
  /// Those that still wait for folds, or have lost most of them, come last, since
  /// their values are less certain.
  package let configurations: [Configuration]

  /// The number of configurations that each arm has tried, with or without an included model, by its name.
  package let triedCounts: [String: Int]

  /// - Parameter records: the trials of the experiment in any state, ordered by number, and any others.
  package init(_ records: [TrialRecord], in experiment: Experiment) {
    let own = records.filter { $0.trial.experiment.name == experiment.name }
    metric = SelectionMetric(of: experiment)

    func key(of configuration: Configuration) -> (Int, Double, Double) {
      let missingFolds: Int = configuration.isRepresentative ? .min : -configuration.foldCount
      return (missingFolds, -configuration.value, configuration.loss ?? .infinity)
    }

    let all = Configuration.all(of: own, in: experiment)
    triedCounts = Dictionary(all.map { ($0.arm.name, 1) }, uniquingKeysWith: +)
    configurations = all.filter { $0.trials.contains(where: \.isIncluded) }
      .map { (configuration: $0, key: key(of: $0)) }
      .sorted { $0.key < $1.key }.map(\.configuration)
  }

  /// Returns the best configuration of some arms; `nil` if they have no included model. The mean of its members is the
  /// model of these arms. Without a search, an arm has one configuration.
  package func best(where isCandidate: (Arm) -> Bool) -> Configuration? {
    configurations.first { isCandidate($0.arm) }
  }
}
