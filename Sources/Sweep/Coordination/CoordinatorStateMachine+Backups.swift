/// Once no other trial is left, idle workers also run the trials of stragglers (speculative execution, as in Dean and
/// Ghemawat, MapReduce, OSDI 2004, section 3.6). The trials that would end last come first, and get the fastest workers
/// (Zaharia et al., Improving MapReduce performance in heterogeneous environments, OSDI 2008). A trial has at most one
/// backup, and its first attempt goes on, so that a wrong estimate delays nothing.
extension CoordinatorStateMachine {
  /// How many times as fast as the first attempt a backup must be expected to end, since estimates are rough.
  private static let minSpeedup = 1.5

  mutating func assignBackups() {
    guard workers.isAnyWaiting, now >= nextBackupCheck else { return }
    nextBackupCheck = now + timing.heartbeatInterval
    let model = durations.model
    let past = durations.pastModel
    let owners = workers.filter { $0.trialNumber.map { trials[$0].leases.count } == 1 }.map { owner in
      let secondsLeft = model.flatMap { durations.attempts[owner.identity]?.secondsLeft(by: $0, at: seconds) }
      return (worker: owner, secondsLeft: stall(of: owner) == nil ? secondsLeft ?? 0 : .infinity)
    }
    var idle = workers.waiting { model?.slowness(of: Event.Worker($0).speedClass) ?? 1 }
    for (owner, _) in owners.sorted(by: { $0.secondsLeft > $1.secondsLeft }) {
      // Other keys come first, since a worker can pretend to be on another host.
      let matching = idle.filter { $0.device == owner.device }
      let otherHosts = matching.filter { $0.domain != owner.domain }
      let other = otherHosts.first { $0.domain.keyName != owner.domain.keyName } ?? otherHosts.first
      // A slow trial would not be faster on the same host.
      guard let number = owner.trialNumber, let worker = other ?? matching.first,
        let problem = stall(of: owner) ?? other.flatMap({ delay(of: owner, comparedWith: $0, model, past) })
      else { continue }
      assign(number, to: worker, reason: "\(owner.hello.name) \(problem)")
      idle.removeAll { $0.identity == worker.identity }
    }
  }

  /// Says how a worker has come to a halt; `nil` if it has not.
  private func stall(of owner: WorkerEntry) -> String? {
    if owner.isSuspect { return "does not respond" }
    guard let lease = lease(of: owner.identity) else { return nil }
    let isStalled = now - max(lease.lastProgress ?? lease.startTime, lastPauseEnd) >= timing.backupDelay
    return isStalled ? "makes no progress" : nil
  }

  /// Says why a worker that makes progress should get a backup on an idle one; `nil` if it should not.
  private func delay(
    of owner: WorkerEntry, comparedWith idle: WorkerEntry, _ model: DurationModel?, _ past: DurationModel?
  ) -> String? {
    guard let attempt = durations.attempts[owner.identity] else { return nil }
    let host = Event.Worker(idle).speedClass
    // A backup would have to wait for the coordinator, too.
    let age = seconds - max(attempt.startTime, attempt.waitTime)
    let margin = timing.backupMargin / .seconds(1)
    if let model, attempt.pace.measured?.seconds ?? age >= margin {
      // A host that has finished no trial still has its own setup to do.
      let setup = workers.isProven(idle.domain) ? 0 : attempt.setup.secondsLeft ?? 0
      let backup = setup + attempt.secondsOfBackup(on: host, by: model, at: seconds)
      let secondsLeft = attempt.secondsLeft(by: model, at: seconds)
      if max(Self.minSpeedup * backup, backup + margin) <= secondsLeft { return "is slower" }
    }
    // Reports may be false. A key must not keep all trials before its host has finished one, and a worker that reports
    // progress forever must not keep any.
    let counts = workers.trialCounts
    let hasMostTrials = counts[idle.domain.keyName, default: 0] + 1 < counts[owner.domain.keyName, default: 0]
    let isStuck = .seconds(min(age, seconds - (attempt.advanceTime ?? attempt.startTime))) >= timing.stallTimeout
    let isOverdue = past.map { age >= durations.timeLimit(of: attempt, besides: host, by: $0) } ?? isStuck
    let isGreedy = hasMostTrials && !workers.isProven(owner.domain)
    return .seconds(age) >= timing.backupDelay && (isGreedy || isOverdue) ? "takes long" : nil
  }
}
