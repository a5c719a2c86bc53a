import Coordination

struct EveryTrialEndsOnce: HistoryInvariant {
  static let name = HistoryViolation.Invariant.everyTrialEndsOnce

  private(set) var violations: [String] = []
  private let trials: [SimulatedTrial]
  private var digests: [Int: String] = [:]
  private var failed: Set<Int> = []
  private var cancelled: Set<Int> = []

  /// Trials that may fail although they need not, because their workers were killed again and again, or cut off
  /// from the files that they need.
  private(set) var unlucky: Set<Int> = []

  private var losses = WorkerLosses()
  private var hasEnded = false
  private let timing: Timing

  /// The leases whose training has not started.
  private var preparing: [TrialAttempt: (time: Duration, worker: WorkerProcess)] = [:]

  /// When a message from or to each worker was last lost.
  private var lastLostMessage: [WorkerProcess: Duration] = [:]

  init(_ trials: [SimulatedTrial], _ timing: Timing) {
    self.trials = trials
    self.timing = timing
  }

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    switch event {
    case .leased(let attempt, let worker):
      checkUnfinished(attempt.trialNumber, "assigned")
      preparing[attempt] = (time, worker)
    case .messageLost(let worker): lastLostMessage[worker] = time
    case .trainingStarted(let attempt, _, _): preparing[attempt] = nil
    case .requeued(let trial): checkUnfinished(trial, "requeued")
    case .cancelled(let trial, _):
      checkUnfinished(trial, "cancelled")
      cancelled.insert(trial)
    case .failed(let attempt, _, let isFinal):
      checkUnfinished(attempt.trialNumber, "counted as failed")
      if isFinal { failed.insert(attempt.trialNumber) }
      if wasCutOff(attempt, at: time) || losses.counts[attempt.trialNumber, default: 0] >= timing.maxWorkerLosses {
        unlucky.insert(attempt.trialNumber)
      }
    case .accepted(let attempt, let digest):
      if cancelled.contains(attempt.trialNumber) { violations.append("\(attempt.text) was accepted when cancelled") }
      // Results also count after the trial has failed.
      if digests.updateValue(digest, forKey: attempt.trialNumber) != nil {
        violations.append("trial \(attempt.trialNumber) was accepted twice")
      }
    case .mismatched(let attempt, let digest):
      if digests[attempt.trialNumber] ?? digest == digest {
        violations.append("result '\(digest)' of trial \(attempt.trialNumber) was stored as a mismatch but matches")
      }
    case .ended: hasEnded = true
    default: break
    }
    losses.apply(event, at: time)
  }

  /// Whether an attempt has stalled before its training because a message was lost. Simulations shorten the timeout so
  /// much that a worker can lose all answers within it.
  private func wasCutOff(_ attempt: TrialAttempt, at time: Duration) -> Bool {
    guard let lease = preparing[attempt], let loss = lastLostMessage[lease.worker] else { return false }
    return time - lease.time >= timing.stallTimeout && time - loss <= timing.stallTimeout
  }

  mutating func finish(at time: Duration) {
    if !hasEnded { violations.append("not finished after \(time / .seconds(1)) s") }
    for (number, trial) in trials.enumerated() where digests[number] != nil || !unlucky.contains(number) {
      guard !cancelled.contains(number) else { continue }
      let digest = digests[number]
      if let expected = trial.digest(of: number) {
        if digest != expected {
          violations.append("trial \(number) has \(digest ?? "no result"), expected \(expected)")
        }
      } else if digest == nil, !trial.mustFail {
        violations.append("trial \(number) has no result")
      } else if trial.mustFail, !failed.contains(number) {
        violations.append("trial \(number) did not fail")
      }
    }
  }

  private mutating func checkUnfinished(_ trial: Int, _ action: String) {
    if digests[trial] != nil || failed.contains(trial) || cancelled.contains(trial) {
      violations.append("trial \(trial) was \(action) after it was finished")
    }
  }
}

