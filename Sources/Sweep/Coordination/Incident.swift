/// A problem with a worker, trial or result, counted across restarts of the coordinator.
package enum Incident: String, Sendable, CaseIterable {
  /// A worker was lost while it held a trial.
  case workerLost = "worker_lost"

  case trialRequeued = "trial_requeued"
  case failureRetried = "failure_retried"
  case trialFailed = "trial_failed"

  /// Another attempt delivered the accepted result again, usually because its worker had lost the lease.
  case duplicateResult = "duplicate_result"

  /// A result differs from the accepted result. The first such result of a trial is kept, too.
  case resultMismatch = "result_mismatch"
}

/// An incident as it is stored.
package struct IncidentRecord: Sendable, Equatable {
  package var kind: Incident
  package var attempt: Event.Attempt

  /// The name of the worker, or `nil` if none held the trial.
  package var worker: String?

  package var reason: String?
}

extension Event {
  /// The incident that the event is counted as, or `nil` if it is none.
  package var incident: IncidentRecord? {
    switch self {
    case .lost(let worker, let attempt?, let reason):
      return IncidentRecord(kind: .workerLost, attempt: attempt, worker: worker.name, reason: reason)
    case .requeued(let attempt, let worker, let reason):
      return IncidentRecord(kind: .trialRequeued, attempt: attempt, worker: worker?.name, reason: reason)
    case .failed(let attempt, let worker, let reason, let willRetry):
      let kind: Incident = willRetry ? .failureRetried : .trialFailed
      return IncidentRecord(kind: kind, attempt: attempt, worker: worker.name, reason: reason)
    case .duplicate(let attempt, let worker):
      return IncidentRecord(kind: .duplicateResult, attempt: attempt, worker: worker.name)
    case .resultMismatch(let attempt, let worker, let digest):
      return IncidentRecord(kind: .resultMismatch, attempt: attempt, worker: worker.name, reason: "digest \(digest)")
    default:
      return nil
    }
  }
}
