import Studies

/// The end of training by `patience`, and the epoch to keep. Both depend only on the completed epochs.
extension Arm {
  /// Whether training ends after the epochs with these results.
  package func isComplete(after results: [EpochResult]) -> Bool {
    guard results.count < epochs else { return true }
    guard let patience, let best = bestEpoch(of: results, by: { $0.score.value < $1.score.value }) else { return false }
    // While the learning rate is low, a lack of progress says nothing.
    return results.count - max(best + 1, warmupEpochs) >= patience
  }

  /// The index of the epoch to keep if training ends after the epochs with these results; `nil` without epochs.
  package func keptEpoch(of results: [EpochResult]) -> Int? {
    let last = results.indices.last
    guard keep == .best else { return last }
    return bestEpoch(of: results) { $0.isWorse(than: $1) } ?? last
  }

  /// Returns the first of the best epochs.
  private func bestEpoch(of results: [EpochResult], by isWorse: (EpochResult, EpochResult) -> Bool) -> Int? {
    comparedEpochs(results).max { isWorse(results[$0], results[$1]) }
  }

  /// Epochs since the start of the last mitigation, since earlier models were trained without it.
  private func comparedEpochs(_ results: [EpochResult]) -> Range<Int> {
    let lastStart = mitigations.map(\.delayEpochs).max() ?? 0
    return min(lastStart, results.count)..<results.count
  }
}

extension EpochResult {
  /// Whether the other epoch is preferred: it has the higher score or, with an equal score, the lower loss.
  package func isWorse(than other: EpochResult) -> Bool {
    guard score.value == other.score.value else { return score.value < other.score.value }
    return validationLoss > other.validationLoss
  }
}