/// The leases that the coordinator has granted, as far as the history tells.
struct LeaseRecord {
  struct Lease {
    let attempt: TrialAttempt
    let worker: WorkerProcess
    let startTime: Duration

    /// Whether the running coordinator knows the lease. After a restart, workers have to reconnect.
    var isConfirmed = true
  }

  /// By trial, in order of assignment.
  private(set) var leases: [Int: [Lease]] = [:]

  /// Trials that are held by each worker.
  private(set) var heldTrials: [WorkerProcess: Int] = [:]

  /// Updates the leases with an event.
  /// - Returns: those that have ended.
  mutating func apply(_ event: HistoryEvent, at time: Duration) -> [Lease] {
    switch event {
    case .coordinatorStarted:
      for trial in leases.keys {
        leases[trial] = leases[trial]?.map { Lease($0, isConfirmed: false) }
      }
      return []
    case .leased(let attempt, let worker):
      // A worker that reconnects has the trial alone.
      let ended = end(attempt.trialNumber) { !$0.isConfirmed || $0.attempt == attempt }
      leases[attempt.trialNumber, default: []].append(Lease(attempt: attempt, worker: worker, startTime: time))
      heldTrials[worker] = attempt.trialNumber
      return ended.filter { $0.attempt != attempt }
    case .stopped(let attempt, _): return end(attempt.trialNumber) { $0.attempt == attempt }
    case .failed(let attempt, _, let isFinal):
      // A restarted coordinator waits only for the worker of the latest attempt.
      return end(attempt.trialNumber) {
        isFinal || $0.attempt == attempt || !$0.isConfirmed && $0.attempt.number < attempt.number
      }
    case .accepted(let attempt, _): return end(attempt.trialNumber) { _ in true }
    case .requeued(let trial), .cancelled(let trial, _): return end(trial) { _ in true }
    default: return []
    }
  }

  private mutating func end(_ trial: Int, where isEnded: (Lease) -> Bool) -> [Lease] {
    guard let old = leases[trial], old.contains(where: isEnded) else { return [] }
    leases[trial] = old.filter { !isEnded($0) }
    let ended = old.filter(isEnded)
    for lease in ended where heldTrials[lease.worker] == trial {
      heldTrials[lease.worker] = nil
    }
    return ended
  }
}

extension LeaseRecord.Lease {
  fileprivate init(_ lease: Self, isConfirmed: Bool) {
    self = lease
    self.isConfirmed = isConfirmed
  }
}

/// The number of worker processes that ended while they held a trial, since it last delivered a file.
struct WorkerLosses {
  private var record = LeaseRecord()
  private var killed: Set<WorkerProcess> = []
  private(set) var counts: [Int: Int] = [:]

  mutating func apply(_ event: HistoryEvent, at time: Duration) {
    switch event {
    case .fileRecorded(let attempt, _, _):
      // A coordinator that was paused may record a file before it notices that its worker is gone.
      let leases = record.leases[attempt.trialNumber] ?? []
      let isWorkerGone = leases.contains { $0.attempt == attempt && killed.contains($0.worker) }
      counts[attempt.trialNumber] = isWorkerGone ? 1 : 0
    case .workerKilled(let worker):
      killed.insert(worker)
      if let trial = record.heldTrials[worker] { counts[trial, default: 0] += 1 }
    // A delayed message can claim that a worker is idle after it was killed.
    case .leased(let attempt, let worker) where killed.contains(worker): counts[attempt.trialNumber, default: 0] += 1
    default: break
    }
    _ = record.apply(event, at: time)
  }
}

struct LeasesAreExclusive: HistoryInvariant {
  static let name = HistoryViolation.Invariant.leasesAreExclusive

  private(set) var violations: [String] = []
  private let timing: Timing
  private let hosts: Int
  private var record = LeaseRecord()
  private var lastAttempts: [Int: Int] = [:]

