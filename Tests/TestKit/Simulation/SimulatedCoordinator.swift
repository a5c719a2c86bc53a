import Coordination
import Foundation
import Randomness

/// The coordinator's process and its disk.
extension SimulatedCluster {
  private var coordinatorTime: Duration { now - coordinatorStarted }

  mutating func startCoordinator() throws {
    guard now >= store.fullUntil else {
      // The start cannot be recorded.
      schedule.add(.coordinatorStarts, at: store.fullUntil + random.duration(upTo: faults.maxRestartDelay))
      return
    }
    store.generation += 1
    coordinatorStarted = now
    let welcome = Welcome(generation: store.generation, study: "simulated", fingerprint: "f", host: "h", directory: "/")
    var configuration = CoordinatorStateMachine.Configuration(welcome: welcome, build: "b")
    configuration.token = token
    configuration.timeLimits = timeLimits
    configuration.usedTime = store.usedTime
    configuration.dismissesIdleWorkers = isOnSlurm
    configuration.order = order
    configuration.formerOwners = store.owners.filter { store.trials[$0.key].state == .leased }
    configuration.fileSharing = FileSharing(isUsed: { [trials] in trials[$0].sharedFileCount > 0 }, maxBytes: .max)
    coordinator = CoordinatorStateMachine(
      trials: store.trials, sharedFiles: Array(store.sharedFiles.values), configuration: configuration, timing: timing,
      reattachmentTimeout: timing.leaseDuration)
    record(.coordinatorStarted(generation: store.generation))
    schedule.add(.coordinatorTick(generation: store.generation), at: now)
    try step(.start)
  }

  /// Unpredictable for simulated workers.
  private var token: @Sendable (Int, Int, String) -> String {
    guard !acceptsAnyToken else { return { _, _, _ in "" } }
    return { trial, attempt, keyName in
      var mixer = SplitMix64(seed: UInt64(trial) << 32 | UInt64(attempt) ^ RandomGenerator.derive(0, keyName))
      return String(mixer.next(), radix: 16)
    }
  }

  mutating func handleAtCoordinator(_ event: SimulatedEvent) throws {
    switch event {
    case .coordinatorTick(let generation):
      guard generation == store.generation else { return }
      schedule.add(.coordinatorTick(generation: generation), at: now + Self.tick)
      store.fullUntil =
        randomFaultEnd(probability: faults.coordinatorDiskFull, maxSeconds: faults.maxDiskFullTime) ?? store.fullUntil
      if let end = randomFaultEnd(probability: faults.coordinatorPause, maxSeconds: faults.maxPause) {
        coordinatorPausedUntil = end
        schedule.add(.coordinatorResumes(generation: generation), at: end)
        return
      }
      try step(.tick)
      if isOnSlurm, timeLimits != TimeLimits(), now >= store.fullUntil, let used = coordinator?.usedTime {
        store.usedTime = used
        record(.usedTimeSaved)
      }
    case .toCoordinator(let message, let identity):
      if let process = processes[identity] { record(.messageReceived(process)) }
      try step(.message(message, from: identity, keyName: keyName(of: identity)))
    case .opensUpload(let upload, let identity, let offset, let generation):
      if generation == store.generation { try step(.uploadOpened(upload, from: identity, offset: offset)) }
    case .finishesUpload(let upload, let identity, let generation):
      if generation == store.generation { try finishUpload(upload, identity) }
    case .exitNoticed(let identity, let crash): try step(.workerExited(identity, crash: crash))
    case .absenceNoticed(let name, let generation):
      if generation == store.generation { try step(.previousRunWorkerExited(name: name)) }
    case .cancels(let trial):
      record(.cancellationRequested(trial: trial))
      try step(.cancel(trial: trial))
    default: break
    }
  }

  /// Processes an input and applies the resulting actions one by one. The process may be killed before each of them.
  mutating func step(_ input: CoordinatorStateMachine.Input) throws {
    let time = coordinatorTime
    guard var actions = coordinator?.step(input, at: time) else { return }
    // Checking thousands of trials after each of a million steps would take hours.
    if trials.count < 100, let violation = coordinator?.violatedInvariant { record(.invariantViolated(violation)) }
    faultInjector?(&actions)
    for case .stopped(let attempt, let worker) in actions.events {
      if let process = process(of: worker) {
        record(.stopped(TrialAttempt(trialNumber: attempt.trialNumber, number: attempt.number), process))
      }
    }
    if !actions.changes.isEmpty {
      guard !killCoordinatorRandomly() else { return }
      guard now >= store.fullUntil else { return killCoordinator() }
      for change in actions.changes {
        store.apply(change)
        record(change, actions.events)
      }
    }
    for task in actions.fileTasks {
      guard !killCoordinatorRandomly() else { return }
      try perform(task)
    }
    for message in actions.messages {
      guard !killCoordinatorRandomly() else { return }
      try send(message.message, to: message.recipient)
    }
  }

