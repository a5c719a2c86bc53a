import Coordination
import Foundation

extension StudyStatus {
  /// A running coordinator's status before its first event.
  /// - Parameter trials: sorted by number.
  package init(
    study: String, subset: String? = nil, generation: Int, trials: [StoredTrial],
    incidents: IncidentCounts = IncidentCounts(), durations: DurationEstimator = DurationEstimator(), time: Double
  ) {
    self.study = study
    self.subset = subset
    self.generation = generation
    self.incidents = incidents
    self.durations = durations
    startTime = time
    self.time = time.rounded(places: 3)
    storedTrials = trials
    self.trials.planned = trials.count
    for number in trials.indices {
      // Results may be large.
      storedTrials[number].result = nil
      latestEpochs[number] = trials[number].epochs.last?.description
      adjustCounts(of: trials[number], by: 1)
    }
    listFailures()
  }

  /// Updates all values that depend on the time.
  package mutating func advance(to newTime: Double) {
    time = max(time, newTime.rounded(places: 3))
    elapsedSeconds = max(0, time - startTime).rounded(places: 1)
    let rates = durations.trialsPerHour
    for (index, worker) in workers.enumerated() {
      workers[index].secondsSinceLastSeen = worker.isSilent ? max(0, time - worker.lastSeen).rounded(places: 1) : 0
      workers[index].trialsPerHour = worker.identity.flatMap { rates[$0] }?.rounded(places: 1)
    }
    let forecast = durations.forecast(unfinishedCounts: unfinishedCounts, at: time)
    trialsPerHour = forecast.flatMap { $0.seconds > 0 ? ($0.trials / $0.seconds * 3600).rounded(places: 1) : nil }
    secondsLeft = forecast?.seconds.rounded(places: 1)
  }

  /// Records that the coordinator has stopped. Trials that were running are pending again.
  /// - Parameter error: the error that has ended the study, if any.
  package mutating func end(error: String? = nil) {
    // The trials do not show that a study was stopped after the last one, before its report.
    let lacksReport = state == .stopped && isComplete
    state = error != nil ? .failed : lacksReport ? .stopped : StudyState(endedWith: trials)
    self.error = error
    trials.pending += trials.running
    trials.running = 0
    clearLiveData()
  }

  /// Removes the workers, hosts and rates, which only a coordinator that responds can report.
  package mutating func clearLiveData() {
    workers = []
    omittedWorkers = 0
    hosts = nil
    trialsPerHour = nil
    secondsLeft = nil
  }

  /// - Parameter time: the time of the event, in seconds since 1970.
  package mutating func apply(_ event: Event, at time: Double) {
    if let incident = event.incident { incidents[incident.kind] += 1 }
    durations.apply(event, at: time)
    switch event {
    case .joined(let worker):
      add(worker)
    case .lost(let worker, _, _), .left(let worker):
      remove(worker)
    case .suspect(let worker, let silentSeconds):
      update(worker) {
        $0.isSilent = true
        $0.lastSeen = time - silentSeconds
      }
    case .recovered(let worker):
      update(worker) { $0.isSilent = false }
    case .assigned(let attempt, let worker, _), .reattached(let attempt, let worker):
      updateTrial(of: attempt, to: .leased)
      update(worker) { $0.begin(attempt) }
      showLatestEpoch(of: attempt)
    case .epochFinished(let attempt, _, let epoch):
      latestEpochs[attempt.trialNumber] = epoch.description
      showLatestEpoch(of: attempt)
    case .stopped(let attempt, let worker), .resultMismatch(let attempt, let worker, _):
      update(worker) { $0.end(attempt) }
    case .progressed(_, let worker, let fraction, let description, _):
      let setup = durations.attempts[worker.identity]?.setup ?? TrialSetup()
      update(worker) {
        $0.fraction = fraction.rounded(places: 3)
        $0.description = description
        $0.setup = setup
      }
      // This event is too frequent to update the rest of the status each time.
      return
    case .requeued(let attempt, _, _):
      updateTrial(of: attempt, to: .pending)
    case .finished(let attempt, let worker, _, let kind):
      update(worker) { $0.finished += 1 }
      updateTrial(of: attempt, to: .done) { $0.resultKind = kind }
    case .failed(let attempt, let worker, let reason, let willRetry):
      update(worker) { $0.end(attempt) }
      updateTrial(of: attempt, to: willRetry ? stateBeforeRetry(of: attempt) : .failed) { $0.failureReason = reason }
    case .added(let addition):
      add(addition)
    case .cancelled(let attempt, _):
      updateTrial(of: attempt, to: .cancelled)
    case .logged:
      return
    case .hostChanged(let host):
      update(host, at: time)
    case .hostRemoved(let name):
      hosts?.removeAll { $0.name == name }
      if hosts?.isEmpty == true { hosts = nil }
    case .began, .complete, .ended, .notice, .rejected, .workerFault, .duplicate, .quarantined:
      break
    }
    advance(to: time)
  }

