import Coordination
import Foundation

/// A machine that runs one worker process at a time. Its disk outlives the processes.
struct SimulatedWorker {
  /// The running process, if any.
  var machine: WorkerStateMachine?

  var process: WorkerProcess
  var identity = PeerIdentity("none")

  /// The current training.
  var training: SimulatedTraining?

  /// Whether the machine no longer runs workers.
  var isGone = false

  /// The end of the current pause.
  var pausedUntil: Duration = .zero

  // Disk content.
  /// Unacknowledged results by directory.
  var pendingResults: [Int: ResultReport] = [:]

  /// Files by directory and name.
  var files: [Int: [String: Data]] = [:]

  /// Shared files by key.
  var ownParts: [String: Data] = [:]

  var receivedParts: [String: Data] = [:]

  /// The file that is being uploaded. Its content remains available if it is deleted.
  var uploadedFile: (offer: FileOffer, bytes: Data)?

  /// The crash of the previous process.
  var crash: CrashReport?

  var diskFullUntil: Duration = .zero

  let clock: SimulatedClock

  /// The latest checkpoint in a directory.
  func latestState(_ directory: Int) -> SimulatedState? {
    (files[directory] ?? [:]).compactMap { TrialFile.step($0.key) == nil ? nil : SimulatedState(bytes: $0.value) }
      .max { $0.step < $1.step }
  }

  /// Saves a checkpoint and deletes all but the last two.
  mutating func saveCheckpoint(_ file: TrialFile, _ bytes: Data, in directory: Int) {
    files[directory, default: [:]][file.name] = bytes
    let names = (files[directory] ?? [:]).keys.filter { TrialFile.step($0) != nil }.sorted()
    for name in names.dropLast(2) {
      files[directory]?[name] = nil
    }
  }
}

/// The clock of a machine, with its own origin and speed.
struct SimulatedClock {
  let origin: Duration
  let rate: Double

  func callAsFunction(_ now: Duration) -> Duration {
    origin + now * rate
  }
}

/// A trial that is being trained.
struct SimulatedTraining {
  let attempt: TrialAttempt

  /// Checkpoints of the coordinator that were not tried yet, latest first.
  var candidates: ArraySlice<TrialFile>

  let sharesFiles: Bool

  /// Whether the coordinator has declined to share files.
  var computesAlone = false

  var downloadedPart: TrialFile?

  /// The received bytes of `downloadedPart`, or else of the first candidate.
  var fetched = Data()

  /// `nil` until training has started.
  var state: SimulatedState?
}

/// Worker processes, their trainings and their disks.
extension SimulatedCluster {
  private func hostFault(_ slot: Int) -> HostFault? {
    faults.hostFaults[slot % hosts]
  }

  private func slowness(_ slot: Int) -> Double {
    if case .isSlow(let factor, let start) = hostFault(slot), now >= .seconds(start) { factor } else { 1 }
  }

  /// Each host has a key.
  func keyName(of identity: PeerIdentity) -> String {
    processes[identity].map { "k\($0.slot % hosts)" } ?? "other"
  }

  /// Ends all workers of a host for good, without a report.
  mutating func removeHost(_ host: Int) {
    record(.hostDisappeared(host))
    for slot in workers.indices where slot % hosts == host {
      if workers[slot].machine != nil { record(.workerKilled(workers[slot].process)) }
      workers[slot].machine = nil
      workers[slot].isGone = true
    }
  }

  mutating func startWorker(_ slot: Int) {
    guard !workers[slot].isGone else { return }
    workers[slot].process.incarnation += 1
    let process = workers[slot].process
    let identity = PeerIdentity(process.description)
    processes[identity] = process
    workers[slot].identity = identity
    workers[slot].training = nil
    workers[slot].uploadedFile = nil
    workers[slot].pausedUntil = .zero
    let profile = Hello(
      build: "b", threads: 1, name: "\(Self.workerPrefix)\(slot)", host: "h\(slot % hosts)",
      machineID: "m\(slot % hosts)", pid: process.incarnation, crash: workers[slot].crash)
    workers[slot].machine = WorkerStateMachine(
      profile: profile, timing: timing, seed: random.next(), now: workers[slot].clock(now))
    record(.workerStarted(process))
    // Some workers have an agent, which tells the coordinator that their previous process is gone.
    if slot.isMultiple(of: 2), process.incarnation > 1 {
      schedule.add(.absenceNoticed(name: profile.name, generation: store.generation), at: now)
    }
    schedule.add(.workerTick(process), at: now)
  }

