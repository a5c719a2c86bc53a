/// Ends trials on request, and when they reach a time limit.
extension CoordinatorStateMachine {
  /// The time that has counted toward the limits up to the last step.
  package var usedTime: UsedTime {
    var used = UsedTime()
    used.study = firstLeaseTime.map { now - $0 }
    for number in trials.indices where trials[number].heldTime > .zero && !trials[number].state.isFinal {
      used.trials[number] = trials[number].heldTime
    }
    return used
  }

  /// Cancels a trial unless it is finished. The trial keeps its checkpoints, in case it is retried.
  mutating func cancel(_ number: Int, because cause: CancellationCause) {
    guard trials.find(number)?.state.isFinal == false else { return }
    trials[number].stored.cancel(reason: cause.description)
    trials[number].requeueTime = nil
    actions.changes.append(.cancelled(trial: number, reason: cause.description))
    for lease in trials[number].leases {
      // If the message is lost, the worker's next heartbeat triggers another one.
      send(.cancel(Cancellation(attempt: lease.attempt)), to: lease.owner)
      release(lease)
    }
    emit(.cancelled(eventAttempt(trials[number].stored.latestAttempt), cause))
  }

  /// Adds the time since the last call to the trials that are held, and cancels those that exceed the limit.
  mutating func checkTrialTimes() {
    guard let limit = configuration.timeLimits.trial else { return }
    // Workers on this machine did not train while it was suspended.
    let intervalStart = max(lastTimeCheck, lastPauseEnd)
    lastTimeCheck = now
    for number in Set(workers.compactMap(\.trialNumber)).sorted() where !isTask(number) {
      guard let leaseStart = trials[number].leases.map(\.startTime).min() else { continue }
      trials[number].heldTime += now - max(intervalStart, leaseStart)
      if trials[number].heldTime >= limit { cancel(number, because: .trialTimeLimit(limit)) }
    }
  }

  /// The time limit of the study if it is over; otherwise `nil`.
  var exceededStudyLimit: Duration? {
    guard let limit = configuration.timeLimits.study, let firstLeaseTime else { return nil }
    return now - firstLeaseTime >= limit ? limit : nil
  }

  /// Cancels all unfinished trials if the time of the study is over.
  mutating func checkStudyTime() {
    guard let limit = exceededStudyLimit else { return }
    for number in trials.indices {
      cancel(number, because: .studyTimeLimit(limit))
    }
  }
}
