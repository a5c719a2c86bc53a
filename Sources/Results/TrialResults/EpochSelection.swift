import Studies

/// The end of training by `patience`, and the epoch to keep. Both depend only on the completed epochs.
extension Arm {
  /// Whether training ends after the epochs with these results.
  package func isComplete(after results: [EpochResult]) -> Bool {
    guard results.count < epochs else { return true }
    // `max` returns the first of several equally good epochs.
    guard let patience,
      let best = comparedEpochs(results).max(by: { results[$0].scoreValue < results[$1].scoreValue })
    else { return false }
    // While the learning rate is low, a lack of progress says nothing.
    return results.count - max(best + 1, warmupEpochs) >= patience
  }

  /// The index of the epoch to keep if training ends after the epochs with these results; `nil` without epochs.
  package func keptEpoch(of results: [EpochResult]) -> Int? {
    let last = results.indices.last
    guard keep == .best else { return last }
    let best = comparedEpochs(results).max { results[$0].isWorse(than: results[$1]) }
    return best ?? last
  }

  /// Epochs since the start of the last mitigation, since earlier models were trained without it.
  private func comparedEpochs(_ results: [EpochResult]) -> Range<Int> {
    let lastStart = mitigations.map(\.delayEpochs).max() ?? 0
    return min(lastStart, results.count)..<results.count
  }
}

extension EpochResult {
  fileprivate var scoreValue: Double { score?.value ?? selectionAccuracy }

  /// Whether the other epoch is preferred: it has the higher score or, with an equal score, the lower loss.
  package func isWorse(than other: EpochResult) -> Bool {
    guard scoreValue == other.scoreValue else { return scoreValue < other.scoreValue }
    return validationLoss > other.validationLoss
  }
}
