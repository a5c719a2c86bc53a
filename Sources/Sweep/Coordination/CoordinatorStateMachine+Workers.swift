/// Registration, heartbeats and loss of workers.
extension CoordinatorStateMachine {
  package static let maxWorkersPerKey = 1024
  package static let dismissalReason = "this worker gets no further trial"
  static let completionReason = "the study is complete"

  /// An identity is bound to its key. Other workers with this key cannot guess it, because it is random.
  package func rejectionReason(for identity: PeerIdentity, keyName: String) -> String? {
    if let worker = workers[identity] {
      return worker.domain.keyName == keyName ? nil : "its identity belongs to a worker with another key"
    }
    let count = workers.count { $0.domain.keyName == keyName }
    return count < Self.maxWorkersPerKey ? nil : "too many workers use its key"
  }

  mutating func register(_ hello: Hello, from identity: PeerIdentity, keyName: String) {
    let isNew = workers[identity] == nil
    if let reason = incompatibility(of: hello) {
      send(.reject(Reason(reason)), to: identity)
      if isNew { emit(.rejected(Event.Worker(identity: identity, hello: hello), reason: reason.firstLine)) }
      return
    }
    if isNew {
      let worker = WorkerEntry(
        identity: identity, hello: hello,
        device: configuration.deviceMatching.kind(ofGPU: hello.gpu, hasBFloat16: hello.hasBFloat16),
        domain: FailureDomain(keyName: keyName, host: hello.host, machineID: hello.machineID), lastSeen: now,
        nextHeartbeat: now + timing.heartbeatInterval, requestNumber: hello.status.requestNumber)
      workers.add(worker)
      emit(.joined(Event.Worker(worker)))
    } else if let known = workers[identity] {
      markAlive(known)
      // Failures are recorded by name, and one worker must not count as two.
      workers.update(identity) { worker in
        let name = worker.hello.name
        worker.hello = hello
        worker.hello.name = name
      }
    }
    if let crash = hello.crash, crash.fingerprint == configuration.welcome.fingerprint,
      hasValidToken(crash.attempt, from: identity), let worker = workers[identity]
    {
      if !crash.isUnexplained {
        recordFailure(of: crash.attempt, on: worker, reason: crash.reason)
        close(crash.attempt)
      } else if isNew {
        recordLoss(of: crash.attempt, on: worker, description: crash.reason)
      }
    }
    send(.welcome(configuration.welcome), to: identity)
    if let drainReason { send(.drain(Reason(drainReason)), to: identity) }
    if excludedKeyNames.contains(keyName) { dismiss(identity) }
    // A status without a trial is ignored: an idle worker requests a trial after the welcome.
    if hello.status.attempt != nil { handle(hello.status, from: identity) }
  }

  private func incompatibility(of hello: Hello) -> String? {
    func mismatch(_ name: String, _ found: some StringProtocol, _ expected: some StringProtocol) -> String {
      "the worker has \(name) \(found), the coordinator has \(expected); install the same build of heatsweep on both"
    }

    if hello.protocolVersion != MessageCodec.protocolVersion {
      return mismatch("protocol version", "\(hello.protocolVersion)", "\(MessageCodec.protocolVersion)")
    }
    guard hello.build == configuration.build else {
      return mismatch("build", hello.build.prefix(12), configuration.build.prefix(12))
    }
    if configuration.deviceMatching.requiresGPU, hello.gpu == nil {
      return "the worker has no GPU, and the study file sets `device: gpu`"
    }
    return nil
  }

  private mutating func markAlive(_ worker: WorkerEntry) {
    workers.update(worker.identity) { [now] in
      $0.lastSeen = now
      $0.isSuspect = false
    }
    if worker.isSuspect { emit(.recovered(Event.Worker(worker))) }
  }

  mutating func receive(_ message: WorkerMessage, from identity: PeerIdentity) {
    guard let worker = workers[identity] else {
      if case .bye = message { return }
      return send(.resync, to: identity)
    }
    markAlive(worker)
    switch message {
    case .hello: break  // Handled by `register`.
    case .heartbeat(let status):
      handle(status, from: identity)
      // The first drain message is lost if the worker's connection was interrupted.
      if let drainReason { send(.drain(Reason(drainReason)), to: identity) }
    case .progress(let report): handle(report, from: identity)
    case .epochs(let report): handle(report, from: identity)
    case .log(let line): handle(line, from: identity)
    case .sharedFileQuery(let query): handle(query, from: identity)
    case .result(let report): receive(report, from: identity)
    case .failure(let report): handle(report, from: identity)
    case .fileOffer(let offer): handle(offer, from: identity)
    case .chunk(let chunk): handle(chunk, from: identity)
    case .chunkRequest(let request): handle(request, from: identity)
    // Workers without a trial get no data: they need none, and queued replies take memory.
    case .dataQuery(let query):
      if worker.trialNumber != nil { actions.fileTasks.append(.sendDataInfo(query, to: identity)) }
    case .query(let query):
      if let number = worker.trialNumber { actions.fileTasks.append(.answerQuery(query, trial: number, to: identity)) }
    case .bye: deregister(leaving: worker)
    }
  }

