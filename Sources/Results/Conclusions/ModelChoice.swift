import Search
import Studies
import TrialResults

/// The model that `predict`, `export` and Python use unless another one is named: the best configuration of one arm.
///
/// A small test set cannot reliably pick the best of several methods, so a default arm is fixed before any test image
/// is read. It gives way only to a verdict, to an arm that is significantly better by the `SelectionMetric`, or if it
/// is none of the `ExperimentAnalysis.candidates`.
/// External test sets never affect the choice, so that they remain an independent test of the chosen model.
package struct ModelChoice: Codable, Sendable, Equatable {
  package enum Reason: String, Codable, Sendable {
    /// No arm is shown to be better.
    case `default`

    /// The arm has replaced the default arm, by its verdict or by its score.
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

  /// Returns `nil` if the arm has no model.
  /// - Parameter favorite: the `ExperimentAnalysis.favoredArm`.
  init?(in experiment: ExperimentAnalysis, favorite: ArmAnalysis, among candidates: [ArmAnalysis]) {
    let leaderboard = experiment.leaderboard
    let better = experiment.challenges.filter { $0.verdict == .better && candidates[named: $0.arm.name] != nil }
    let winner = better.sorted { $0.arm.name < $1.arm.name }.max { $0.gain < $1.gain }?.arm
    let chosen = (winner ?? favorite).settings
    let name = chosen.name
    guard let configuration = leaderboard.ranking.best(where: { $0.armName == name }) else { return nil }
    self.experiment = experiment.name
    label = experiment.source.label
    arm = name
    let hasWonVerdict = name != experiment.defaultArm?.name && experiment.verdict(on: favorite) == .better
    reason = winner != nil || hasWonVerdict ? .better : .default
    isOptimistic = experiment.source.foldCount != nil && experiment.searchedCount(with: chosen) > 1
    trials = leaderboard.ensemble(of: configuration).map(\.trial.id)
    settings = Dictionary(
      uniqueKeysWithValues: leaderboard.values(of: configuration).map {
        (chosen.title(ofSetting: $0.name), $0.value)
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

extension ExperimentAnalysis {
  /// The arm that is used if the study shows nothing; `nil` if no arm has a model.
  ///
  /// If the user has named shortcuts, it is the last arm that ignores some. If the user has marked regions, it is the
  /// first arm that `isAlwaysRecommended`. Otherwise, a mitigation rests on a guess of what matters, and it is the
  /// reference. If none of these has a model, it is the best arm in validation.
  package var defaultArm: ArmAnalysis? {
    // A stored study predicts what it did, unless that is shown to be worse.
    let prefersMitigation = source.hasMasks || source.customDataset?.settings.predatesVersion5 == true
    let usable = arms.filter { !settings.isRetired($0.settings) && !members(of: $0).isEmpty }
    let recommended = usable.first { prefersMitigation && $0.settings.isAlwaysRecommended }
    let ignoring = usable.last { $0.settings.ignored != nil }
    return bestArm(inListOf: ignoring ?? recommended ?? mainReference)
      ?? leaderboard.ranking.best { _ in true }.flatMap { arms[named: $0.armName] }
  }

  /// The candidate that the verdicts favor: one that beats the reference, or else the default one unless it is worse.
  /// Among the better arms, the default arm comes first, and then the one with the best `selectionMetric`.
  func favoredArm(among candidates: [ArmAnalysis]) -> ArmAnalysis? {
    guard let defaultArm else { return nil }
    let better = candidates.filter { verdict(on: $0) == .better }
    let givesWay =
      verdict(on: defaultArm) == .worse
      || (candidates[named: defaultArm.name] == nil && !mainReference.included.isEmpty)
    let sign = selectionMetric.quantity.higherIsBetter ? 1.0 : -1
    func value(of arm: ArmAnalysis) -> Double { arm.mean(of: selectionMetric).map { sign * $0 } ?? -.infinity }
    return better[named: defaultArm.name] ?? better.sorted { $0.name < $1.name }.max { value(of: $0) < value(of: $1) }
      ?? (givesWay ? mainReference : defaultArm)
  }

  /// Returns the verdict on an arm against the `mainReference` on the study's own test images; `nil` unless it says
  /// which model is better. A verdict on heatmaps does not, and neither does one by a metric that a shortcut raises.
  func verdict(on arm: ArmAnalysis) -> Verdict? {
    let metric = testSets[0].metric
    let hasShortcut = !shortcutMetrics.isEmpty || settings.ignored != nil
    guard metric.method == nil,
      !hasShortcut || (shortcutMetrics + (isScoreFair ? [selectionMetric] : [])).contains(metric)
    else {
      return nil
    }
    return verdicts(on: testSets[0]).first { $0.arm.name == arm.name && $0.reference.name == mainReference.name }?
      .verdict
  }

  /// Whether the `selectionMetric` may choose. The score must see what the user has named, which raises the accuracy.
  private var isScoreFair: Bool {
    settings.ignored == nil || settings.evaluation.metric != .score || !settings.metricsOfIgnored(in: arms).isEmpty
  }

  /// Compares the other arms with an arm by the `selectionMetric`, except those whose verdict is "worse". Of a list of
  /// values, only the best one in validation takes part.
  func challenges(to favorite: ArmAnalysis, margin: Double) -> [ArmComparison] {
    guard isScoreFair else { return [] }
    let trained = arms.filter { !$0.included.isEmpty }
    let all = trained.filter { $0.name != favorite.name && isBestOfList($0) && verdict(on: $0) != .worse }.map {
      ArmComparison([($0, favorite)], by: selectionMetric, experiment: name, role: .choice)
    }
    let count = testCount(of: trained.filter { $0.settings.baseName != favorite.settings.baseName }) * source.labelCount
    return all.decided(margin: margin, otherCount: max(count - all.count, 0), isFinished: true)
  }

  /// Returns the arm of a list of values that is best on this label's validation images; `nil` if none has a model.
  private func bestArm(inListOf arm: ArmAnalysis) -> ArmAnalysis? {
    let names = arms.filter { $0.settings.baseName == arm.settings.baseName }.map(\.name)
    return leaderboard.ranking.best { names.contains($0.armName) }.flatMap { arms[named: $0.armName] }
  }

  func isBestOfList(_ arm: ArmAnalysis) -> Bool { bestArm(inListOf: arm)?.name == arm.name }
}
