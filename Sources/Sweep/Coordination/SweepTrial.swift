import Foundation

public enum TrialState: String, Sendable, Codable, CaseIterable {
  case pending

  /// Assigned to a worker that has not confirmed it yet.
  case leased

  case running

  /// Failed, and retried after a delay.
  case backoff

  /// Includes diverged trials.
  case done

  case failed

  public var isFinal: Bool { self == .done || self == .failed }
}

/// A worker's lease on an attempt at a trial.
public struct Lease: Sendable, Equatable {
  package let attempt: TrialAttempt
  public let owner: PeerIdentity

  /// Number of the worker's request that the assignment answers.
  let requestNumber: Int

  let startTime: Duration
  var lastSent: Duration

  /// The time of the last progress or transferred chunk or, at first, of the worker's confirmation.
  var lastProgress: Duration?

  var lastReport: ProgressReport?
}

/// A trial as the cluster plans, leases and stores it. Only workers decode `payload`, and only reports decode `result`.
public struct SweepTrial: Sendable, Equatable {
  public static let maxCheckpoints = 2

  /// Per trial before a result is accepted. Workers report a result right after uploading its artifacts.
  public static let maxArtifacts = 8

  /// From 0 within a sweep.
  public let number: Int

  /// Also the name of the trial's directory.
  public let id: String

  /// The same study must always give the same bytes.
  public let payload: Data

  /// A digest of everything that determines the result, which is kept as long as this digest stays the same.
  public let identity: String

  public var state: TrialState

  /// Also the number of the latest attempt.
  public var attempts: Int

  /// The attempts that may still deliver a result, since their workers have not given them up.
  public var openAttempts: [Int]

  /// Only those caused by the trial.
  public var failures = 0

  /// The latest attempt that was counted as a failure, so that repeated reports count once.
  public var lastFailedAttempt = 0

  public var failureReason: String?
  public var domainsWithFailures: [FailureDomain] = []

  /// Latest first.
  public var checkpoints: [TrialFile] = []

  /// Of all attempts; once a result is accepted, only of this result.
  public var artifacts: [TrialFile] = []

  /// The accepted result. The coordinator does not load it, since it may be large.
  public var result: Data?

  /// `nil` if `isOutdated`.
  public var resultDigest: String?

  /// The attempt of the accepted result, which need not be the latest one.
  public var acceptedAttempt: Int?

  public var isDiverged = false

  /// The worker that returned the result.
  public var worker: String?

  public var hasResultMismatch = false

  /// The hosts that have worked on the trial, with their results, if the study verifies results.
  public var comparedResults: [ComparedResult] = []

  /// The difference between these results, with the name of the wrong host if it is known.
  public var difference: String?

  /// Two if an idle worker also runs the trial as a backup. None after a restart, until the worker reconnects.
  public internal(set) var leases: [Lease] = []

  /// Workers that exited for an unknown reason since the last uploaded file; see `Timing.maxWorkerLosses`.
  var workerLosses = 0

  /// Whether the trial is done and has to be trained again on another host.
  package internal(set) var needsVerification = false

  /// Whether the trial is retried only in a failure domain in which it has not failed yet, if there is one.
  var avoidsFailedDomains = true

  /// The kind of device that `DeviceMatching` requires; `nil` for any.
  var usesGPU: Bool?

  /// The end of the backoff or of the time in which the worker has to reconnect.
  var requeueTime: Duration?

  /// - Parameter identity: by default, the ID.
  public init(
    number: Int = 0, id: String, payload: Data, identity: String? = nil, state: TrialState = .pending,
    attempts: Int = 0, openAttempts: [Int] = []
  ) {
    self.number = number
    self.id = id
    self.payload = payload
    self.identity = identity ?? id
    self.state = state
    self.attempts = attempts
    self.openAttempts = openAttempts
  }

  /// Whether the trial runs again. Its earlier result is valid until there is a new one.
  public var isOutdated: Bool { result != nil && resultDigest == nil }

  var latestAttempt: TrialAttempt { TrialAttempt(trialNumber: number, number: attempts) }

  /// Whether the trial waits for a host on which it has neither failed nor been trained.
  var isWaitingForOtherDomain: Bool {
    state == .pending && avoidsFailedDomains && !domainsWithFailures.isEmpty || needsVerification && leases.isEmpty
  }

  /// Whether the worker is on a host that has neither failed the trial nor returned a result. A failed trial keeps its
  /// kind of device.
  func isNew(to worker: WorkerEntry) -> Bool {
    let results = comparedResults.filter { !$0.summary.isEmpty }
    return !(domainsWithFailures + results.map(\.domain)).contains(worker.domain)
      && (needsVerification || (usesGPU ?? worker.usesGPU) == worker.usesGPU)
  }

  mutating func beginAttempt() {
    attempts += 1
    openAttempts.append(attempts)
    requeueTime = nil
    if state == .pending { state = .leased }
  }

  func lease(of worker: PeerIdentity) -> Lease? { leases.first { $0.owner == worker } }

  mutating func updateLease(of worker: PeerIdentity, _ change: (inout Lease) -> Void) {
    if let index = leases.firstIndex(where: { $0.owner == worker }) { change(&leases[index]) }
  }

  /// - Parameter report: `nil` if the worker only confirms that it runs the trial.
  mutating func recordProgress(of worker: PeerIdentity, _ report: ProgressReport? = nil, at time: Duration) {
    updateLease(of: worker) { lease in
      // A worker that repeats a report or falls back makes no progress.
      if let report, report != lease.lastReport, report.fraction >= lease.lastReport?.fraction ?? 0 {
        lease.lastReport = report
        lease.lastProgress = time
      }
      lease.lastProgress = lease.lastProgress ?? time
    }
    if state == .leased { state = .running }
  }

  /// Artifacts are needed from every attempt until a result is accepted, because a late result still counts.
  func needs(_ kind: FileOffer.Kind, of attempt: TrialAttempt) -> Bool {
    switch kind {
    case .checkpoint: !state.isFinal && (leases.last?.attempt.number ?? attempts) == attempt.number
    case .artifact: resultDigest == nil
    }
  }

  mutating func add(_ file: TrialFile, _ kind: FileOffer.Kind) {
    workerLosses = 0
    switch kind {
    case .checkpoint: checkpoints = Array(([file] + checkpoints).prefix(Self.maxCheckpoints))
    case .artifact: artifacts = Array(([file] + artifacts).prefix(Self.maxArtifacts))
    }
  }

  /// Does not keep the payload of the report.
  mutating func complete(with report: ResultReport, from worker: String) {
    state = .done
    resultDigest = report.digest
    acceptedAttempt = report.attempt.number
    isDiverged = report.isDiverged
    self.worker = worker
    checkpoints = []
    artifacts = report.artifacts
    requeueTime = nil
  }

  /// Voids all attempts with their results and files.
  package mutating func restart() {
    // A checkpoint that is still being received belongs to an earlier attempt then.
    attempts += 1
    state = .pending
    resultDigest = nil
    acceptedAttempt = nil
    openAttempts = []
    checkpoints = []
    artifacts = []
    needsVerification = false
  }
}

extension [SweepTrial] {
  /// For numbers from messages, which may be invalid.
  func find(_ number: Int) -> SweepTrial? { indices.contains(number) ? self[number] : nil }
}
