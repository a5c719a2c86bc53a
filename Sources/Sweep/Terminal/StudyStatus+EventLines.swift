import Cluster
import Coordination
import Documents

extension StudyStatus {
  /// Returns the line for an event; `nil` for events that only live displays show.
  package func line(for event: Event) -> String? {
    let count = "\(trials.finished)/\(trials.planned)"
    switch event {
    case .began:
      let finished = trials.finished > 0 ? ", \(trials.finished) already finished" : ""
      return "\(study): \(trials.planned.counted("trial"))\(finished)"
    case .ended(let seconds, error: nil):
      var line = "\(trials.progressText) trials finished"
      if trials.pruned > 0 { line += ", \(trials.pruned) pruned" }
      if trials.diverged > 0 { line += ", \(trials.diverged) diverged" }
      return line + "\(trials.failuresText), in \(seconds.formattedDuration)"
    case .ended:
      // The error is printed last, by the command.
      return nil
    case .notice(let text):
      return text
    case .rejected(let worker, let reason):
      return "\(worker.name) was rejected: \(reason)"
    case .lost(let worker, let attempt, let reason):
      // Losing an idle worker affects no trial.
      return attempt.map { "lost \(worker.name) (\(reason)); requeued \($0.trialID)" }
    case .workerFault(let worker, let reason):
      return "\(worker.name) stopped: \(reason)"
    case .assigned(let attempt, let worker, let backupReason):
      return backupReason.map { "\(attempt.trialID) is also assigned to \(worker.name): \($0)" }
    case .reattached(let attempt, _):
      return "\(attempt.trialID) resumed on its previous worker"
    case .failed(let attempt, let worker, let reason, let willRetry):
      let consequence = willRetry ? "retrying" : "not retried (\(count))"
      return "\(attempt.trialID) failed on \(worker.name): \(reason); \(consequence)"
    case .cancelled(let attempt, let cause):
      // The time limit of a study may cancel thousands that have not started.
      let isNamed = attempt.number > 0 || cause == .request
      return isNamed ? "\(attempt.trialID): \(cause) (\(count))" : nil
    case .finished(let attempt, let worker, let seconds, let kind):
      var progress = count
      if !isComplete, let secondsLeft { progress += ", \(secondsLeft.formattedDuration) left" }
      let result = latestResult.map { ": \($0)" } ?? ""
      return "\(attempt.trialID) \(kind) in \(seconds.formattedDuration) on \(worker.name) (\(progress))\(result)"
    case .resultMismatch(let attempt, let worker, _):
      return """
        WARNING: \(worker.name) returned a different result for \(attempt.trialID); both are stored. A trial must give \
        the same result on every machine
        """
    case .quarantined(let host, let lastFailure):
      return "\(host) gets no trials for a while: several failed there and none succeeded. Last failure: \(lastFailure)"
    case .hostChanged(let host):
      return hosts?.first { $0.name == host.name }?.line(at: time)
    case .complete, .joined, .suspect, .recovered, .left, .progressed, .requeued, .stopped, .duplicate,
      .hostRemoved, .logged, .epochFinished, .added:
      return nil
    }
  }
}
