/// The life cycle of trials: assignment, progress, results, failures and retries.
extension CoordinatorStateMachine {
  /// Reconciles the reported state of a worker with its lease.
  mutating func handle(_ status: WorkerStatus, from identity: PeerIdentity) {
    guard let worker = workers[identity], status.requestNumber >= worker.requestNumber else { return }
    if status.requestNumber > worker.requestNumber {
      // The worker is not running the trial that was assigned for its earlier request.
      closeAttempts(of: identity)
      workers.update(identity) {
        $0.requestNumber = status.requestNumber
        $0.isWaiting = false
      }
    }
    let held = lease(of: identity)
    guard let attempt = status.attempt else {
      guard let held else {
        let isQuarantined = workers.isQuarantined(worker.domain)
        workers.update(identity) { $0.isWaiting = !isQuarantined && !$0.isDismissed }
        return
      }
      // The worker had not received the assignment when it sent this status. The assignment may be lost.
      if held.requestNumber == status.requestNumber, now - held.lastSent >= timing.heartbeatInterval {
        sendAssignment(held)
      }
      return
    }
    workers.update(identity) { $0.isWaiting = false }
    if attempt == held?.attempt {
      trials[attempt.trialNumber].recordProgress(of: identity, at: now)
    } else if held == nil, canContinue(attempt, on: identity) {
      // The worker continued its trial while this coordinator was restarted or did not hear from it.
      trials[attempt.trialNumber].requeueTime = nil
      trials[attempt.trialNumber].state = .leased
      lease(attempt, to: worker)
      trials[attempt.trialNumber].recordProgress(of: identity, at: now)
      emit(.reattached(eventAttempt(attempt), Event.Worker(worker)))
    } else {
      // The worker may finish before it receives the message, so its token stays valid.
      if !worker.formerAttempts.contains(attempt), hasValidToken(attempt, from: identity) {
        workers.update(identity) { $0.formerAttempts.append(attempt) }
      }
      send(.cancel(Cancellation(attempt: attempt)), to: identity)
    }
  }

  func lease(of identity: PeerIdentity) -> Lease? {
    workers[identity]?.trialNumber.flatMap { trials[$0].lease(of: identity) }
  }

  private func canContinue(_ attempt: TrialAttempt, on identity: PeerIdentity) -> Bool {
    guard let trial = trials.find(attempt.trialNumber), trial.leases.isEmpty, !trial.state.isFinal else { return false }
    return attempt.number > trial.stored.lastFailedAttempt && hasValidToken(attempt, from: identity)
  }

  mutating func handle(_ report: ProgressReport, from identity: PeerIdentity) {
    guard let worker = workers[identity], report.attempt == lease(of: identity)?.attempt else { return }
    trials[report.attempt.trialNumber].recordProgress(of: identity, report, at: now)
    emit(
      .progressed(
        eventAttempt(report.attempt), Event.Worker(worker), fraction: report.fraction, description: report.description,
        setupFraction: report.setupFraction))
  }

  /// Stores the epochs that follow the stored ones. A resumed attempt or a backup repeats those of others.
  mutating func handle(_ report: EpochReport, from identity: PeerIdentity) {
    guard let worker = workers[identity], report.attempt == lease(of: identity)?.attempt else { return }
    let number = report.attempt.trialNumber
    guard report.offset + report.epochs.count <= configuration.maxEpochCount(number) else { return }
    let repeatedCount = trials[number].stored.epochs.count - report.offset
    if report.epochs.indices.contains(repeatedCount) {
      let epochs = Array(report.epochs[repeatedCount...])
      trials[number].stored.epochs += epochs
      actions.changes.append(.epochsFinished(epochs, trial: number))
      for epoch in epochs {
        emit(.epochFinished(eventAttempt(report.attempt), Event.Worker(worker), epoch))
      }
    }
    send(.epochReceipt(EpochReceipt(attempt: report.attempt, count: trials[number].stored.epochs.count)), to: identity)
  }

