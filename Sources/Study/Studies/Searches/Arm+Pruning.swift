import Search

/// The rule by which the trials of a search are stopped early.
package enum PrunerKind: String, Codable, Sendable, CaseIterable {
  case none

  /// Asynchronous successive halving by the validation accuracy that selects models; see `SuccessiveHalving`.
  case asha
}

extension Arm {
  /// The first epoch, counted from 1, after which the warm-up has ended and all mitigations have begun. It is `nil`
  /// without a pruner, for a linear probe, and if a part of the model is trained only after the last epoch.
  package var firstPrunableEpoch: Int? {
    // Last-layer retraining and ensembles finish the model only after the epochs that a pruner compares.
    let trainsAfterLastEpoch = usesCounterexamples || mitigations.contains(where: \.isEnsemble)
    guard pruner != .none, !isLinearProbe, !trainsAfterLastEpoch else { return nil }
    return max(warmupEpochs, (mitigations.map(\.delayEpochs).max() ?? 0) + 1)
  }

  /// The rungs of successive halving: the epochs after which a trial of this arm can be pruned, counted from 1.
  package var rungs: [Int] {
    firstPrunableEpoch.map { SuccessiveHalving.rungs(from: $0, epochs: epochs) } ?? []
  }
}

extension Experiment {
  /// Returns an error message if pruning the trials of an arm would bias the results; otherwise `nil`.
  func pruningError(for arm: Arm) -> String? {
    guard arm.pruner != .none else { return nil }
    guard arms.count == 1 else {
      return """
        the trials of the \(arms.count) arms of experiment `\(name)` are the replicates of a comparison, which \
        pruning would bias; remove `pruner`, or search in a single arm with `{choice: [...]}`
        """
    }
    // Linear probes are never pruned, which `FieldUsage` reports.
    guard !arm.samplesTunedHyperparameters, !arm.alternatives.allSatisfy(\.isLinearProbe) else { return nil }
    return """
      the trials of arm `\(arm.name)` are replicates, and pruning would bias their mean; remove `pruner`, \
      or give a setting a range or a `{choice: [...]}`; a narrow range of learning rates also needs `sampler: sobol`
      """
  }
}
