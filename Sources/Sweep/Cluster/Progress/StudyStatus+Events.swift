import Coordination
import Foundation

extension StudyStatus {
  /// A running coordinator's status before its first event.
  /// - Parameter trials: sorted by number.
  public init(
    study: String, subset: String? = nil, generation: Int, trials: [SweepTrial],
    incidents: IncidentCounts = IncidentCounts(), time: Double
  ) {
    self.study = study
    self.subset = subset
    self.generation = generation
    self.incidents = incidents
    startTime = time
    self.time = time.rounded(places: 3)
    storedTrials = trials
    self.trials.planned = trials.count
    for number in trials.indices {
      // Results may be large.
      storedTrials[number].result = nil
      self.trials.adjustCount(of: trials[number], by: 1)
    }
    listProblems()
  }

  /// Updates all values that depend on the time.
  public mutating func advance(to newTime: Double) {
    time = max(time, newTime.rounded(places: 3))
    elapsedSeconds = max(0, time - startTime).rounded(places: 1)
    for index in workers.indices { workers[index].advance(to: time) }
    let throughput = throughput
    trialsPerHour = throughput.map { ($0.trialsPerSecond * 3600).rounded(places: 1) }
    secondsLeft = throughput.map { ($0.remainingTrials / $0.trialsPerSecond).rounded(places: 1) }
  }

  /// Called when the coordinator stops: trials that were running are pending again.
  mutating func end() {
    isRunning = false
    trials.pending = trials.pending + trials.running
    trials.running = 0
    workers = []
    omittedWorkers = 0
    hosts = nil
    trialsPerHour = nil
    secondsLeft = nil
  }

  public mutating func apply(_ event: Event) {
    if let incident = event.incident { incidents[incident] += 1 }
    switch event.kind {
    case .joined: add(Worker(event))
    case .lost, .left: removeWorker(event.worker)
    case .suspect:
      update(event.worker) {
        $0.isSilent = true
        $0.lastSeen = event.time - (event.seconds ?? 0)
      }
    case .recovered: update(event.worker) { $0.isSilent = false }
    case .assigned, .reattached:
      updateTrial(event, to: .leased)
      update(event.worker) { $0.begin(event) }
    case .verifying: update(event.worker) { $0.begin(event) }
    case .stopped, .verified: update(event.worker) { $0.end(event.trial) }
    case .resultMismatch:
      update(event.worker) { $0.end(event.trial) }
      // Only differences that were found by comparing hosts.
      guard event.isFinal != nil, let number = event.trialNumber, storedTrials.indices.contains(number) else { break }
      storedTrials[number].difference = event.reason
      listProblems()
    case .progressed:
      update(event.worker) { $0.recordProgress(event) }
      // Too frequent to update everything else.
      return
    case .requeued: updateTrial(event, to: .pending)
    case .finished: finishTrial(event)
    case .failed:
      update(event.worker) { $0.end(event.trial) }
      // Another worker may still be training the trial.
      let isHeld = workers.contains { $0.trial == event.trial }
      updateTrial(event, to: event.isFinal == true ? .failed : isHeld ? .leased : .backoff)
    case .hostChanged: updateHost(event)
    case .began, .rejected, .duplicate, .workerFault, .quarantined, .notice, .complete, .ended: break
    }
    advance(to: event.time)
  }

  private mutating func add(_ worker: Worker) {
    // A restarted worker may join before its previous process is reported as lost.
    workers.removeAll { $0.name == worker.name }
    if workers.count < Self.maxWorkers { workers.append(worker) } else { omittedWorkers += 1 }
  }

  private mutating func removeWorker(_ name: String?) {
    if let index = workers.firstIndex(where: { $0.name == name }) {
      workers.remove(at: index)
    } else {
      omittedWorkers = max(0, omittedWorkers - 1)
    }
  }

  private mutating func update(_ worker: String?, _ change: (inout Worker) -> Void) {
    if let index = workers.firstIndex(where: { $0.name == worker }) { change(&workers[index]) }
  }

  private mutating func finishTrial(_ event: Event) {
    // The worker that delivers the result need not hold the trial.
    let completedFraction = 1 - (workers.first { $0.trial == event.trial }?.startFraction ?? 0)
    completed.add(trials: completedFraction, seconds: event.seconds ?? 0)
    update(event.worker) { worker in
      worker.completed.add(trials: completedFraction, seconds: event.seconds ?? 0)
      worker.finished += 1
    }
    updateTrial(event, to: .done)
  }

