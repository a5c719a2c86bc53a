import Foundation

package enum TrialState: String, Sendable {
  case pending

  /// The trial is assigned to a worker that has not confirmed it yet.
  case leased

  case running

  /// The trial has failed, and is retried after a delay.
  case backoff

  /// The trial has a result, of any `ResultKind`.
  case done

  case failed

  /// The trial has ended without a result; see `CancellationCause`.
  case cancelled

  package var isFinal: Bool {
    switch self {
    case .pending, .leased, .running, .backoff: false
    case .done, .failed, .cancelled: true
    }
  }
}

/// A planned trial and its state, which survives a restart of the coordinator. Only reports decode `result`.
package struct StoredTrial: Sendable, Equatable {
  package static let maxCheckpoints = 2

  /// The maximum number of output files per trial before a result is accepted. Workers report a result right after
  /// uploading its output files.
  package static let maxOutputFiles = 8

  package let plan: PlannedTrial
  package var state: TrialState

  /// The number of attempts, which is also the number of the latest one.
  package var attempts: Int

  /// The attempts that may still deliver a result, since their workers have not given them up.
  package var openAttempts: [Int]

  /// The number of failures that the trial has caused.
  package var failures = 0

  /// The latest attempt that was counted as a failure, so that repeated reports count once.
  package var lastFailedAttempt = 0

  /// The reason for the latest failure, or for the cancellation.
  package var failureReason: String?

  package var domainsWithFailures: [FailureDomain] = []

  /// The epochs that its attempts have reported, from the first one on; empty while the trial is `done`.
  package var epochs: [ReportedEpoch] = []

  /// What a search has decided about the trial, which the cluster does not interpret; `nil` before the first decision.
  package var searchState: Data?

  /// The identity under which experiment trackers know a trial that was planned before version 6.0; otherwise `nil`.
  package var formerIdentity: String?

  /// The checkpoints, the latest first.
  package var checkpoints: [TrialFile] = []

  /// The output files of all attempts. Once a result is accepted, only its own output files remain.
  package var outputFiles: [TrialFile] = []

  /// The accepted result. The coordinator does not load it, since it may be large.
  package var result: Data?

  /// The digest of the accepted result; `nil` if `isOutdated`.
  package var resultDigest: String?

  /// The attempt of the accepted result, which need not be the latest one.
  package var acceptedAttempt: Int?

  package var resultKind = ResultKind.done

  /// The worker that returned the result.
  package var worker: String?

  package var hasResultMismatch = false

  package init(_ plan: PlannedTrial, state: TrialState = .pending, attempts: Int = 0, openAttempts: [Int] = []) {
    self.plan = plan
    self.state = state
    self.attempts = attempts
    self.openAttempts = openAttempts
  }

  package var number: Int { plan.number }

  package var id: String { plan.id }

  /// Whether the trial runs again. Its earlier result is valid until there is a new one.
  package var isOutdated: Bool { result != nil && resultDigest == nil }

  var latestAttempt: TrialAttempt { TrialAttempt(trialNumber: number, number: attempts) }

  /// Cancels the trial, after which no attempt can deliver a result.
  package mutating func cancel(reason: String) {
    state = .cancelled
    failureReason = reason
    openAttempts = []
  }
}
