/// An event in the course of a study. Displays derive the state of the study from its events; see `StudyStatus`.
public struct Event: Sendable, Equatable {
  public enum Kind: Sendable {
    /// The coordinator started; every trial is done or has failed; the coordinator stopped, which is the last event.
    case began, complete, ended

    case joined, rejected

    /// A worker has been silent for `seconds` and may be lost, or responds again.
    case suspect, recovered

    /// A worker was removed, since it was silent for too long, exited or lost its access; or it signed off.
    case lost, left

    /// A trial was assigned to a worker. With a `reason` if it is a backup for a worker that makes no progress.
    case assigned

    /// A worker reconnected and continues its trial.
    case reattached

    /// See `fraction` and `description`. Frequent reports may be dropped.
    case progressed

    /// A trial was requeued without counting a failure.
    case requeued

    /// A worker stopped a trial that another worker also runs, or that is finished.
    case stopped

    /// A finished trial was assigned to another host, to compare the results; or that host confirmed the result.
    case verifying, verified

    /// If results of several hosts were compared, `isFinal` tells whether a third host has shown which one is wrong.
    case resultMismatch

    case duplicate, failed, finished

    /// A worker had to stop because of its environment, such as a full disk.
    case workerFault

    /// A machine gets no trials for a while, since several failed there; or, with `isFinal`, never again.
    case quarantined

    /// See `description` and `isRunning`. Without a description, the host no longer takes part.
    case hostChanged

    /// A message for the user, in `reason`.
    case notice
  }

  public var kind: Kind

  /// Seconds since 1970.
  public var time = 0.0

  public var trial: String?
  public var worker: String?
  public var host: String?
  public var gpu: String?
  public var description: String?
  public var trialNumber: Int?
  public var attempt: Int?
  public var pid: Int?
  public var threads: Int?
  public var fraction: Double?

  /// A duration that depends on the kind: of a trial, of a worker's silence, until a retry, or of the whole run.
  public var seconds: Double?

  public var isDiverged: Bool?
  public var isRunning: Bool?

  /// For `failed`, whether the trial is not retried. For `resultMismatch` and `quarantined`, see `Kind`.
  public var isFinal: Bool?

  /// For `duplicate`, whether the result is from another attempt than the accepted one.
  public var isFenced: Bool?

  /// The cause of the event or the text of a notice, in a single line.
  public var reason: String?

  public var identity: PeerIdentity?
  public var domain: FailureDomain?

  public init(_ kind: Kind, _ fill: (inout Event) -> Void = { _ in }) {
    self.kind = kind
    fill(&self)
  }

  /// The kind of incident that the event is counted as.
  public var incident: Incident? {
    switch kind {
    case .lost: trial == nil ? nil : .workerLost
    case .requeued: .trialRequeued
    case .failed: isFinal == true ? .trialFailed : .failureRetried
    case .duplicate: isFenced == true ? .fencedResult : .duplicateResult
    case .resultMismatch: isFinal == true ? nil : .resultMismatch
    default: nil
    }
  }
}

/// A problem with a worker, trial or result, counted across restarts of the coordinator.
public enum Incident: String, Sendable, CaseIterable {
  /// A worker was lost while it held a trial.
  case workerLost = "worker_lost"

  case trialRequeued = "trial_requeued"
  case failureRetried = "failure_retried"
  case trialFailed = "trial_failed"

  /// A worker delivered the accepted result again, usually because the acknowledgement was delayed or lost.
  case duplicateResult = "duplicate_result"

  /// Another attempt delivered the accepted result again, usually because its worker had lost the lease.
  case fencedResult = "fenced_result"

  /// A result differs from the accepted result. The first such result of a trial is kept, too.
  case resultMismatch = "result_mismatch"
}
