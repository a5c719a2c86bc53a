import Search

/// The rule by which the trials of a search are stopped early.
package enum PrunerKind: String, Codable, Sendable, CaseIterable {
  case none

  /// Asynchronous successive halving by the `SelectionMetric`; see `SuccessiveHalving`.
  case asha
}

extension TrainingSettings {
  /// Whether a part of the model is trained after the last epoch. Validation scores after an epoch then do not reflect
  /// the final model.
  private var trainsAfterLastEpoch: Bool { retrainsLastLayer || mitigations.contains(where: \.isEnsemble) }

  /// The first epoch, counted from 1, after which a trial may be pruned: the grace period and the warm-up have ended,
  /// and all mitigations have begun. It is `nil` without a pruner, for a linear probe, and if `trainsAfterLastEpoch`.
  package var firstPrunableEpoch: Int? {
    guard pruner != .none, !isLinearProbe, !trainsAfterLastEpoch else { return nil }
    return max(gracePeriod, warmupEpochs, (mitigations.map(\.delayEpochs).max() ?? 0) + 1)
  }

  /// The rungs of successive halving: the epochs after which a trial of this arm can be pruned, counted from 1.
  package var rungs: [Int] {
    firstPrunableEpoch.map { SuccessiveHalving.rungs(from: $0, epochs: epochs) } ?? []
  }
}

extension Experiment {
  /// Returns an error message if pruning the trials of an arm would bias the results; otherwise `nil`.
  func pruningError(for arm: Arm) -> String? {
    // With `final_trials`, pruning cannot bias the results, since only final trials are compared, and none is pruned.
    guard arm.pruner != .none, finalTrials == nil else { return nil }
    // Linear probes are never pruned. `FieldUsage` reports a `pruner` that has no effect for that reason.
    guard !arm.samplesTunedHyperparameters, !arm.alternatives.allSatisfy(\.isLinearProbe) else { return nil }
    return """
      the trials of arm `\(arm.name)` are replicates, and pruning would bias their mean; set `pruner: none`, \
      or give a setting a range or a `{choice: [...]}`; a narrow range of learning rates also needs `sampler: sobol`
      """
  }
}