  private mutating func updateTrial(_ event: Event, to state: TrialState) {
    guard let number = event.trialNumber, storedTrials.indices.contains(number) else { return }
    trials.adjustCount(of: storedTrials[number], by: -1)
    storedTrials[number].state = state
    storedTrials[number].isDiverged = event.isDiverged == true
    if let attempt = event.attempt { storedTrials[number].attempts = attempt }
    if event.kind == .failed { storedTrials[number].failureReason = event.reason }
    trials.adjustCount(of: storedTrials[number], by: 1)
    if storedTrials[number].failureReason != nil { listProblems() }
    if state != .leased { for index in workers.indices { workers[index].end(event.trial) } }
  }

  private mutating func listProblems() {
    let failed = storedTrials.filter { $0.failureReason != nil && $0.state != .done }
    failures = failed.prefix(Self.maxFailures).map { trial in
      Failure(
        trial: trial.id, isFinal: trial.state == .failed, attempts: trial.attempts,
        reason: trial.failureReason?.firstLine ?? "")
    }
    omittedFailures = failed.count - failures.count
    let differing = storedTrials.compactMap { trial in
      trial.difference.map { Difference(trial: trial.id, reason: $0) }
    }
    differences = differing.isEmpty ? nil : Array(differing.prefix(Self.maxFailures))
  }

  /// Without a description, the host no longer takes part.
  private mutating func updateHost(_ event: Event) {
    var hosts = hosts ?? []
    let index = hosts.firstIndex { $0.name == event.host }
    if let state = event.description {
      let host = Host(
        name: event.host ?? "", state: state, isRunning: event.isRunning == true,
        nextRetry: event.seconds.map { event.time + $0 })
      if let index { hosts[index] = host } else { hosts.append(host) }
    } else if let index {
      hosts.remove(at: index)
    }
    self.hosts = hosts.isEmpty ? nil : hosts
  }

  /// Estimated from finished trials or, if there are none, from running trials; `nil` if unknown.
  private var throughput: (trialsPerSecond: Double, remainingTrials: Double)? {
    let running = workers.filter { $0.trial != nil }
    var known = completed
    if known.trials == 0 {
      for worker in running {
        let progress = (worker.fraction ?? 0) - worker.startFraction
        // Less progress would give an unreliable estimate.
        if progress > 0.02 { known.add(trials: progress, seconds: time - worker.assignedAt) }
      }
    }
    guard !workers.isEmpty, known.trials > 0 else { return nil }
    let unstarted = max(0, trials.planned - trials.finished - running.count)
    // At the end there are fewer trials than workers.
    let activeWorkers = min(workers.count, max(1, unstarted + running.count))
    let remainingTrials = running.reduce(Double(unstarted)) { $0 + 1 - ($1.fraction ?? 0) }
    return (known.trials / known.seconds * Double(activeWorkers), remainingTrials)
  }
}

extension StudyStatus.Worker {
  fileprivate init(_ event: Event) {
    self.init(
      name: event.worker ?? "", host: event.host ?? "", pid: event.pid ?? 0, threads: event.threads ?? 1, gpu: event.gpu
    )
  }

  fileprivate mutating func begin(_ event: Event) {
    trial = event.trial
    fraction = nil
    description = nil
    assignedAt = event.time
    // After a reconnect, the progress is unknown. With a start fraction of 1, none counts until the next report.
    startFraction = event.kind == .reattached ? 1 : 0
  }

  fileprivate mutating func recordProgress(_ event: Event) {
    // The first report shows where the trial resumed.
    if fraction == nil { startFraction = event.fraction ?? 0 }
    fraction = event.fraction
    description = event.description
  }

  /// Does nothing if the worker has another trial.
  fileprivate mutating func end(_ trial: String?) {
    if self.trial == trial {
      self.trial = nil
      fraction = nil
      description = nil
    }
  }

  fileprivate mutating func advance(to time: Double) {
    secondsSinceLastSeen = isSilent ? max(0, time - lastSeen).rounded(places: 1) : 0
    // A trial with a single progress report has no measurable speed yet.
    var throughput = completed
    if let fraction, fraction > startFraction {
      throughput.add(trials: fraction - startFraction, seconds: time - assignedAt)
    }
    trialsPerHour = throughput.trials > 0 ? (throughput.trials / throughput.seconds * 3600).rounded(places: 1) : nil
  }
}

/// Finished trials and their seconds. Of a trial that resumed from a checkpoint, only the training since then counts.
struct Throughput: Sendable, Equatable {
  private(set) var trials = 0.0
  private(set) var seconds = 0.0

  mutating func add(trials newTrials: Double, seconds newSeconds: Double) {
    // If a result was finished before the coordinator started, its duration is unknown and 0 here.
    if newTrials > 0, newSeconds > 0 {
      trials = trials + newTrials
      seconds = seconds + newSeconds
    }
  }
}