  /// The workers that attempts were assigned to.
  private var assignees: [TrialAttempt: WorkerProcess] = [:]

  private var lastSeen: [WorkerProcess: Duration] = [:]

  init(_ timing: Timing, hosts: Int) {
    self.hosts = hosts
    self.timing = timing
  }

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    switch event {
    case .messageReceived(let worker): lastSeen[worker] = time
    case .leased(let attempt, let worker): checkLease(attempt, worker, time)
    case .assigned(let attempt, let worker):
      let leases = record.leases[attempt.trialNumber] ?? []
      if !leases.contains(where: { $0.attempt == attempt && $0.worker == worker }) {
        violations.append("\(attempt.text) was sent to \(worker) without a stored lease")
      }
    default: break
    }
    _ = record.apply(event, at: time)
  }

  private mutating func checkNumber(_ attempt: TrialAttempt, _ worker: WorkerProcess) {
    // A worker that reconnects continues its attempt.
    guard assignees[attempt] != worker else { return }
    let last = lastAttempts[attempt.trialNumber, default: 0]
    if attempt.number <= last { violations.append("\(attempt.text) was assigned after attempt \(last)") }
    lastAttempts[attempt.trialNumber] = attempt.number
    assignees[attempt] = worker
  }

  private mutating func checkLease(_ attempt: TrialAttempt, _ worker: WorkerProcess, _ time: Duration) {
    let isContinued = assignees[attempt] == worker
    checkNumber(attempt, worker)
    let others = (record.leases[attempt.trialNumber] ?? []).filter { $0.attempt != attempt }
    let confirmed = others.filter(\.isConfirmed)
    guard let owner = confirmed.first ?? (isContinued ? nil : others.first) else { return }
    let isSameHost = owner.worker.slot % hosts == worker.slot % hosts
    let hasReason =
      time - (lastSeen[owner.worker] ?? .zero) >= timing.suspectTimeout
      || time - owner.startTime >= (isSameHost ? timing.backupDelay : timing.backupMargin)
    if !owner.isConfirmed || confirmed.count > 1 || !hasReason {
      violations.append("\(attempt.text) was assigned while \(owner.worker) held the trial")
    }
  }
}

struct LeasesExpire: HistoryInvariant {
  static let name = HistoryViolation.Invariant.leasesExpire

  private(set) var violations: [String] = []
  private let maxSilence: Duration
  private var record = LeaseRecord()
  private var lastSeen: [WorkerProcess: Duration] = [:]

  /// The time since which the coordinator has been able to notice silence; `nil` while it is not running.
  private var runningSince: Duration?

  init(_ timing: Timing) {
    maxSilence = timing.leaseDuration + .seconds(1)
  }

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    for lease in record.apply(event, at: time) {
      check(lease.attempt.trialNumber, lease.worker, time)
    }
    switch event {
    case .coordinatorStarted: runningSince = time
    case .coordinatorKilled:
      checkAll(time)
      runningSince = nil
    case .coordinatorResumed:
      // A paused coordinator receives nothing, so silence is measured from now on.
      runningSince = time
    case .messageReceived(let worker):
      if let trial = record.heldTrials[worker] { check(trial, worker, time) }
      lastSeen[worker] = time
    default: break
    }
  }

  mutating func finish(at time: Duration) {
    checkAll(time)
  }

  private mutating func checkAll(_ time: Duration) {
    for (trial, leases) in record.leases.sorted(by: { $0.key < $1.key }) {
      for lease in leases {
        check(trial, lease.worker, time)
      }
    }
  }

  private mutating func check(_ trial: Int, _ worker: WorkerProcess, _ time: Duration) {
    guard let runningSince else { return }
    let silence = time - max(runningSince, lastSeen[worker] ?? .zero)
    if silence > maxSilence {
      violations.append("trial \(trial) was still leased to \(worker) after \(silence / .seconds(1)) s of silence")
    }
  }
}