  private mutating func killCoordinatorRandomly() -> Bool {
    defer { coordinatorActions += 1 }
    guard happens(faults.coordinatorKill) || coordinatorActions == faults.coordinatorKillIndex else { return false }
    killCoordinator()
    return true
  }

  private mutating func perform(_ task: FileTask) throws {
    switch task {
    case .beginUpload(let upload, let identity):
      let trial = upload.offer.attempt.trialNumber
      let digest = upload.offer.file.digest
      let bytes = store.takePartialFile(digest, of: trial)
      uploads[identity] = SimulatedUpload(trial: trial, digest: digest, bytes: bytes)
      schedule.add(
        .opensUpload(upload, identity, offset: bytes.count, generation: store.generation),
        at: now + random.duration(upTo: 0.1))
    case .write(let chunk, let identity):
      var bytes = Data(chunk.payload)
      if happens(faults.damage) { bytes[0] ^= 1 }
      uploads[identity]?.bytes.append(bytes)
    case .finishUpload(let upload, let identity):
      // Flushing takes time, during which other events happen.
      schedule.add(.finishesUpload(upload, identity, generation: store.generation), at: now + random.duration(upTo: 1))
    case .cancelUpload(let identity): interruptUpload(from: identity)
    case .publish(let files, let trial):
      for file in store.publish(files, of: trial) {
        record(.fileWritten(trial: trial, file.name, digest: file.digest))
      }
    case .remove(let names, let trial):
      for name in names {
        remove(name, of: trial)
      }
    case .sendChunk(let request, let trial, let identity): try send(answer(request, trial), to: identity)
    case .sendDataInfo, .answerQuery: break
    /// Simulated trials use neither.
    }
  }

  /// Keeps the received part on the disk, where the next upload of the file finds it.
  private mutating func interruptUpload(from identity: PeerIdentity) {
    if let upload = uploads.removeValue(forKey: identity) { store.keepPartialFile(upload) }
  }

  /// Verifies and stores a complete upload.
  private mutating func finishUpload(_ upload: Upload, _ identity: PeerIdentity) throws {
    guard now >= store.fullUntil else {
      killCoordinator()
      return
    }
    let bytes = uploads.removeValue(forKey: identity)?.bytes ?? Data()
    let trial = upload.offer.attempt.trialNumber
    let file = upload.offer.file
    let isIntact = TrialFile.digest(bytes) == file.digest
    if isIntact, var report = upload.result {
      report.payload = bytes
      report.payloadFile = nil
      return try step(.message(.result(report), from: identity))
    }
    if isIntact, upload.offer.kind == .shared {
      store.sharedData[file.digest] = bytes
    } else if isIntact {
      store.write(bytes, file.name, of: trial)
      record(.fileWritten(trial: trial, file.name, digest: file.digest))
    }
    try step(.uploadFinished(upload, from: identity, isIntact: isIntact))
  }

  private mutating func remove(_ name: String, of trial: Int) {
    if store.remove(name, of: trial) { record(.fileRemoved(trial: trial, name)) }
  }

  /// A chunk of a recorded checkpoint or of a shared file, or `fileNotFound`.
  private func answer(_ request: ChunkRequest, _ trial: Int) -> CoordinatorMessage {
    let file = store.trials[trial].checkpoints.first { $0.digest == request.digest }
    guard let bytes = file.flatMap({ store.files[trial][$0.name] }) ?? store.sharedData[request.digest] else {
      return .fileNotFound(FileNotFound(digest: request.digest))
    }
    return .chunk(FileChunk(request, of: bytes))
  }

  private mutating func killCoordinator() {
    coordinator = nil
    for identity in uploads.keys.sorted() {
      interruptUpload(from: identity)
    }
    record(.coordinatorKilled)
    schedule.add(.coordinatorStarts, at: now + random.duration(upTo: faults.maxRestartDelay))
  }