  mutating func handle(_ line: LogLine, from identity: PeerIdentity) {
    guard let worker = workers[identity], hasValidToken(line.attempt, from: identity) else { return }
    emit(.logged(eventAttempt(line.attempt), Event.Worker(worker), text: line.text))
    // All workers of a machine have the same problems, and may have them in every trial.
    guard line.isAboutMachine, warnings[worker.domain, default: []].count < Self.maxWarningsPerMachine,
      warnings[worker.domain, default: []].insert(line.text).inserted
    else { return }
    emit(.notice("\(worker.hello.name): \(line.text)"))
  }

  private static let maxWarningsPerMachine = 3

  // MARK: Assignment

  mutating func assignTrials() {
    guard drainReason == nil else { return }
    if let reason = deferredDrainReason {
      if !trials.contains(where: { $0.state == .leased || $0.state == .running }) { drain(reason) }
      return
    }
    while let (number, worker) = nextAssignment() {
      assign(number, to: worker)
    }
    assignBackups()
  }

  /// Trials that must run on another host come first. All others are assigned in their `order`.
  private func nextAssignment() -> (trialNumber: Int, worker: WorkerEntry)? {
    guard workers.isAnyWaiting else { return nil }
    for number in trials.indices where trials[number].isWaitingForOtherDomain {
      if let worker = workers.firstWaiting(where: trials[number].isNew) { return (number, worker) }
    }
    // If workers with several kinds of devices could get the same trial, the first kind does.
    let candidates = DeviceKind.allCases.compactMap { device -> (index: Int, worker: WorkerEntry)? in
      guard let worker = workers.firstWaiting(where: { $0.device == device }) else { return nil }
      return nextPendingIndex(for: device).map { ($0, worker) }
    }
    return candidates.min { $0.index < $1.index }.map { (order[$0.index], $0.worker) }
  }

  /// Returns the index in `order` of the next pending trial for a kind of device; `nil` if there is none.
  private func nextPendingIndex(for device: DeviceKind) -> Int? {
    // Trials do not wait forever for a kind of device that is gone.
    let kinds = DeviceKind.allCases.filter {
      $0 == device || workers.areGone(using: $0, for: timing.coordinatorTimeout)
    }
    return order[finishedPrefixLength...].firstIndex {
      trials[$0].state == .pending && kinds.contains(trials[$0].requiredDevice ?? device)
        && !(trials[$0].isWaitingForOtherDomain && workers.isExpected(where: trials[$0].isNew)) && !waitsForPeer($0)
    }
  }

  private func waitsForPeer(_ number: Int) -> Bool {
    let peers = configuration.peers(number).compactMap(trials.find)
    // A trial that was pruned or has diverged leaves nothing to share.
    return !peers.contains { $0.state == .done && $0.stored.resultKind == .done }
      && peers.contains { $0.number < number && !$0.state.isFinal }
  }

  /// Lets the trials that are compared with this one be trained on the same kind of device.
  mutating func matchDevice(of number: Int, to device: DeviceKind) {
    for match in configuration.deviceMatching.matches(number) where trials[match].requiredDevice == nil {
      trials[match].requiredDevice = device
    }
  }

  /// - Parameter reason: the reason for a backup.
  mutating func assign(_ number: Int, to worker: WorkerEntry, reason: String? = nil) {
    matchDevice(of: number, to: worker.device)
    trials[number].beginAttempt()
    let token = token(of: number, attempt: trials[number].stored.attempts, keyName: worker.domain.keyName)
    let attempt = TrialAttempt(trialNumber: number, number: trials[number].stored.attempts, token: token)
    let lease = lease(attempt, to: worker)
    sendAssignment(lease)
    emit(.assigned(eventAttempt(attempt), Event.Worker(worker), backupReason: reason))
  }

  private mutating func sendAssignment(_ lease: Lease) {
    trials[lease.attempt.trialNumber].updateLease(of: lease.owner) { [now] in $0.lastSent = now }
    let trial = trials[lease.attempt.trialNumber]
    let assignment = Assignment(
      attempt: lease.attempt, requestNumber: lease.requestNumber, trialID: trial.id,
      checkpoints: trial.stored.checkpoints, sharesFiles: sharesFiles(trial.number),
      payload: trial.stored.plan.payload)
    send(.assign(assignment), to: lease.owner)
  }