  /// Whether trials wait for a worker, and not only for the results of other trials.
  package var hasPendingTrials: Bool { trials.pending > unfinishedCounts["*", default: 0] }

  /// Counts new trials. Upcoming ones count as pending, so that the progress does not fall when they are added.
  mutating func add(_ addition: TrialAddition) {
    // Upcoming trials have no ID yet, and no ID contains an asterisk.
    trials.addPending(addition.upcomingCount - unfinishedCounts["*", default: 0])
    unfinishedCounts["*"] = addition.upcomingCount
    trials.planned += addition.trials.count
    for trial in addition.trials.map({ StoredTrial($0) }) {
      storedTrials.append(trial)
      adjustCounts(of: trial, by: 1)
    }
  }

  private mutating func add(_ joined: Event.Worker) {
    var worker = Worker(name: joined.name, host: joined.host, pid: joined.pid, threads: joined.threads, gpu: joined.gpu)
    worker.identity = joined.identity
    // A restarted worker may join before its previous process is reported as lost, which must not remove the new one.
    workers.removeAll { $0.name == worker.name }
    if workers.count < Self.maxWorkers {
      workers.append(worker)
    } else {
      omittedWorkers += 1
    }
  }

  private mutating func remove(_ worker: Event.Worker) {
    if let index = workers.firstIndex(where: { $0.identity == worker.identity }) {
      workers.remove(at: index)
    } else if !workers.contains(where: { $0.name == worker.name }) {
      omittedWorkers = max(0, omittedWorkers - 1)
    }
  }

  private mutating func update(_ worker: Event.Worker, _ change: (inout Worker) -> Void) {
    if let index = workers.firstIndex(where: { $0.identity == worker.identity }) { change(&workers[index]) }
  }

  private mutating func showLatestEpoch(of attempt: Event.Attempt) {
    for index in workers.indices where workers[index].trial == attempt.trialID {
      workers[index].latestEpoch = latestEpochs[attempt.trialNumber]
    }
  }

  /// Another worker may still be training the trial of a failed attempt.
  private func stateBeforeRetry(of attempt: Event.Attempt) -> TrialState {
    workers.contains { $0.trial == attempt.trialID } ? .leased : .backoff
  }

  private mutating func updateTrial(
    of attempt: Event.Attempt, to state: TrialState, _ change: (inout StoredTrial) -> Void = { _ in }
  ) {
    for index in workers.indices where state != .leased {
      workers[index].end(attempt)
    }
    let number = attempt.trialNumber
    guard storedTrials.indices.contains(number) else { return }
    adjustCounts(of: storedTrials[number], by: -1)
    storedTrials[number].state = state
    storedTrials[number].attempts = attempt.number
    change(&storedTrials[number])
    adjustCounts(of: storedTrials[number], by: 1)
    if storedTrials[number].failureReason != nil { listFailures() }
  }

  private mutating func adjustCounts(of trial: StoredTrial, by change: Int) {
    trials.adjustCount(of: trial.state, kind: trial.resultKind, by: change)
    unfinishedCounts[DurationEstimator.arm(of: trial.id), default: 0] += trial.state.isFinal ? 0 : change
  }

  private mutating func listFailures() {
    let failed = storedTrials.filter { $0.failureReason != nil && (!$0.state.isFinal || $0.state == .failed) }
    failures = failed.prefix(Self.maxFailures).map { trial in
      Failure(
        trial: trial.id, isFinal: trial.state == .failed, attempts: trial.attempts,
        reason: trial.failureReason?.firstLine ?? "")
    }
    omittedFailures = failed.count - failures.count
  }

  private mutating func update(_ changed: Event.Host, at time: Double) {
    let nextRetry = changed.secondsUntilRetry.map { time + $0.rounded(places: 3) }
    let host = Host(name: changed.name, state: changed.state, isRunning: changed.isRunning, nextRetry: nextRetry)
    var hosts = hosts ?? []
    if let index = hosts.firstIndex(where: { $0.name == host.name }) {
      hosts[index] = host
    } else {
      hosts.append(host)
    }
    self.hosts = hosts
  }
}

extension StudyStatus.Worker {
  fileprivate mutating func begin(_ attempt: Event.Attempt) {
    trial = attempt.trialID
    fraction = nil
    description = nil
    setup = TrialSetup()
  }

  /// Records the end of an attempt. Does nothing if the worker has another trial.
  fileprivate mutating func end(_ attempt: Event.Attempt) {
    guard trial == attempt.trialID else { return }
    trial = nil
    latestEpoch = nil
    fraction = nil
    description = nil
  }
}

extension Double {
  /// Returns the number with at most some decimal places.
  package func rounded(places: Int) -> Double {
    let scale = pow(10, Double(places))
    return (self * scale).rounded() / scale
  }
}
