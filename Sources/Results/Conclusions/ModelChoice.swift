import Search
import Studies
import TrialResults

/// The model that `predict`, `export` and Python use unless another one is named: the best configuration of one arm.
///
/// A small test set cannot reliably pick the best of several methods, so a default arm is fixed before any test image
/// is read. The default arm is used unless another arm is significantly better by the `SelectionMetric`. External test
/// sets never affect the choice, so that they remain an independent test of the chosen model.
package struct ModelChoice: Codable, Sendable, Equatable {
  package enum Reason: String, Codable, Sendable {
    /// The arm is `ExperimentAnalysis.defaultArm`.
    case `default`

    /// The arm is significantly better than the default arm.
    case better
  }

  package let experiment: String

  /// The label that the experiment is about; `nil` unless its dataset has several.
  package let label: String?

  package let arm: String
  package let reason: Reason

  /// Whether the configuration has won a search in a cross-validation, whose validation images are its test images.
  package let isOptimistic: Bool

  /// The IDs of the trials whose models are averaged into the ensemble.
  package let trials: [String]

  /// The chosen configuration's value of each swept setting, keyed by the setting's name.
  package let settings: [String: SettingValue]

  /// The name of the validation metric by which the arm's configurations are ranked. `value` is the chosen
  /// configuration's value of that metric, and `loss` is its validation loss, which breaks ties.
  package let metric: String
  package let value: Double
  package let loss: Double?

  /// Returns `nil` if no arm has a model.
  init?(in experiment: ExperimentAnalysis) {
    let leaderboard = experiment.leaderboard
    let better = experiment.challenges.filter { $0.verdict == .better }
    let winner = better.sorted { $0.arm.name < $1.arm.name }.max { $0.gain < $1.gain }?.arm
    guard let name = (winner ?? experiment.defaultArm)?.name,
      let configuration = leaderboard.ranking.best(where: { $0.name == name })
    else { return nil }
    self.experiment = experiment.name
    label = experiment.source.label
    arm = name
    reason = winner == nil ? .default : .better
    isOptimistic = experiment.source.foldCount != nil && experiment.searchedCount(with: configuration.arm) > 1
    trials = leaderboard.ensemble(of: configuration).map(\.trial.id)
    settings = Dictionary(
      uniqueKeysWithValues: leaderboard.values(of: configuration).map {
        (configuration.arm.title(ofSetting: $0.name), $0.value)
      })
    metric = leaderboard.ranking.metric.columnName
    value = configuration.value
    loss = configuration.loss
  }

  /// Returns the records of the models that `predict` and `export` load and average.
  package func models(among records: [TrialRecord]) -> [TrialRecord] {
    let chosen = Set(trials)
    return records.filter { chosen.contains($0.trial.id) && $0.trial.experiment.name == experiment && $0.isUsable }
  }
}
