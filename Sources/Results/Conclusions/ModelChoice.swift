import Search
import Studies
import TrialResults

/// The model that `predict`, `export` and Python use unless another one is named: the best configuration of one arm.
///
/// Small test sets cannot choose between methods, so that an arm is fixed before any test image is read. Only a
/// significant result on the study's own test images replaces it, or a `Shortfall` there. External test sets never do:
/// they would no longer be a test of the chosen model.
package struct ModelChoice: Codable, Sendable, Equatable {
  package enum Reason: Codable, Sendable, Equatable {
    /// No arm is shown to be better than the reference.
    case reference

    /// The arm has the mitigation that heatsweep recommends.
    case recommended

    /// The arm has won on validation images, among the combinations of listed values.
    case validation

    /// The arm that would have been used has lost many of its models.
    case lostModels(arm: String)

    /// The arm is significantly better than the one that would have been used.
    case better

    case mitigated(by: EffectiveMitigation)

    /// The model that would have been used fails where that of another arm does not.
    case shortfall(shortfall: Shortfall)
  }

  package let arm: String
  package let reason: Reason

  /// The IDs of the models whose mean is used.
  package let trials: [String]

  /// The values of the swept settings, by their fields.
  package let settings: [String: SettingValue]

  /// The metric by which the configurations of the arm are ranked, its value, and the loss that breaks ties.
  package let metric: SelectionMetric
  package let value: Double
  package let loss: Double?

  /// Fails if the arm has no model.
  init?(_ arm: String, because reason: Reason, from leaderboard: Leaderboard) {
    guard let configuration = leaderboard.ranking.best(where: { $0.name == arm }) else { return nil }
    self.arm = arm
    self.reason = reason
    trials = configuration.members.map(\.trial.id)
    settings = Dictionary(uniqueKeysWithValues: leaderboard.values(of: configuration).map { ($0.name, $0.value) })
    metric = leaderboard.ranking.metric
    value = configuration.value
    loss = configuration.loss
  }

  /// Creates the choice that holds unless an arm mitigates a shortcut; `nil` if no arm has a model.
  /// - Parameter verdict: that of the study's own test images.
  init?(by verdict: TestSetVerdict, isFinished: Bool) {
    let experiment = verdict.experiment
    guard let (fixed, reason) = Self.fixedArm(in: experiment) else { return nil }
    let winner = isFinished ? Self.replacement(of: fixed, by: verdict) : nil
    self.init(winner ?? fixed.name, because: winner == nil ? reason : .better, from: experiment.leaderboard)
  }

  package var mitigation: EffectiveMitigation? {
    if case .mitigated(let mitigation) = reason { mitigation } else { nil }
  }

  package var shortfall: Shortfall? { if case .shortfall(let shortfall) = reason { shortfall } else { nil } }

  /// Returns the arm that is chosen without test images: the recommended one, or else the reference.
  private static func fixedArm(in experiment: ExperimentAnalysis) -> (arm: ArmAnalysis, reason: Reason)? {
    let trained = experiment.judgedArms.filter { !$0.included.isEmpty }
    let named = trained.first(where: \.settings.isAlwaysRecommended) ?? experiment.mainReference
    let candidates = trained.filter {
      $0.settings.baseName == named.settings.baseName || named.included.isEmpty || named.hasLostManyMoreModels(than: $0)
    }
    let names = Set(candidates.map(\.name))
    guard let best = experiment.leaderboard.ranking.best(where: { names.contains($0.name) }),
      let arm = candidates[named: best.arm.name]
    else { return nil }
    guard arm.settings.baseName == named.settings.baseName else { return (arm, .lostModels(arm: named.name)) }
    if arm.settings.isAlwaysRecommended { return (arm, .recommended) }
    return (arm, arm.settings.sweep == nil ? .reference : .validation)
  }

  /// Returns the name of the best arm that is significantly better than the fixed one.
  private static func replacement(of fixed: ArmAnalysis, by verdict: TestSetVerdict) -> String? {
    // A heatmap on the relevant region is not by itself a reason to use a model.
    guard verdict.metric.method == nil else { return nil }
    let experiment = verdict.experiment
    let isBeaten = verdict.comparisons(.worse).contains { $0.arm.name == fixed.name }
    let better = verdict.comparisons(.better).map(\.arm).filter { arm in
      arm.name != fixed.name && (isBeaten || verdict.difference(of: arm, from: fixed).outcome == .better)
    }
    // The study's own test images have the shortcuts of its training images, and reward a model that uses them.
    let winner = (better + (isBeaten ? [verdict.reference] : [])).first { arm in
      !fixed.settings.isAlwaysRecommended || verdict.metric.quantity.changesMaskedRegions
        || ShortcutReliance(arm, in: experiment.source)?.isDetected != true
    }
    return winner?.name
  }
}
