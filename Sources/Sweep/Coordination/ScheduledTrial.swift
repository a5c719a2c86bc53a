/// A worker's lease on an attempt at a trial.
package struct Lease: Sendable, Equatable {
  package let attempt: TrialAttempt
  package let owner: PeerIdentity

  /// The number of the worker's request that the assignment answers.
  let requestNumber: Int

  let startTime: Duration
  var lastSent: Duration

  /// The time of the last progress or transferred chunk or, at first, of the worker's confirmation.
  var lastProgress: Duration?

  var lastReport: ProgressReport?

  /// The fraction that the trial's other attempt had reported when its latest checkpoint was stored.
  var otherCheckpointFraction = -Double.infinity

  /// Whether a checkpoint of this attempt would be newer than the stored one.
  var isAhead: Bool { lastReport?.fraction ?? 0 > otherCheckpointFraction }
}

/// A stored trial and its state in the schedule of a running coordinator, which is lost at a restart.
package struct ScheduledTrial: Sendable, Equatable {
  package internal(set) var stored: StoredTrial

  /// Two if an idle worker also runs the trial as a backup. None after a restart, until the worker reconnects.
  package internal(set) var leases: [Lease] = []

  /// Workers that exited for an unknown reason since the trial last advanced; see `Timing.maxWorkerLosses`.
  var workerLosses = 0

  /// The largest fraction that any attempt has reported.
  var furthestFraction = 0.0

  /// Whether the trial is retried only in a failure domain in which it has not failed yet, if there is one.
  var avoidsFailedDomains = true

  /// The kind of device that `DeviceMatching` requires; `nil` for any.
  var requiredDevice: DeviceKind?

  /// The end of the backoff or of the time in which the worker has to reconnect.
  var requeueTime: Duration?

  /// The time during which workers have held the trial; counted only if it is limited.
  var heldTime: Duration = .zero

  package var number: Int { stored.number }

  package var id: String { stored.id }

  package internal(set) var state: TrialState {
    get { stored.state }
    set { stored.state = newValue }
  }

  /// Whether the trial waits for a host on which it has not failed.
  var isWaitingForOtherDomain: Bool {
    state == .pending && avoidsFailedDomains && !stored.domainsWithFailures.isEmpty
  }

  /// Whether the worker is on a host on which the trial has not failed. A failed trial keeps its kind of device.
  func isNew(to worker: WorkerEntry) -> Bool {
    let hasMatchingDevice = requiredDevice == nil || requiredDevice == worker.device
    return !stored.domainsWithFailures.contains(worker.domain) && hasMatchingDevice
  }

  mutating func beginAttempt() {
    stored.attempts += 1
    stored.openAttempts.append(stored.attempts)
    requeueTime = nil
    if state == .pending { state = .leased }
  }

  func lease(of worker: PeerIdentity) -> Lease? {
    leases.first { $0.owner == worker }
  }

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
    if let report, report.fraction > furthestFraction {
      furthestFraction = report.fraction
      workerLosses = 0
    }
    if state == .leased { state = .running }
  }

  /// Output files are needed from every attempt until a result is accepted, because a late result still counts.
  func needs(_ kind: FileOffer.Kind, of attempt: TrialAttempt) -> Bool {
    switch kind {
    case .checkpoint where leases.isEmpty: !state.isFinal && stored.attempts == attempt.number
    case .checkpoint: !state.isFinal && leases.contains { $0.attempt.number == attempt.number && $0.isAhead }
    case .outputFile: stored.resultDigest == nil && state != .cancelled
    case .shared: false
    }
  }

  mutating func add(_ file: TrialFile, _ kind: FileOffer.Kind, of attempt: TrialAttempt) {
    switch kind {
    case .checkpoint:
      stored.checkpoints = Array(([file] + stored.checkpoints).prefix(StoredTrial.maxCheckpoints))
      let fraction = leases.first { $0.attempt == attempt }?.lastReport?.fraction ?? 0
      for index in leases.indices where leases[index].attempt != attempt {
        leases[index].otherCheckpointFraction = fraction
      }
    case .outputFile: stored.outputFiles = Array(([file] + stored.outputFiles).prefix(StoredTrial.maxOutputFiles))
    case .shared: break  // Belongs to the study.
    }
    workerLosses = 0
  }

  /// Marks the trial as done with a reported result, without keeping the payload of the report.
  mutating func complete(with report: ResultReport, from worker: String) {
    state = .done
    stored.resultDigest = report.digest
    stored.acceptedAttempt = report.attempt.number
    stored.resultKind = report.kind
    stored.worker = worker
    stored.checkpoints = []
    stored.epochs = []
    stored.outputFiles = report.outputFiles
    requeueTime = nil
  }
}

extension [ScheduledTrial] {
  /// Returns the trial with a number from a message, or `nil` if that number is invalid.
  func find(_ number: Int) -> ScheduledTrial? {
    indices.contains(number) ? self[number] : nil
  }
}
