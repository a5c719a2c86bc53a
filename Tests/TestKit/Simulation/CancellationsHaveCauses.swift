import Coordination

struct CancellationsHaveCauses: HistoryInvariant {
  static let name = HistoryViolation.Invariant.cancellationsHaveCauses

  private(set) var violations: [String] = []
  private let limits: TimeLimits
  private var record = LeaseRecord()
  private var attempts: Set<TrialAttempt> = []

  /// These three are about the running coordinator.
  private var requested: Set<Int> = []

  private var firstLeaseTimes: [Int: Duration] = [:]
  private var runningSince: Duration = .zero

  /// The times since the first lease of each trial, when a coordinator last saved its used time.
  private var savedTimes: [Int: Duration] = [:]

  init(_ limits: TimeLimits) {
    self.limits = limits
  }

  mutating func observe(_ event: HistoryEvent, at time: Duration) {
    for lease in record.apply(event, at: time) where lease.isConfirmed {
      guard let limit = limits.trial, time - max(lease.startTime, runningSince) > limit + .seconds(1) else { continue }
      violations.append("\(lease.attempt.text) ran for longer than its limit")
    }
    switch event {
    case .coordinatorStarted:
      requested = []
      firstLeaseTimes = savedTimes.mapValues { time - $0 }
    case .usedTimeSaved: savedTimes = firstLeaseTimes.mapValues { time - $0 }
    case .coordinatorResumed: runningSince = time
    case .cancellationRequested(let trial): requested.insert(trial)
    case .leasedToAttacker(let trial): firstLeaseTimes[trial] = firstLeaseTimes[trial] ?? time
    case .leased(let attempt, _):
      if requested.contains(attempt.trialNumber) { violations.append("\(attempt.text) began after its cancellation") }
      recordLease(of: attempt, at: time)
    case .cancelled(let trial, let reason):
      let hasCause = causes(ofCancelling: trial, at: time).contains { $0.description == reason }
      if !hasCause { violations.append("trial \(trial) was cancelled without a cause: \(reason)") }
    default: break
    }
  }

  private mutating func recordLease(of attempt: TrialAttempt, at time: Duration) {
    if attempts.insert(attempt).inserted, isOver(limits.study, since: firstLeaseTimes.values.min(), at: time) {
      violations.append("\(attempt.text) began after the time limit of the study")
    }
    firstLeaseTimes[attempt.trialNumber] = firstLeaseTimes[attempt.trialNumber] ?? time
  }

  private func causes(ofCancelling trial: Int, at time: Duration) -> [CancellationCause] {
    var causes: [CancellationCause] = requested.contains(trial) ? [.request] : []
    if let limit = limits.trial, isOver(limit, since: firstLeaseTimes[trial], at: time) {
      causes.append(.trialTimeLimit(limit))
    }
    if let limit = limits.study, isOver(limit, since: firstLeaseTimes.values.min(), at: time) {
      causes.append(.studyTimeLimit(limit))
    }
    return causes
  }

  private func isOver(_ limit: Duration?, since start: Duration?, at time: Duration) -> Bool {
    guard let limit, let start else { return false }
    return time - start >= limit
  }
}