  mutating func handle(_ event: SimulatedEvent, at slot: Int) throws {
    let time = workers[slot].clock(now)
    switch event {
    case .workerTick(let process):
      schedule.add(.workerTick(process), at: now + Self.tick)
      if let end = randomFaultEnd(probability: faults.interruption, maxSeconds: faults.maxInterruption) {
        network.interrupt(slot: slot, until: end, using: &random)
      }
      workers[slot].diskFullUntil =
        randomFaultEnd(probability: faults.workerDiskFull, maxSeconds: faults.maxDiskFullTime)
        ?? workers[slot].diskFullUntil
      if let end = randomFaultEnd(probability: faults.workerPause, maxSeconds: faults.maxPause) {
        workers[slot].pausedUntil = end
        schedule.add(.workerResumes(process), at: end)
        return
      }
      try perform(workers[slot].machine?.tick(at: time) ?? [], slot)
    case .toWorker(let message, _): try perform(workers[slot].machine?.receive(message, at: time) ?? [], slot)
    case .preparesTraining(let attempt, _):
      if workers[slot].training?.attempt == attempt { try prepare(attempt, slot) }
    case .computesPart(let key, let attempt, _):
      if workers[slot].training?.attempt == attempt { try finishComputing(key, attempt, slot) }
    case .trains(let attempt, _):
      if workers[slot].training?.attempt == attempt { try step(attempt, slot) }
    case .stopped(let attempt, _): try perform(workers[slot].machine?.didStop(attempt, at: time) ?? [], slot)
    default: break
    }
  }

  /// Executes the actions of a worker one by one. Its process may be killed before each of them.
  mutating func perform(_ actions: [WorkerAction], _ slot: Int) throws {
    let process = workers[slot].process
    for action in actions {
      if killRandomly(slot) { return }
      switch action {
      case .send(let message): try send(message, slot)
      case .start(let assignment):
        workers[slot].training = SimulatedTraining(
          attempt: assignment.attempt, candidates: assignment.checkpoints[...], sharesFiles: assignment.sharesFiles)
        schedule.add(.preparesTraining(assignment.attempt, process), at: now)
      case .cancel(let attempt):
        guard workers[slot].training?.attempt == attempt, !hangs(attempt) else { continue }
        workers[slot].training = nil
        schedule.add(.stopped(attempt, process), at: now + .milliseconds(100))
      case .deleteResult(let attempt):
        let directory = attempt.trialNumber
        workers[slot].files[directory] = nil
        if workers[slot].pendingResults.removeValue(forKey: directory) != nil {
          record(.resultDeleted(attempt, process))
        }
      case .clearCrashReport: workers[slot].crash = nil
      case .log: break
      case .sendChunk(let request, let offer): try answer(request, offer, slot)
      case .sendPayloadChunk(let request):
        guard let attempt = workers[slot].machine?.attempt,
          let report = workers[slot].pendingResults[attempt.trialNumber]
        else { continue }
        try send(.chunk(FileChunk(request, of: report.payload)), slot)
      case .receivedChunk(let chunk): workers[slot].training?.fetched.append(chunk.payload)
      case .downloaded: finishFetching(slot, exists: true)
      case .fileNotFound: finishFetching(slot, exists: false)
      case .sharedFileAdvice(let advice): try follow(advice, slot)
      case .sharedFileDelivered: continuePreparation(slot)
      case .dataInfo, .queryResult: break
      case .exit(let reason):
        workers[slot].machine = nil
        switch reason {
        case .drained, .yielded, .fault: record(.workerExited(process, hasDelivered: true))
        case .rejected, .coordinatorLost: record(.workerExited(process, hasDelivered: false))
        }
        // A dismissed worker's job ends. It has to return only if malicious workers may have displaced all others.
        let isDismissed = reason == .drained(reason: CoordinatorStateMachine.dismissalReason)
        if isDismissed, faults.dishonesty == 0, faults.forgery == 0 { return }
        // A supervisor restarts workers until the sweep is complete.
        if coordinator?.isComplete != true { schedule.add(.workerStarts(slot: slot), at: now + restartDelay()) }
        return
      }
    }
  }