  /// Returns whether the worker of a lease may be training another trial, since it has not confirmed this one.
  func ownerMayRunOtherTrial(than lease: Lease) -> Bool {
    guard lease.lastProgress == nil else { return false }
    // An assignment that was withdrawn may still have reached the worker first.
    let hasEarlierAssignment = workers[lease.owner]?.formerAttempts.isEmpty == false
    // After a restart, a delayed message may claim that a worker is idle while it runs a trial without a known worker.
    return hasEarlierAssignment || trials.contains { $0.state == .leased && $0.leases.isEmpty }
  }

  /// - Parameter mayReturn: whether the worker may still be training, so that the tokens of its attempts stay valid.
  mutating func deregister(lost worker: WorkerEntry, reason: String, mayReturn: Bool = false) {
    // `worker` may be an outdated copy: its trial may have failed in the meantime.
    let held = lease(of: worker.identity)
    if !mayReturn {
      closeAttempts(of: worker.identity)
    } else if let held {
      release(held)
    }
    workers.remove(worker.identity)
    cancelUpload(from: worker.identity)
    emit(.lost(Event.Worker(worker), holding: held.map { eventAttempt($0.attempt) }, reason: reason.firstLine))
  }

  private mutating func deregister(leaving worker: WorkerEntry) {
    closeAttempts(of: worker.identity)
    workers.remove(worker.identity)
    workers.recordDeparture(from: worker.domain)
    cancelUpload(from: worker.identity)
    emit(.left(Event.Worker(worker)))
  }

  /// Once all unfinished trials are running, keeps an idle worker to retry each, and tells the others to exit.
  mutating func dismissIdleWorkers() {
    guard configuration.dismissesIdleWorkers, drainReason == nil, workers.isAnyWaiting, upcomingCount == 0,
      order[finishedPrefixLength...].allSatisfy({ trials[$0].state.isFinal || trials[$0].state == .running })
    else { return }
    guard firstTaskNumber == nil, !areTrialsFinished else { return }
    var surplus = workers.filter(\.isWaiting)
    for owner in workers where owner.trialNumber != nil && !surplus.isEmpty {
      // A retry needs the same kind of device, and the owner's host may be what fails.
      let matching = surplus.indices.filter { surplus[$0].device == owner.device }
      surplus.remove(at: matching.first { surplus[$0].domain != owner.domain } ?? matching.first ?? 0)
    }
    for worker in surplus where now - worker.waitStart >= timing.dismissalDelay {
      dismiss(worker.identity)
    }
  }

  mutating func dismiss(_ identity: PeerIdentity) {
    workers.update(identity) {
      $0.isWaiting = false
      $0.isDismissed = true
    }
    send(.drain(Reason(Self.dismissalReason)), to: identity)
  }

  /// Checks all workers for timeouts, and sends heartbeats.
  mutating func checkWorkers() {
    let nextHeartbeat = now + timing.heartbeatInterval
    for worker in workers {
      let silence = now - max(worker.lastSeen, lastPauseEnd)
      if silence >= timing.leaseDuration {
        let reason = "silent for \(timing.leaseDuration.components.seconds) s"
        deregister(lost: worker, reason: reason, mayReturn: true)
        continue
      }
      if silence >= timing.suspectTimeout, !worker.isSuspect {
        // A suspect worker gets no trial until its next heartbeat.
        workers.update(worker.identity) {
          $0.isSuspect = true
          $0.isWaiting = false
        }
        emit(.suspect(Event.Worker(worker), silentSeconds: silence / .seconds(1)))
      }
      // Without a new trial by now, the worker no longer counts as active in its failure domain.
      if let lastFinished = worker.lastFinished, now - lastFinished >= timing.suspectTimeout {
        workers.update(worker.identity) { $0.lastFinished = nil }
      }
      if let lease = lease(of: worker.identity), let progress = lease.lastProgress,
        now - max(progress, lastPauseEnd) >= timing.stallTimeout
      {
        // If the cancellation is lost, the worker's next heartbeat triggers another one.
        let reason = "no progress for \(timing.stallTimeout.components.seconds) s"
        recordFailure(of: lease.attempt, on: worker, reason: reason)
        send(.cancel(Cancellation(attempt: lease.attempt)), to: worker.identity)
      }
      if now >= worker.nextHeartbeat {
        workers.update(worker.identity) { $0.nextHeartbeat = nextHeartbeat }
        // A drain request may be lost, so it is repeated.
        if let reason = drainReason ?? (worker.isDismissed ? Self.dismissalReason : nil) {
          send(.drain(Reason(reason)), to: worker.identity)
        } else {
          send(.heartbeat, to: worker.identity)
        }
      }
    }
  }
}