  // MARK: Results

  /// Accepts the first valid result, whichever attempt it is from, and compares later results with it.
  mutating func handle(_ report: ResultReport, from identity: PeerIdentity) {
    guard let worker = workers[identity], hasValidToken(report.attempt, from: identity) else {
      // A worker repeats its report until it is acknowledged; warns only once.
      let isNew = workers[identity].map { report.requestNumber >= $0.requestNumber } ?? false
      let number = report.attempt.trialNumber
      if isNew, !isTask(number), trials.find(number)?.state.isFinal == false {
        warn(of: Refusal(.result, of: report.attempt), from: identity, because: "its attempt is no longer valid")
      }
      return acknowledge(report.attempt, .unknownTrial, to: identity)
    }
    let trial = trials[report.attempt.trialNumber]
    let status: Acknowledgement.Status
    if trial.stored.resultDigest == report.digest {
      status = .duplicate
      // A worker repeats its report until it is acknowledged, which takes a while on a busy machine. That is no second
      // result.
      if trial.stored.acceptedAttempt != report.attempt.number {
        emit(.duplicate(eventAttempt(report.attempt), Event.Worker(worker)))
      }
    } else if let reason = rejectionReason(of: report, for: trial) {
      status = .attemptFailed
      // Otherwise, the failure is shown.
      if trial.state.isFinal || report.attempt.number <= trial.stored.lastFailedAttempt {
        warn(of: Refusal(.result, of: report.attempt), from: identity, because: reason)
      }
      recordFailure(of: report.attempt, on: worker, reason: "invalid result: \(reason)")
    } else if trial.stored.resultDigest != nil {
      status = .mismatch
      storeMismatch(report, from: worker)
    } else {
      status = .accepted
      accept(report, for: trial, from: worker)
    }
    finishRequest(report.requestNumber, of: identity)
    acknowledge(report.attempt, status, to: identity)
  }

  private mutating func accept(_ report: ResultReport, for trial: ScheduledTrial, from worker: WorkerEntry) {
    actions.changes.append(.accepted(report, worker: worker.hello.name))
    trials[trial.number].complete(with: report, from: worker.hello.name)
    cancelLeases(of: trial.number, except: worker.identity)
    workers.recordSuccess(in: worker.domain)
    if !report.outputFiles.isEmpty { actions.fileTasks.append(.publish(report.outputFiles, trial: trial.number)) }
    removeUnreferenced(trial.stored.checkpoints, of: trial.number)
    let lease = trial.leases.first { $0.attempt == report.attempt } ?? trial.leases.first
    let seconds = (now - (lease?.startTime ?? now)) / .seconds(1)
    emit(.finished(eventAttempt(report.attempt), Event.Worker(worker), seconds: seconds, kind: report.kind))
  }

  /// Stores at most one result per trial that differs from the accepted one.
  private mutating func storeMismatch(_ report: ResultReport, from worker: WorkerEntry) {
    let number = report.attempt.trialNumber
    guard !trials[number].stored.hasResultMismatch else { return }
    trials[number].stored.hasResultMismatch = true
    actions.changes.append(.mismatched(report, worker: worker.hello.name))
    emit(.resultMismatch(eventAttempt(report.attempt), Event.Worker(worker), digest: report.digest))
  }

  private func rejectionReason(of report: ResultReport, for trial: ScheduledTrial) -> String? {
    // Once a result is accepted, output files of other results are not stored, so their absence is no error.
    let hasOutputFiles =
      trial.stored.resultDigest != nil || report.outputFiles.allSatisfy(trial.stored.outputFiles.contains)
    return hasOutputFiles ? report.rejectionReason : "its output files are missing"
  }

  private mutating func acknowledge(
    _ attempt: TrialAttempt, _ status: Acknowledgement.Status, to identity: PeerIdentity
  ) {
    send(.acknowledge(Acknowledgement(attempt: attempt, status: status)), to: identity)
  }

  // MARK: The end of attempts

