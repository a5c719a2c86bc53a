import Datasets
import Search
import Studies
import TrialResults

/// The model that `predict`, `export` and Python use unless another one is named: the best configuration of one arm.
///
/// Small test sets cannot choose between methods, so that a default arm is fixed before any test image is read. It is
/// used unless another one wins a `ScoreComparison`. External test sets never count: they would no longer be a test of
/// the chosen model.
package struct ModelChoice: Codable, Sendable, Equatable {
  package enum Reason: Codable, Sendable, Equatable {
    /// The arm is the default, since it is the reference.
    case reference

    /// The arm is the default, since it has the mitigation that heatsweep recommends.
    case recommended

    /// The arm is the default, since it has won on validation images: among the arms of a list, or among all arms if
    /// the intended one has no model.
    case validation

    /// The arm has a significantly higher score than the default.
    case better
  }

  package let arm: String
  package let reason: Reason

  /// The comparison that the chosen arm has won or, if it is the default, that with its best challenger; `nil` if there
  /// is none, and while trials are pending.
  package let comparison: ScoreComparison?

  /// Whether the configuration has won a search in a cross-validation, whose validation images are its test images.
  package let isOptimistic: Bool

  /// The IDs of the models whose mean is used.
  package let trials: [String]

  /// The values of the swept settings, by their fields.
  package let settings: [String: SettingValue]

  /// The metric by which the configurations of the arm are ranked, its value, and the loss that breaks ties.
  package let metric: SelectionMetric
  package let value: Double
  package let loss: Double?

  /// Fails if no arm has a model.
  /// - Parameter columns: the columns that are known to be shortcuts.
  init?(in experiment: ExperimentAnalysis, columns: [ScreenedColumn], isFinished: Bool) {
    guard let (defaultArm, defaultReason) = experiment.defaultArm else { return nil }
    let challengers = experiment.arms.filter { isFinished && $0.name != defaultArm.name && !$0.included.isEmpty }
    let leaderboard = experiment.leaderboard
    let hasFolds = experiment.source.foldCount != nil
    // In a cross-validation, the test images have already chosen among the configurations of each arm.
    let testCount = challengers.reduce(0) { $0 + (hasFolds ? leaderboard.ranking.triedCounts[$1.name, default: 1] : 1) }
    let comparisons = challengers.compactMap { arm in
      ScoreComparison(
        experiment.candidate(of: arm), with: experiment.candidate(of: defaultArm), in: experiment.source,
        columns: columns, testCount: testCount * experiment.source.labelCount)
    }
    .sorted { $0.gain > $1.gain }
    let won = comparisons.first(where: \.isSignificant)
    let name = won?.challenger.arm ?? defaultArm.name
    guard let configuration = leaderboard.ranking.best(where: { $0.name == name }) else { return nil }
    arm = name
    reason = won == nil ? defaultReason : .better
    comparison = won ?? comparisons.first
    isOptimistic = hasFolds && experiment.searchedCount(with: configuration.arm) > 1
    trials = configuration.members.map(\.trial.id)
    settings = Dictionary(uniqueKeysWithValues: leaderboard.values(of: configuration).map { ($0.name, $0.value) })
    metric = leaderboard.ranking.metric
    value = configuration.value
    loss = configuration.loss
  }

  /// The comparison by which the arm has replaced the default; `nil` if it is the default.
  package var wonComparison: ScoreComparison? { reason == .better ? comparison : nil }
}

extension ExperimentAnalysis {
  /// The arm that is chosen without test images; `nil` if no arm has a model.
  var defaultArm: (arm: ArmAnalysis, reason: ModelChoice.Reason)? {
    let intended = judgedArms.first { $0.settings.isAlwaysRecommended && !$0.included.isEmpty } ?? mainReference
    let ranking = leaderboard.ranking
    let names = judgedArms.filter { $0.settings.baseName == intended.settings.baseName }.map(\.name)
    guard let best = ranking.best(where: { names.contains($0.name) }) ?? ranking.configurations.first,
      let arm = arms[named: best.arm.name]
    else { return nil }
    guard names == [arm.name] else { return (arm, .validation) }
    return (arm, arm.settings.isAlwaysRecommended ? .recommended : .reference)
  }

  func candidate(of arm: ArmAnalysis) -> Candidate {
    Candidate(arm: arm, models: members(of: arm))
  }

  /// Returns the number of configurations that an arm and the others of its list have tried.
  func searchedCount(with arm: Arm) -> Int {
    let listed = arms.filter { $0.settings.baseName == arms[named: arm.name]?.settings.baseName }
    return listed.reduce(0) { $0 + leaderboard.ranking.triedCounts[$1.name, default: 0] }
  }
}