  private mutating func send(_ message: CoordinatorMessage, to identity: PeerIdentity) throws {
    guard let process = processes[identity] else { return dishonestWorker.receive(message, identity) }
    switch message {
    case .assign(let assignment): record(.assigned(assignment.attempt, process))
    case .acknowledge(let answer): record(.acknowledged(answer.attempt, answer.status, process))
    case .epochReceipt(let receipt) where receipt.count != store.trials[receipt.attempt.trialNumber].epochs.count:
      record(.invariantViolated("a receipt counts epochs that are not stored"))
    case .sharedFileAdvice(.compute(let key)): record(.claimGranted(key: key, process))
    case .receipt(let receipt) where receipt.status == .stored && store.sharedData[receipt.digest] == nil:
      record(.receiptSent(trial: receipt.attempt.trialNumber, digest: receipt.digest, process))
    default: break
    }
    let message = usesCodec ? try MessageCodec.decodeCoordinatorMessage(MessageCodec.encode(message)) : message
    let delays = network.deliveryDelays(
      slot: process.slot, toCoordinator: false, payload: message.payloadSize, at: now, using: &random)
    if delays.isEmpty { record(.messageLost(process)) }
    for delay in delays {
      schedule.add(.toWorker(message, process), at: now + delay)
    }
  }

  /// - Parameter events: the events of the same step, which name the process that a trial was leased to.
  private mutating func record(_ change: DurableChange, _ events: [Event]) {
    switch change {
    case .leased(let attempt, _):
      recordLease(of: attempt, events)
    case .closed, .added, .decided: break
    case .epochsFinished(_, let trial):
      let stored = store.trials[trial].epochs
      if stored != stored.indices.map(ReportedEpoch.simulated) {
        record(.invariantViolated("an epoch of trial \(trial) is repeated, missing or forged"))
      }
    case .cancelled(let trial, let reason): record(.cancelled(trial: trial, reason: reason))
    case .sharedFileStored(let shared):
      if store.sharedData[shared.file.digest] == nil { record(.invariantViolated("a recorded shared file is missing")) }
      record(.sharedFileStored(key: shared.file.name))
    case .requeued(let trial): record(.requeued(trial: trial))
    case .failed(let attempt, let failures, _, _, let state):
      record(.failed(attempt, failures: failures, isFinal: state == .failed))
    case .accepted(let report, _): record(.accepted(report.attempt, digest: report.digest))
    case .mismatched(let report, _): record(.mismatched(report.attempt, digest: report.digest))
    case .fileStored(let attempt, let file, _): record(.fileRecorded(attempt, file.name, digest: file.digest))
    }
  }

  private mutating func recordLease(of attempt: TrialAttempt, _ events: [Event]) {
    func isLeased(_ other: Event.Attempt) -> Bool {
      other.trialNumber == attempt.trialNumber && other.number == attempt.number
    }

    for event in events {
      switch event {
      case .assigned(let other, let worker, _) where isLeased(other),
        .reattached(let other, let worker) where isLeased(other):
        record(process(of: worker).map { .leased(attempt, $0) } ?? .leasedToAttacker(trial: attempt.trialNumber))
        return
      default:
        continue
      }
    }
  }

  /// The process of a worker; `nil` for malicious workers, which have none.
  private func process(of worker: Event.Worker) -> WorkerProcess? {
    guard worker.name.hasPrefix(Self.workerPrefix), let slot = Int(worker.name.dropFirst(Self.workerPrefix.count))
    else { return nil }
    return WorkerProcess(slot: slot, incarnation: worker.pid)
  }
}

extension CoordinatorStateMachine {
  /// A description of the first violated invariant, or `nil`.
  fileprivate var violatedInvariant: String? {
    for trial in trials {
      for lease in trial.leases {
        if workers[lease.owner]?.trialNumber != trial.number { return "\(trial.id) is not held by its owner" }
        if !trial.stored.openAttempts.contains(lease.attempt.number) {
          return "the token of a lease of \(trial.id) is invalid"
        }
      }
      if trial.leases.count > 2 { return "\(trial.id) is held by \(trial.leases.count) workers" }
      if !trial.leases.isEmpty, trial.state != .leased, trial.state != .running {
        return "\(trial.id) is held although it is neither leased nor running"
      }
      if trial.state == .cancelled, !trial.stored.openAttempts.isEmpty { return "cancelled \(trial.id) has a token" }
      if (trial.state == .done) != (trial.stored.resultDigest != nil) {
        return "\(trial.id) is done without a result, or has a result and is not done"
      }
    }
    var claimedKeys: Set<String> = []
    for worker in workers {
      if let key = worker.claim?.key, worker.trialNumber == nil || !claimedKeys.insert(key).inserted {
        return "\(worker.identity) claims a shared file without a trial, or one that another worker claims"
      }
      guard let trialNumber = worker.trialNumber else { continue }
      if !trials[trialNumber].leases.contains(where: { $0.owner == worker.identity }) {
        return "\(worker.identity) holds a trial with another owner"
      }
      if worker.isWaiting { return "\(worker.identity) holds a trial and waits for another one" }
    }
    return nil
  }
}