  /// The worker is idle until its next request.
  private mutating func finishRequest(_ requestNumber: Int, of identity: PeerIdentity) {
    guard let worker = workers[identity], requestNumber >= worker.requestNumber else { return }
    // If a trial is still leased to the worker, it is not running that trial: the report was about another attempt.
    closeAttempts(of: identity)
    workers.update(identity) { [now] in
      $0.isWaiting = false
      $0.lastFinished = now
      $0.requestNumber = requestNumber + 1
    }
  }

  /// Ends the lease of a worker that is no longer training its trial, and invalidates the tokens of its attempts.
  mutating func closeAttempts(of identity: PeerIdentity) {
    if let lease = lease(of: identity) {
      // The trial may run anywhere again: a host that returns every trial must not block it.
      trials[lease.attempt.trialNumber].avoidsFailedDomains = false
      release(lease)
    }
    let attempts = workers[identity]?.formerAttempts ?? []
    workers.update(identity) { $0.formerAttempts = [] }
    for attempt in attempts {
      close(attempt)
    }
  }

  /// The token of an accepted result stays valid, because copies of its report may still arrive.
  mutating func close(_ attempt: TrialAttempt) {
    guard let trial = trials.find(attempt.trialNumber), trial.stored.acceptedAttempt != attempt.number,
      let index = trial.stored.openAttempts.firstIndex(of: attempt.number)
    else { return }
    trials[attempt.trialNumber].stored.openAttempts.remove(at: index)
    actions.changes.append(.closed(attempt))
  }

  /// Ends a lease without counting a failure. Requeues the trial, unless another worker holds it or it is finished.
  mutating func release(_ lease: Lease) {
    let number = lease.attempt.trialNumber
    let owner = workers[lease.owner]
    remove(lease)
    if trials[number].leases.isEmpty, !trials[number].state.isFinal {
      requeue(lease.attempt, by: owner)
    } else if let owner {
      emit(.stopped(eventAttempt(lease.attempt), Event.Worker(owner)))
    }
  }

  private mutating func cancelLeases(of number: Int, except identity: PeerIdentity? = nil) {
    for lease in trials[number].leases {
      if lease.owner != identity { send(.cancel(Cancellation(attempt: lease.attempt)), to: lease.owner) }
      remove(lease)
    }
  }

  /// Requeues a trial after its last attempt, without counting a failure.
  mutating func requeue(_ attempt: TrialAttempt, by worker: WorkerEntry? = nil, reason: String? = nil) {
    let number = attempt.trialNumber
    trials[number].requeueTime = nil
    trials[number].state = .pending
    // The trial may be the reason why its workers exit. The delay lets other trials run first.
    let losses = trials[number].workerLosses
    if losses > 1 {
      trials[number].state = .backoff
      trials[number].requeueTime = now + timing.failureBackoff.delay(forAttempt: losses - 2)
    }
    actions.changes.append(.requeued(trial: number))
    emit(.requeued(eventAttempt(attempt), worker.map { Event.Worker($0) }, reason: reason))
  }

  /// Makes trials pending when their backoff ends, or when their worker has not reconnected in time after a restart.
  mutating func checkTrials() {
    for number in trials.indices {
      guard let time = trials[number].requeueTime, now >= time else { continue }
      trials[number].requeueTime = nil
      if trials[number].state == .backoff { trials[number].state = .pending }
      if trials[number].state == .leased, trials[number].leases.isEmpty { requeue(trials[number].stored.latestAttempt) }
    }
  }

  // MARK: Failures

  mutating func handle(_ report: FailureReport, from identity: PeerIdentity) {
    if let worker = workers[identity], hasValidToken(report.attempt, from: identity) {
      if report.cause == .worker {
        closeAttempts(of: identity)
        emit(.workerFault(Event.Worker(worker), reason: report.reason.firstLine))
      } else {
        recordFailure(of: report.attempt, on: worker, reason: report.reason)
      }
      finishRequest(report.requestNumber, of: identity)
    }
    acknowledge(report.attempt, .attemptFailed, to: identity)
  }

