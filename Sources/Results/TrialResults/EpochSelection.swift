import Studies

/// Early stopping by `patience`, and the choice of the epoch whose weights are kept. Both depend only on the results of
/// the completed epochs.
extension TrainingSettings {
  /// Returns whether training should stop, given the results of the epochs so far.
  package func isComplete(after results: [EpochResult]) -> Bool {
    guard results.count < epochs else { return true }
    guard let patience, let best = bestEpoch(of: results, by: { $0.rank.score < $1.rank.score }) else { return false }
    // Warmup epochs do not count against `patience`, since little progress is expected while the learning rate is low.
    return results.count - max(best + 1, warmupEpochs) >= patience
  }

  /// The index of the epoch to keep if training ends after the epochs with these results; `nil` without epochs.
  package func keptEpoch(of results: [EpochResult]) -> Int? {
    let last = results.indices.last
    guard keep == .best else { return last }
    return bestEpoch(of: results) { $0.isWorse(than: $1) } ?? last
  }

  /// Returns the index of the best epoch in which all mitigations were active, the earliest in case of a tie; `nil` if
  /// there is none. Earlier epochs are not candidates, since their models were trained without a delayed mitigation.
  private func bestEpoch(of results: [EpochResult], by isWorse: (EpochResult, EpochResult) -> Bool) -> Int? {
    let lastStart = mitigations.map(\.delayEpochs).max() ?? 0
    return results.indices.dropFirst(lastStart).max { isWorse(results[$0], results[$1]) }
  }
}

extension EpochResult {
  /// Whether the other epoch is preferred: it has the higher score or, with an equal score, the lower loss.
  package func isWorse(than other: EpochResult) -> Bool {
    (rank.score, other.rank.loss) < (other.rank.score, rank.loss)
  }
}
