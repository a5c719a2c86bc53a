/// A request from a running trial to the coordinator. A repeated request gets an equivalent response, so that an
/// interrupted trial can be resumed.
package enum SearchQuery: Equatable, Sendable {
  /// Requests the `Trial` with the hyperparameter values that the coordinator's sampler chooses for it.
  case trial

  /// Requests the finished model of another label that has this trial's network, if there is one.
  case sharedModel

  /// Reports the `SelectionMetric` after an epoch, counted from 1, and asks whether the trial is pruned. `isLast` is
  /// `true` if the epoch was the trial's last.
  case shouldPrune(epoch: Int, value: Double, isLast: Bool)

  /// Returns the query as the text that is sent to the coordinator. The text includes the trial ID, so that a delayed
  /// response is not mistaken for a response to the worker's next trial.
  package func text(trialID: String) -> String {
    switch self {
    case .sharedModel: "shared-model \(trialID)"
    case .trial: "trial \(trialID)"
    case .shouldPrune(let epoch, let value, let isLast): "should-prune \(trialID) \(epoch) \(value) \(isLast)"
    }
  }

  /// Parses the text of a trial's query; `nil` if the text is malformed or names another trial.
  package init?(_ text: String, trialID: String) {
    let words = text.split(separator: " ").map(String.init)
    if words.count == 5, let epoch = Int(words[2]), let value = Double(words[3]), let isLast = Bool(words[4]) {
      guard StudyLimits.epochs.contains(epoch), StudyLimits.fraction.contains(value) else { return nil }
      self = .shouldPrune(epoch: epoch, value: value, isLast: isLast)
    } else {
      self = words.first == "shared-model" ? .sharedModel : .trial
    }
    // Comparing with the re-encoded query checks the keyword and the trial ID, and rejects non-canonical spellings.
    guard text == self.text(trialID: trialID) else { return nil }
  }
}