  mutating func send(_ message: WorkerMessage, _ slot: Int) throws {
    let message = usesCodec ? try MessageCodec.decodeWorkerMessage(MessageCodec.encode(message)) : message
    let delays = network.deliveryDelays(
      slot: slot, toCoordinator: true, payload: message.payloadSize, at: now, using: &random)
    if delays.isEmpty { record(.messageLost(workers[slot].process)) }
    for delay in delays {
      schedule.add(.toCoordinator(message, workers[slot].identity), at: now + delay)
    }
  }

  /// Kills a worker's process with a small probability.
  mutating func killRandomly(_ slot: Int) -> Bool {
    defer { workerActions += 1 }
    guard happens(faults.workerKill) || workerActions == faults.workerKillIndex else { return false }
    end(slot, crash: nil)
    return true
  }

  /// Ends a worker's process.
  /// - Parameter isReported: whether a supervisor reports the exit immediately; `nil` for a random decision.
  mutating func end(_ slot: Int, crash attempt: TrialAttempt?, isReported: Bool? = nil) {
    let process = workers[slot].process
    workers[slot].machine = nil
    record(.workerKilled(process))
    if isReported ?? random.happens(faults.exitReport) {
      schedule.add(.exitNoticed(workers[slot].identity, crash: attempt.map { "\($0.text) crashed" }), at: now)
    } else if let attempt {
      workers[slot].crash = CrashReport(attempt: attempt, fingerprint: "f", reason: "crashed")
    }
    schedule.add(.workerStarts(slot: slot), at: now + restartDelay())
  }

  private mutating func restartDelay() -> Duration {
    random.duration(upTo: faults.maxRestartDelay)
  }
}

/// Training of trials, resumed from the latest checkpoint.
extension SimulatedCluster {
  /// Starts training, or downloads a checkpoint first.
  mutating func prepare(_ attempt: TrialAttempt, _ slot: Int) throws {
    let worker = workers[slot]
    let trial = trials[attempt.trialNumber]
    let directory = attempt.trialNumber
    if worker.pendingResults[directory] != nil {
      record(.trainingStarted(attempt, worker.process, step: trial.steps))
      try finish(attempt, SimulatedState(trial: attempt.trialNumber), slot)
      return
    }
    if let file = worker.training?.candidates.first, worker.files[directory]?[file.name] == nil {
      let time = worker.clock(now)
      try perform(workers[slot].machine?.request(.file(digest: file.digest, size: file.size), at: time) ?? [], slot)
      return
    }
    if try getNextPart(attempt, slot) { return }
    let state = worker.latestState(directory) ?? SimulatedState(trial: attempt.trialNumber)
    workers[slot].training?.state = state
    record(.trainingStarted(attempt, worker.process, step: state.step))
    guard !hangs(attempt) else { return }
    schedule.add(.trains(attempt, worker.process), at: now + trial.stepLength * slowness(slot))
    let epochs = (0..<state.step).map(ReportedEpoch.simulated)
    try perform(workers[slot].machine?.didFinishEpochs(epochs, of: attempt, at: worker.clock(now)) ?? [], slot)
  }

  /// Saves a downloaded checkpoint, or tries the next one.
  mutating func finishFetching(_ slot: Int, exists: Bool) {
    if let part = workers[slot].training?.downloadedPart { return finishDownload(of: part, slot) }
    guard var training = workers[slot].training, let file = training.candidates.popFirst() else { return }
    if exists, TrialFile.digest(training.fetched) == file.digest {
      workers[slot].saveCheckpoint(file, training.fetched, in: training.attempt.trialNumber)
      training.candidates = []
    }
    training.fetched = Data()
    workers[slot].training = training
    schedule.add(.preparesTraining(training.attempt, workers[slot].process), at: now)
  }

  /// A training step, which ends with a checkpoint or the result.
  mutating func step(_ attempt: TrialAttempt, _ slot: Int) throws {
    guard var state = workers[slot].training?.state else { return }
    let process = workers[slot].process
    let trial = trials[attempt.trialNumber]
    state.advance()
    workers[slot].training?.state = state
    guard state.step < trial.steps else {
      try finish(attempt, state, slot)
      return
    }
    guard now >= workers[slot].diskFullUntil else {
      try fail(attempt, .worker, slot)
      return
    }
    let bytes = state.bytes.padded(to: trial.fileSize)
    let file = TrialFile.checkpoint(state, bytes)
    workers[slot].saveCheckpoint(file, bytes, in: attempt.trialNumber)
    schedule.add(.trains(attempt, process), at: now + trial.stepLength * slowness(slot))
    if killRandomly(slot) { return }
    let fraction = Double(state.step) / Double(trial.steps)
    let offer = FileOffer(attempt: attempt, file: file, kind: .checkpoint, isInSharedDirectory: false)
    let time = workers[slot].clock(now)
    var actions =
      workers[slot].machine?.didProgress(attempt, fraction: fraction, description: "", at: time) ?? []
    actions += workers[slot].machine?.didSaveFile(offer, at: time) ?? []
    actions += workers[slot].machine?.didFinishEpochs([.simulated(state.step - 1)], of: attempt, at: time) ?? []
    try perform(actions, slot)
  }

