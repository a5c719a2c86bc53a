import Coordination
import Foundation
import Studies
import TrialResults

extension TrialRecord {
  /// Decodes the result of a stored trial. A trial that is retried has the state of its previous result.
  /// - Parameter search: supplies the hyperparameters that an adaptive sampler has chosen for trials without a result.
  package init(_ trial: Trial, _ stored: StoredTrial, in study: Study, search: SearchState? = nil) {
    let latest = stored.result.flatMap { try? JSONDecoder().decode(TrialResult.self, from: $0) }
    let result = stored.needsEvaluation || latest?.valueError(in: trial.experiment) != nil ? nil : latest
    let stateWithoutResult: State =
      switch stored.state {
      case .done: .unreadable
      case .failed: .failed
      case .cancelled: .cancelled
      case .pending, .leased, .running, .backoff, .otherShard: .pending
      }
    // An extended search may have another winner than the one that a final trial was last trained with.
    let trained = trial.repeatsWinner && stored.needsEvaluation ? nil : latest
    let entry = trial.hasUnsampledValues ? search?.trials[trial.id] : nil
    let values = trained?.sampledValues ?? entry?.values
    let winnerRound = trained?.winnerRound ?? entry?.winnerRound
    self.init(
      trial: values.flatMap { study.applying($0, to: trial, winnerRound: winnerRound) } ?? trial,
      state: result?.state ?? stateWithoutResult,
      result: result, failure: stored.failureReason, worker: stored.worker, attempts: stored.attempts)
    reportedEpochs = Array(stored.epochs.validResults.prefix(self.trial.arm.epochs))
  }
}