  /// Counts a failure if the trial has caused the exit. `crash` is `nil` if the process was killed or exited by itself.
  mutating func recordExit(of worker: WorkerEntry, description: String, crash: String?) {
    // If the worker was running another trial, its exit says nothing about the leased one.
    guard let lease = lease(of: worker.identity), !ownerMayRunOtherTrial(than: lease) else { return }
    if let crash { return recordFailure(of: lease.attempt, on: worker, reason: crash) }
    recordLoss(of: lease.attempt, on: worker, description: description)
  }

  /// Counts the unexplained exit of a worker. A single one may have another cause, such as a user who killed it.
  mutating func recordLoss(of attempt: TrialAttempt, on worker: WorkerEntry, description: String) {
    trials[attempt.trialNumber].workerLosses += 1
    let losses = trials[attempt.trialNumber].workerLosses
    guard losses >= timing.maxWorkerLosses else { return }
    let reason = "\(losses) workers exited while training it; the last one: \(description)"
    recordFailure(of: attempt, on: worker, reason: reason)
  }

  /// Counts the failure of an attempt, at most once. Earlier attempts count, too: often only the worker's next process
  /// reports a crash.
  mutating func recordFailure(of attempt: TrialAttempt, on worker: WorkerEntry, reason: String) {
    guard let trial = trials.find(attempt.trialNumber) else { return }
    var domains = trial.stored.domainsWithFailures
    if !domains.contains(worker.domain) { domains.append(worker.domain) }
    let lease = trial.leases.first { $0.attempt == attempt }
    guard !trial.state.isFinal, attempt.number > trial.stored.lastFailedAttempt else {
      if let lease { release(lease) }
      return
    }
    if let lease { remove(lease) }
    let failures = trial.stored.failures + 1
    // Otherwise, all of these hosts may be at fault. If others can connect, a healthy one may join during the backoff.
    let isTrialAtFault = !acceptsRemoteWorkers || isTask(trial.number) || domains.contains(where: workers.isProven)
    let isFinal = failures >= (isTrialAtFault ? timing.maxFailures : 3 * timing.maxFailures)
    if isFinal { cancelLeases(of: trial.number) }
    let hasFailedElsewhere = domains.contains { $0 != worker.domain && workers.isProven($0) }
    if !hasFailedElsewhere,
      workers.recordFailure(of: trial.number, in: worker.domain, quarantine: timing.quarantineDuration)
    {
      quarantine(worker.domain, lastFailure: reason)
    }
    var failed = trials[trial.number]
    failed.stored.failures = failures
    failed.stored.lastFailedAttempt = attempt.number
    failed.stored.domainsWithFailures = domains
    failed.stored.failureReason = reason
    failed.avoidsFailedDomains = true
    // After a restart, the worker of the latest attempt may not have reconnected yet.
    let isAwaited = trial.state == .leased && trial.leases.isEmpty && attempt.number != trial.stored.attempts
    if isFinal || (failed.leases.isEmpty && !isAwaited) {
      failed.state = isFinal ? .failed : .backoff
      failed.requeueTime = now + timing.failureBackoff.delay(forAttempt: failures - 1)
    }
    trials[trial.number] = failed
    let state = failed.state == .running ? .leased : failed.state
    actions.changes.append(.failed(attempt, failures: failures, reason: reason, domains: domains, state: state))
    emit(.failed(eventAttempt(attempt), Event.Worker(worker), reason: reason.firstLine, willRetry: !isFinal))
    // Further lines, such as the backtrace of a crash, go into the trial's log.
    for line in reason.split(whereSeparator: \.isNewline).dropFirst() {
      emit(.logged(eventAttempt(attempt), Event.Worker(worker), text: String(line).firstLine))
    }
  }

  /// Removes the workers of a host from the queue, and tells them why.
  private mutating func quarantine(_ domain: FailureDomain, lastFailure: String) {
    let notice = Notice(text: "no trials are assigned for a while: several failed on this machine and none succeeded")
    for member in workers where member.domain == domain {
      workers.update(member.identity) { $0.isWaiting = false }
      send(.notice(notice), to: member.identity)
    }
    emit(.quarantined(host: domain.host, lastFailure: lastFailure.firstLine))
  }
}