  private mutating func finish(_ attempt: TrialAttempt, _ state: SimulatedState, _ slot: Int) throws {
    let process = workers[slot].process
    let failures = failureCounts[attempt.trialNumber, default: 0]
    workers[slot].training = nil
    let behavior = trials[attempt.trialNumber].behavior
    if behavior == .isKilled || hostFault(slot) == .endsWorkers || behavior.crashes(after: failures) {
      failureCounts[attempt.trialNumber] = failures + 1
      record(.trainingCrashed(attempt, process))
      end(slot, crash: behavior == .isKilled ? nil : attempt, isReported: behavior == .isKilled ? true : nil)
      return
    }
    if hostFault(slot) == .failsTrials || behavior.fails(after: failures) {
      failureCounts[attempt.trialNumber] = failures + 1
      record(.trainingFailed(attempt, process))
      try fail(attempt, .trial, slot)
      return
    }
    let directory = attempt.trialNumber
    var report = workers[slot].pendingResults[directory]
    if report == nil {
      guard now >= workers[slot].diskFullUntil else {
        try fail(attempt, .worker, slot)
        return
      }
      trainingCount += 1
      report = trials[attempt.trialNumber].result(attempt, state, run: trainingCount)
    }
    guard var report else { return }
    let weights = TrialFile.weights(of: report.digest, size: trials[attempt.trialNumber].fileSize)
    let outputFile = TrialFile.outputFile(TrialFile.weights, digest: TrialFile.digest(weights), size: weights.count)
    report.attempt = attempt
    report.outputFiles = trials[attempt.trialNumber].isTestChunk ? [] : [outputFile]
    workers[slot].pendingResults[directory] = report
    workers[slot].files[directory, default: [:]][outputFile.name] = weights
    record(.resultStored(attempt, digest: report.digest, process))
    if killRandomly(slot) { return }
    if attempt.trialNumber % 2 == 1 || report.payload.count > MessageLimits.inlinePayloadSize {
      report.payloadFile = TrialFile("result", report.payload)
      report.payload = Data()
    }
    let offers = report.outputFiles.map {
      FileOffer(attempt: attempt, file: $0, kind: .outputFile, isInSharedDirectory: false)
    }
    let time = workers[slot].clock(now)
    try perform(workers[slot].machine?.didFinish(report, outputFiles: offers, at: time) ?? [], slot)
  }

  private mutating func fail(_ attempt: TrialAttempt, _ cause: FailureReport.Cause, _ slot: Int) throws {
    workers[slot].training = nil
    let reason = cause == .trial ? "fails" : "disk full"
    let time = workers[slot].clock(now)
    try perform(
      workers[slot].machine?.didFail(attempt, cause: cause, reason: reason, at: time) ?? [], slot)
  }

  /// Sends a chunk of a local file.
  mutating func answer(_ request: ChunkRequest, _ offer: FileOffer, _ slot: Int) throws {
    if workers[slot].uploadedFile?.offer != offer {
      let worker = workers[slot]
      let files = offer.kind == .shared ? worker.ownParts : worker.files[offer.attempt.trialNumber]
      workers[slot].uploadedFile = files?[offer.file.name].map { (offer, $0) }
    }
    guard let bytes = workers[slot].uploadedFile?.bytes else {
      let time = workers[slot].clock(now)
      try perform(workers[slot].machine?.withdraw(offer, at: time) ?? [], slot)
      return
    }
    try send(.chunk(FileChunk(request, of: bytes)), slot)
  }

  func hangs(_ attempt: TrialAttempt) -> Bool {
    trials[attempt.trialNumber].behavior == .hangs && store.trials[attempt.trialNumber].failures < 1
  }
}

extension ReportedEpoch {
  /// Returns the epoch with an index, from 0.
  package static func simulated(_ index: Int) -> ReportedEpoch {
    ReportedEpoch(description: "epoch \(index + 1)", metrics: "{}")
  }
}
