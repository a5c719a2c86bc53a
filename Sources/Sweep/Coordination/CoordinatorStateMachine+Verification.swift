import Foundation

/// The verification of results: some finished trials are trained again on another host, and a host whose result differs
/// from the majority's result is excluded.
extension CoordinatorStateMachine {
  /// Whether a result is being verified, or could be. Requires that all trials are finished.
  var canVerify: Bool {
    guard configuration.verification != nil else { return false }
    if workers.contains(where: { $0.trialNumber != nil }) { return true }
    return trials.contains { $0.isWaitingForOtherDomain && workers.isExpected(where: $0.isNew) }
  }

  /// Records which host works on an attempt, so that the trial can start over if that host turns out to be faulty.
  mutating func recordHost(of attempt: TrialAttempt, _ domain: FailureDomain) {
    guard configuration.verification != nil else { return }
    record(ComparedResult(attempt: attempt.number, domain: domain), of: attempt.trialNumber)
  }

  /// Ends an attempt that could not verify a result, and does not ask its host again. It counts as no failure of the
  /// trial, which has a result already.
  mutating func recordFailedVerification(_ attempt: TrialAttempt, on worker: WorkerEntry) {
    let trial = trials[attempt.trialNumber]
    if !trial.stored.domainsWithFailures.contains(worker.domain) {
      trials[trial.number].stored.domainsWithFailures.append(worker.domain)
    }
    if let lease = trial.leases.first(where: { $0.attempt == attempt }) { release(lease) }
  }

  /// Abandons a verification that is interrupted repeatedly, so that the study can end.
  mutating func abandonInterruptedVerification(of number: Int) {
    let stored = trials[number].stored
    guard stored.attempts - (stored.acceptedAttempt ?? 0) > timing.maxWorkerLosses else { return }
    trials[number].needsVerification = false
  }

  /// Handles the result of an attempt that has trained a finished trial again.
  mutating func verify(
    _ report: ResultReport, of trial: ScheduledTrial, from worker: WorkerEntry
  ) -> Acknowledgement.Status {
    guard rejectionReason(of: report, for: trial) == nil, let outcome = compare(report, from: worker) else {
      recordFailedVerification(report.attempt, on: worker)
      return .attemptFailed
    }
    cancelLeases(of: trial.number, except: worker.identity)
    if outcome.difference == nil { emit(.verified(eventAttempt(report.attempt), Event.Worker(worker))) }
    return outcome.difference == nil || report.digest == trial.stored.resultDigest ? .duplicate : .mismatch
  }

  /// Compares the result with other hosts' results, and excludes the hosts that are wrong. Returns `nil` if it cannot
  /// be decoded.
  mutating func compare(_ report: ResultReport, from worker: WorkerEntry) -> ResultVerification.Outcome? {
    guard let verification = configuration.verification else { return nil }
    let number = report.attempt.trialNumber
    let attempt = report.attempt.number
    // If the worker has resumed the training of another host, an error may come from there.
    let isResumed = trials[number].stored.comparedResults.contains {
      $0.content == .notCompared && $0.attempt < attempt && $0.domain != worker.domain
    }
    let isCompared = trials[number].needsVerification || (verification.trialNumbers.contains(number) && !isResumed)
    var result = ComparedResult(attempt: attempt, domain: worker.domain)
    if isCompared {
      guard let summary = verification.summary(report, worker.hello) else { return nil }
      result.content = .summary(summary)
    }
    let outcome = verification.outcome(of: trials[number].stored.comparedResults + [result])
    record(result, of: number, difference: outcome.difference)
    trials[number].stored.difference = outcome.difference
    trials[number].needsVerification = outcome.needsOtherHost
    guard let difference = outcome.difference else { return outcome }
    _ = storeMismatch(report, from: worker)
    emit(
      .hostsDisagree(
        eventAttempt(report.attempt), Event.Worker(worker), difference: difference,
        needsOtherHost: outcome.needsOtherHost))
    for domain in outcome.wrongDomains {
      exclude(domain, reason: difference)
    }
    return outcome
  }

  private mutating func record(_ result: ComparedResult, of number: Int, difference: String? = nil) {
    trials[number].stored.comparedResults.removeAll { $0.attempt == result.attempt }
    trials[number].stored.comparedResults.append(result)
    actions.changes.append(.compared(trial: number, result, difference: difference))
  }

  /// Sets a host aside that has returned a wrong result. All trials that it has worked on start over.
  private mutating func exclude(_ domain: FailureDomain, reason: String) {
    excludeFromTrials(domain, reason: reason)
    for trial in trials {
      let results = trial.stored.comparedResults.filter { $0.domain == domain }
      for var result in results {
        result.content = .void
        record(result, of: trial.number, difference: trial.stored.difference)
      }
      // Verifications do not contribute to the accepted result.
      let isAffected = results.contains { $0.content == .notCompared || $0.attempt == trial.stored.acceptedAttempt }
      if isAffected { restart(trial.number) }
    }
    disputeSharedFiles(of: domain)
  }

  /// Assigns no more trials to a host that has returned a wrong result.
  private mutating func excludeFromTrials(_ domain: FailureDomain, reason: String) {
    workers.recordWrongResult(in: domain)
    withholdTrials(from: domain, problem: "no more trials are assigned: this machine returned a wrong result")
    emit(.excluded(host: domain.host, reason: reason.firstLine))
  }

  // MARK: After a restart of the coordinator

  /// Excludes the hosts that an earlier coordinator has found to be faulty.
  mutating func excludeFormerlyFaultyHosts() {
    for host in Set(trials.flatMap(\.stored.faultyDomains)) {
      excludeFromTrials(host, reason: "it returned a wrong result")
    }
  }

  /// Continues the verification of a finished trial if its stored results need another host.
  mutating func resumeVerification(of number: Int) {
    let outcome = configuration.verification?.outcome(of: trials[number].stored.comparedResults)
    trials[number].needsVerification = outcome?.needsOtherHost ?? false
  }
}