struct FailuresHaveCauses: HistoryInvariant {
  static let name = HistoryViolation.Invariant.failuresHaveCauses

  private struct Trial {
    var failures = 0

    /// The latest attempt that was counted as a failure.
    var lastFailedAttempt = 0

    var leases: [Int: (time: Duration, worker: WorkerProcess)] = [:]
    var failedAttempts: Set<Int> = []

    /// Processes that the trial ended, by attempt.
    var crashedProcesses: [Int: WorkerProcess] = [:]

    /// Hosts of the attempts that were counted as failures.
    var failedHosts: Set<Int> = []

    var hasFailedForGood = false
  }

  private(set) var violations: [String] = []
  private let timing: Timing
  private let hosts: Int
  private var trials: [Int: Trial] = [:]

  /// The hosts that have finished a trial.
  private var successfulHosts: Set<Int> = []

  private var losses = WorkerLosses()

  init(_ timing: Timing, hosts: Int) {
    self.timing = timing
    self.hosts = hosts
  }

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    switch event {
    case .leased(let attempt, let worker):
      trials[attempt.trialNumber, default: Trial()].leases[attempt.number] = (time, worker)
    case .trainingFailed(let attempt, _):
      trials[attempt.trialNumber, default: Trial()].failedAttempts.insert(attempt.number)
    case .trainingCrashed(let attempt, let worker):
      trials[attempt.trialNumber, default: Trial()].crashedProcesses[attempt.number] = worker
    case .failed(let attempt, let failures, let isFinal):
      recordFailure(attempt, failures, isFinal, time)
    case .resultStored(_, _, let worker): successfulHosts.insert(worker.slot % hosts)
    default: break
    }
    losses.apply(event, at: time)
  }

  mutating func finish(at time: Duration) {
    for (number, trial) in trials.sorted(by: { $0.key < $1.key })
    where trial.hasFailedForGood && trial.failures < 3 * timing.maxFailures
      && trial.failedHosts.isDisjoint(with: successfulHosts)
    {
      violations.append("trial \(number) failed for good only on hosts that finished no trial")
    }
  }

  private mutating func recordFailure(_ attempt: TrialAttempt, _ failures: Int, _ isFinal: Bool, _ time: Duration) {
    var trial = trials[attempt.trialNumber, default: Trial()]
    defer { trials[attempt.trialNumber] = trial }
    if failures != trial.failures + 1 {
      violations.append("failure count of trial \(attempt.trialNumber) changed from \(trial.failures) to \(failures)")
    }
    if attempt.number <= trial.lastFailedAttempt { violations.append("\(attempt.text) was counted twice") }
    // A crash may be reported after the trial was reassigned, even to the crashed process.
    let owner = trial.leases[attempt.number]?.worker
    let hasCrashed = trial.crashedProcesses.contains { $0.key == attempt.number || $0.value == owner }
    let hasStalled = trial.leases[attempt.number].map { time - $0.time >= timing.stallTimeout } ?? false
    let hasEndedWorkers = losses.counts[attempt.trialNumber, default: 0] >= timing.maxWorkerLosses
    if !trial.failedAttempts.contains(attempt.number), !hasCrashed, !hasStalled, !hasEndedWorkers {
      violations.append("\(attempt.text) was counted as failed without a cause")
    }
    if let owner { trial.failedHosts.insert(owner.slot % hosts) }
    trial.hasFailedForGood = isFinal
    if isFinal, failures < timing.maxFailures {
      violations.append("trial \(attempt.trialNumber) failed for good after \(failures) failures")
    }
    if !isFinal, failures >= 3 * timing.maxFailures {
      violations.append("trial \(attempt.trialNumber) was retried after \(failures) failures")
    }
    trial.failures = failures
    trial.lastFailedAttempt = attempt.number
  }
}
