import Search
import Statistics
import Studies

/// The trials of an arm that have the same hyperparameters, and their mean validation metric.
///
/// Configurations are compared on the same folds, and each fold counts equally. Trials without a usable model count
/// as follows:
///
/// - A trial that missed a minimum accuracy counts with its own validation value.
/// - A pruned trial counts with its own value, unless another trial of the configuration was trained to the end.
/// - A diverged or failed trial counts as chance, or as the configuration's lowest value if that is lower.
/// - A trial whose outcome says nothing about its settings, such as a cancelled trial, does not count.
package struct Configuration: Sendable {
  /// The trials, in any state; at least one.
  package let trials: [TrialRecord]

  /// The mean of the validation metric, 0...1.
  package let value: Double

  /// The number of folds that have at least one trial which counts toward `value`; 1 without a cross-validation.
  package let foldCount: Int

  /// The key by which trials are grouped into configurations.
  private enum Key: Hashable {
    case values(arm: String, [SettingValue?])

    /// A round whose hyperparameter values the sampler has not chosen yet.
    case round(arm: String, Int)

    case final(arm: String)
  }

  /// Returns the configurations of an experiment that have a value, in the order of their first trials.
  static func all(of records: [TrialRecord], in experiment: Experiment) -> [Configuration] {
    let keys = keys(of: records, in: experiment)
    let indicesByKey = Dictionary(grouping: records.indices) { keys[$0] }
    let groups = indicesByKey.values.sorted { $0[0] < $1[0] }.map { indices in indices.map { records[$0] } }
    let byFold = groups.map { trials in
      let isTrained = trials.contains { $0.state == .done }
      return trials.filter { !isTrained || $0.state != .pruned }.valuesByFold
    }
    let difficulties = difficulties(byFold)
    return zip(groups, byFold).compactMap { trials, values in
      // For a complete configuration, the difficulties would only add rounding errors, which reorder ties.
      let offsets = values.count < difficulties.count ? difficulties : [:]
      guard let mean = values.sorted(by: { $0.key < $1.key }).map({ $1 + offsets[$0, default: 0] }).mean else {
        return nil
      }
      return Configuration(trials: trials, value: min(max(mean, 0), 1), foldCount: values.count)
    }
  }

  private static func keys(of records: [TrialRecord], in experiment: Experiment) -> [Key] {
    let settingsByArm = Dictionary(experiment.arms.map { ($0.name, experiment.tunedSettings(of: $0)) }) { $1 }
    var keysByRound: [Key: Key] = [:]
    for trial in records.map(\.trial) where !trial.hasUnsampledValues {
      let values = settingsByArm[trial.armName, default: []].map(trial.value(ofSetting:))
      keysByRound[.round(arm: trial.armName, trial.round)] = .values(arm: trial.armName, values)
    }
    return records.map { record in
      if record.trial.isFinal { return .final(arm: record.trial.armName) }
      let round = Key.round(arm: record.trial.armName, record.trial.round)
      return keysByRound[round] ?? round
    }
  }

  /// Returns the difficulty of each fold: the mean validation value over all folds minus the mean value on that fold.
  /// The result is empty if no configuration lacks a fold.
  ///
  /// The means are taken over the configurations that have all folds, if there are any. Adding the difficulties leaves
  /// the means of those configurations unchanged, and keeps an incomplete configuration from winning only because it
  /// lacks a hard fold.
  /// - Parameter valuesByFold: for each configuration, its validation value keyed by fold.
  private static func difficulties(_ valuesByFold: [[Int: Double]]) -> [Int: Double] {
    let folds = Set(valuesByFold.flatMap(\.keys)).sorted()
    guard valuesByFold.contains(where: { (1..<max(folds.count, 1)).contains($0.count) }) else { return [:] }
    let complete = valuesByFold.filter { $0.count == folds.count }
    let known = complete.isEmpty ? valuesByFold : complete
    let means = folds.map { fold in known.compactMap { $0[fold] }.mean ?? 0 }
    let overall = means.mean ?? 0
    return Dictionary(uniqueKeysWithValues: zip(folds, means.map { overall - $0 }))
  }

  package var armName: String { trials[0].trial.armName }

  var isPending: Bool { trials.contains { $0.state == .pending } }

  /// Whether `value` is representative of the whole cross-validation: every fold has a trial that has ended, and more
  /// than half of the folds count toward `value`.
  package var isRepresentative: Bool {
    let count = trials[0].trial.experiment.source.foldCount ?? 1
    return 2 * foldCount > count && Set(trials.filter { $0.state != .pending }.map(\.trial.fold)).count == count
  }

  /// The usable models, which are averaged into the configuration's ensemble. If training is deterministic, only one
  /// model per fold is listed, since the others are identical.
  package var members: [TrialRecord] {
    var folds: Set<Int?> = []
    return trials.filter { $0.isUsable && (!$0.trial.settings.isDeterministic || folds.insert($0.trial.fold).inserted) }
  }

  /// The mean validation loss of the trained models, which breaks ties; `nil` unless it is finite.
  package var loss: Double? {
    trials.filter { $0.state == .done }.mean { $0.result?.selectedEpoch?.validationLoss }
  }
}

extension [TrialRecord] {
  /// The mean validation value of the `SelectionMetric` over these trials; `nil` if no trial counts. Folds count
  /// equally, and diverged or failed trials count as described for `Configuration`.
  package var meanSelectionValue: Double? { valuesByFold.valuesInKeyOrder.mean }

  fileprivate var valuesByFold: [Int: Double] {
    let ended = filter(\.hasKnownOutcome).map { (fold: $0.trial.fold ?? 0, value: $0.selectionValue) }
    // A failed trial counts as chance, or as the lowest observed value if that is lower. Models that are misled by a
    // shortcut can be worse than chance, and a failure must not raise their mean.
    let missing = ended.compactMap(\.value).reduce(first?.trial.experiment.source.chanceAccuracy ?? 0, Swift.min)
    return Dictionary(grouping: ended, by: \.fold).compactMapValues { $0.map { $0.value ?? missing }.mean }
  }
}
