import Coordination
import Foundation
import Studies
import TrialResults

extension TrialRecord {
  /// Decodes the result of a stored trial. A trial that is retried has the state of its previous result.
  package init(_ trial: Trial, _ stored: StoredTrial, in study: Study) {
    let latest = stored.result.flatMap { try? JSONDecoder().decode(TrialResult.self, from: $0) }
    let result = latest?.valueError(in: trial.experiment) != nil ? nil : latest
    let stateWithoutResult: State =
      switch stored.state {
      case .done: .unreadable
      case .failed: .failed
      case .cancelled: .cancelled
      case .pending, .leased, .running, .backoff: .pending
      }
    let values = trial.hasDeferredValues ? latest?.sampledValues ?? SearchState(of: stored).values : nil
    self.init(
      trial: values.flatMap { study.applying($0, to: trial) } ?? trial,
      state: result?.state ?? stateWithoutResult,
      result: result, failure: stored.failureReason, worker: stored.worker, attempts: stored.attempts)
    reportedEpochs = Array(stored.epochs.validResults.prefix(self.trial.settings.epochs))
  }
}

extension SearchState {
  /// Decodes the state of a stored trial, which is empty before the first decision.
  package init(of stored: StoredTrial) {
    self = stored.searchState.flatMap { try? JSONDecoder().decode(Self.self, from: $0) } ?? SearchState()
  }
}
