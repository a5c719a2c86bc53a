/// What wins in an experiment: its swept settings, and its configurations by their results on validation images.
package struct Leaderboard: Sendable {
  package let experiment: Experiment
  package let settings: [SweptSetting]
  package let ranking: Ranking

  /// Whether no trial of the experiment is left to run.
  package let isFinal: Bool

  /// Whether commands need `--experiment`, since the study has others.
  package let hasOtherExperiments: Bool

  /// The best configuration; `nil` until a model is included.
  package var best: Ranking.Configuration? { ranking.configurations.first }

  /// Returns the values of the swept settings that a configuration has.
  package func values(of configuration: Ranking.Configuration) -> [(name: String, value: SettingColumn.Value)] {
    settings.compactMap { setting in setting.value(of: configuration.members[0]).map { (setting.name, $0) } }
  }

  /// Returns the name of a configuration: that of its arm, or of its first trial if the arm has others.
  package func name(of configuration: Ranking.Configuration) -> String {
    let trial = configuration.members[0].trial
    return trial.arm.samplings.isEmpty ? trial.arm.name : trial.id
  }

  /// The options with which `export` and `predict` use the best configuration; empty if there is none.
  package var optionsOfBest: [String] {
    guard let members = best?.members else { return [] }
    let trial = members[0].trial
    // `--arm` ranks the models of that arm alone, which may allow another metric, with another winner.
    let ofArm = ranking.configurations.flatMap(\.members).filter { $0.trial.arm.name == trial.arm.name }
    guard members.count > 1, ofArm.bestConfiguration().first?.trial.id == trial.id else {
      return ["--trial", trial.id]
    }
    return (hasOtherExperiments ? ["--experiment", experiment.name] : []) + ["--arm", trial.arm.name]
  }
}

extension Study {
  /// Returns a leaderboard per experiment.
  /// - Parameter records: ordered by trial number.
  package func leaderboards(of records: [TrialRecord]) -> [Leaderboard] {
    let byExperiment = Dictionary(grouping: records.filter { $0.state != .pending }, by: \.trial.experiment.name)
    return experiments.map { experiment in
      let ended = byExperiment[experiment.name] ?? []
      return Leaderboard(
        experiment: experiment, settings: experiment.sweptSettings, ranking: Ranking(ended),
        isFinal: ended.count >= experiment.arms.count * experiment.trialsPerArm,
        hasOtherExperiments: experiments.count > 1)
    }
  }
}
