/// A request from a running trial to the coordinator's `SearchService`. Repeating it gives the same answer, so that a
/// trial can be resumed.
package enum SearchQuery: Equatable, Sendable {
  /// Asks for the `Trial` with the values that the coordinator chooses for it.
  case trial

  /// Reports the `SelectionMetric` after an epoch, counted from 1, and asks whether the trial is pruned.
  /// `isLast` says whether that was its last epoch.
  case shouldPrune(epoch: Int, value: Double, isLast: Bool)

  /// Returns the text that is sent. It names the trial, so that a delayed answer is not taken for that of the next one.
  package func text(trialID: String) -> String {
    switch self {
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
      self = .trial
    }
    // This checks the keyword and the trial, and admits only one spelling of each query.
    guard text == self.text(trialID: trialID) else { return nil }
  }
}
