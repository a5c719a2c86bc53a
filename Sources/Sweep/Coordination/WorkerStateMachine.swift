import Randomness

/// The worker's protocol logic as a pure state machine. Its inputs are messages and reports of the trainer (the thread
/// that trains). Without a connection, it delivers the result once the coordinator responds again.
package struct WorkerStateMachine: Sendable {
  enum Task: Sendable, Equatable {
    case idle
    case training(TrialAttempt)

    /// The trainer is still running.
    case stopping(TrialAttempt)

    /// The trainer has stopped, and its last checkpoint is being uploaded before the worker exits.
    case handingOver(TrialAttempt)

    /// The result is being sent, after the output files are uploaded.
    case delivering(WorkerMessage, TrialAttempt, outputFiles: [FileOffer])
  }

  private var profile: Hello
  let timing: Timing
  var random: SplitMix64
  var task = Task.idle

  /// The number of the current request for a trial, which is incremented whenever the worker finishes a task.
  private var requestNumber = 1

  package private(set) var welcome: Welcome?
  private(set) var isRegistered = false

  /// The reason to exit after the current task.
  private var exitReason: WorkerExit?

  private var hasExited = false
  private var lastSeen: Duration
  private var nextHello: Duration
  private var nextHeartbeat: Duration
  private var helloAttempts = 0

  /// The time at which the worker exits even if the trainer is still running.
  var stopDeadline: Duration = .zero

  /// The latest request for a chunk of an upload.
  var lastChunkRequest: ChunkRequest?

  /// The time at which a request to yield expires.
  private var yieldEnd: Duration = .zero

  /// The time after which a worker without a trial no longer expects one.
  private var idleDeadline: Duration

  private var deliveryTimer = RetryTimer()
  private var pendingProgress: ProgressReport?
  private var nextProgress: Duration = .zero
  private var epochs = EpochQueue()
  var uploads = UploadQueue()
  var pendingRequest: PendingRequest?

  /// - Parameter seed: the seed for the jitter of retries, which differs between workers.
  package init(profile: Hello, timing: Timing, seed: UInt64, now: Duration) {
    self.profile = profile
    self.timing = timing
    random = SplitMix64(seed: seed)
    lastSeen = now
    nextHello = now
    nextHeartbeat = now
    idleDeadline = now + timing.leaseDuration
  }

  /// The attempt that is in training or waiting to be acknowledged.
  package var attempt: TrialAttempt? {
    switch task {
    case .idle: nil
    case .training(let attempt), .stopping(let attempt), .handingOver(let attempt), .delivering(_, let attempt, _):
      attempt
    }
  }

  private var status: WorkerStatus { WorkerStatus(requestNumber: requestNumber, attempt: attempt) }

  package mutating func receive(_ message: CoordinatorMessage, at now: Duration) -> [WorkerAction] {
    guard !hasExited else { return [] }
    lastSeen = now
    switch message {
    case .welcome(let welcome): return join(welcome, at: now)
    case .reject(let rejection): return leave(.rejected(reason: rejection.reason), at: now)
    case .resync: return sendHello(at: now)
    case .heartbeat: return []
    case .notice(let notice): return [.log(notice.text)]
    case .assign(let assignment):
      guard isRegistered, task == .idle, assignment.requestNumber == requestNumber, exitReason == nil else { return [] }
      task = .training(assignment.attempt)
      epochs = EpochQueue()
      return [.start(assignment), .send(.heartbeat(status))]
    case .acknowledge(let acknowledgement):
      guard case .delivering(let message, let attempt, _) = task, attempt == acknowledgement.attempt else { return [] }
      // After a failure, the trial may be retried on this machine.
      if case .result = message { return [.deleteResult(attempt)] + finishTask(at: now) }
      return finishTask(at: now)
    case .cancel(let cancellation):
      guard task == .training(cancellation.attempt) else { return [] }
      return stop(cancellation.attempt, at: now)
    case .drain(let drain): return leave(.drained(reason: drain.reason), at: now)
    case .chunkRequest(let request): return handle(request, at: now)
    case .receipt(let receipt): return handle(receipt, at: now)
    case .epochReceipt(let receipt):
      if receipt.attempt == attempt { epochs.acknowledge(receipt) }
      return sendDueEpochs(at: now)
    case .chunk(let chunk): return handle(chunk, at: now)
    case .fileNotFound(let reply): return handle(reply)
    case .dataInfo(let info): return completeRequest(.dataQuery(DataQuery(name: info.name)), with: .dataInfo(info))
    case .queryResult(let result): return completeRequest(.query(Query(text: result.query)), with: .queryResult(result))
    case .sharedFileAdvice(let advice): return handle(advice)
    }
  }

  /// Performs the actions that are due. It must be called several times per second.
  package mutating func tick(at now: Duration) -> [WorkerAction] {
    guard !hasExited else { return [] }
    var actions: [WorkerAction] = []
    if case .stopping = task, now >= stopDeadline {
      let reason = "training did not stop within \(timing.stopTimeout.components.seconds) s"
      exitReason = exitReason ?? .fault(reason: reason)
      return finishLeaving()
    }
    if case .handingOver = task, !canHandOver(at: now) { return finishTask(at: now) }
    if now < yieldEnd, isDispensable(at: now) { return leave(.yielded, at: now) }
    if !isRegistered, now >= nextHello { actions += sendHello(at: now) }
    if isRegistered, now >= nextHeartbeat {
      nextHeartbeat = now + timing.heartbeatInterval
      actions.append(.send(.heartbeat(status)))
    }
    actions += sendDueProgress(at: now)
    actions += sendDueEpochs(at: now)
    if isRegistered, now >= deliveryTimer.nextTry { actions += deliver(at: now) }
    if isRegistered { actions += sendDueTransfers(at: now) }
    if now - lastSeen >= timing.coordinatorTimeout { actions += leave(.coordinatorLost, at: now) }
    return actions
  }

  /// Whether a worker that has to yield exits now. One whose coordinator is silent does not wait to deliver.
  private func isDispensable(at now: Duration) -> Bool {
    switch task {
    case .idle: now >= idleDeadline
    case .training: now - lastSeen >= timing.leaseDuration
    case .delivering: now - lastSeen >= timing.suspectTimeout
    case .stopping, .handingOver: false
    }
  }

  /// Makes the worker exit when its trial ends, if it gets none, or if its coordinator is silent. The request expires
  /// unless it is repeated.
  package mutating func yield(at now: Duration) {
    yieldEnd = now + timing.suspectTimeout
  }

  /// Sends `hello` immediately, since earlier messages went to another address.
  package mutating func didChangeAddress(at now: Duration) -> [WorkerAction] {
    guard !hasExited else { return [] }
    helloAttempts = 0
    return sendHello(at: now)
  }

  package mutating func didProgress(
    _ attempt: TrialAttempt, fraction: Double, description: String, setupFraction: Double? = nil, at now: Duration
  ) -> [WorkerAction] {
    func clamped(_ fraction: Double) -> Double {
      fraction.isFinite ? min(max(fraction, 0), 1) : 0
    }

    pendingProgress = ProgressReport(
      attempt: attempt, fraction: clamped(fraction), description: description.sanitized(),
      setupFraction: setupFraction.map(clamped))
    return sendDueProgress(at: now)
  }

  /// Reports the next epochs of a trial. An attempt begins with those of its checkpoint.
  package mutating func didFinishEpochs(
    _ finished: [ReportedEpoch], of attempt: TrialAttempt, at now: Duration
  ) -> [WorkerAction] {
    if self.attempt == attempt { epochs.append(finished) }
    return sendDueEpochs(at: now)
  }

  private mutating func sendDueEpochs(at now: Duration) -> [WorkerAction] {
    guard isRegistered, let attempt, let report = epochs.dueReport(of: attempt, at: now, timing, using: &random) else {
      return []
    }
    return [.send(.epochs(report))]
  }

  package mutating func didLog(_ attempt: TrialAttempt, text: String, isAboutMachine: Bool = false) -> [WorkerAction] {
    guard isRegistered, self.attempt == attempt else { return [] }
    let line = LogLine(attempt: attempt, text: text.sanitized(maxLength: 2048), isAboutMachine: isAboutMachine)
    return [.send(.log(line))]
  }

  /// Sends the progress only as often as heartbeats: a hundred reports per second would fill a slow connection.
  private mutating func sendDueProgress(at now: Duration) -> [WorkerAction] {
    guard isRegistered, now >= nextProgress, let report = pendingProgress else { return [] }
    pendingProgress = nil
    guard task == .training(report.attempt) else { return [] }
    nextProgress = now + timing.heartbeatInterval
    return [.send(.progress(report))]
  }

  /// The result is stored on this machine. Its output files are uploaded before it is reported.
  package mutating func didFinish(
    _ report: ResultReport, outputFiles: [FileOffer] = [], at now: Duration
  ) -> [WorkerAction] {
    guard attempt == report.attempt else { return [] }
    var report = report
    report.requestNumber = requestNumber
    uploads = UploadQueue()
    return beginDelivery(of: .result(report), for: report.attempt, outputFiles: outputFiles, at: now)
  }

  package mutating func didFail(
    _ attempt: TrialAttempt, cause: FailureReport.Cause, reason: String, at now: Duration
  ) -> [WorkerAction] {
    guard self.attempt == attempt else { return [] }
    if task == .stopping(attempt) { return finishTask(at: now) }
    if cause == .worker { exitReason = .fault(reason: reason) }
    let report = FailureReport(
      attempt: attempt, requestNumber: requestNumber, cause: cause, reason: reason.sanitized(maxLength: 2048))
    return beginDelivery(of: .failure(report), for: attempt, outputFiles: [], at: now)
  }

  package mutating func didStop(_ attempt: TrialAttempt, at now: Duration) -> [WorkerAction] {
    guard self.attempt == attempt else { return [] }
    guard case .drained = exitReason, canHandOver(at: now) else { return finishTask(at: now) }
    task = .handingOver(attempt)
    pendingRequest = nil
    return []
  }

  /// Whether a file is on its way to a coordinator that answers. The worker's disk may end with it, as that of a pod.
  private func canHandOver(at now: Duration) -> Bool {
    uploads.current?.isInSharedDirectory == false && now - lastSeen < timing.suspectTimeout && now < stopDeadline
  }

  /// Begins the worker's exit. Before it exits, the worker stops training and, if possible, delivers its last
  /// checkpoint or a finished result.
  package mutating func leave(_ reason: WorkerExit, at now: Duration) -> [WorkerAction] {
    guard !hasExited else { return [] }
    let wasLeaving = exitReason != nil
    exitReason = exitReason ?? reason
    switch task {
    case .idle: return finishTask(at: now)
    case .training(let attempt): return stop(attempt, at: now)
    case .stopping, .handingOver: return []
    case .delivering:
      // Repeated drain requests change nothing. Without the coordinator, the result stays on disk.
      if case .drained = reason { return !wasLeaving && isRegistered ? deliver(at: now) : [] }
      return finishLeaving()
    }
  }

  /// Handles the welcome of a coordinator, which may have been restarted, or may run another study.
  private mutating func join(_ new: Welcome, at now: Duration) -> [WorkerAction] {
    let isOtherStudy = welcome.map { $0.fingerprint != new.fingerprint } ?? false
    let isFirstWelcome = welcome == nil || isOtherStudy
    welcome = new
    isRegistered = true
    helloAttempts = 0
    idleDeadline = now + timing.suspectTimeout
    nextHeartbeat = now + timing.heartbeatInterval
    var actions: [WorkerAction] = profile.crash == nil ? [] : [.clearCrashReport]
    profile.crash = nil
    if isFirstWelcome { actions.append(.log("joined the study \(new.study) at \(new.host):\(new.directory)")) }
    if isOtherStudy {
      switch task {
      case .training(let attempt): return actions + stop(attempt, at: now)
      case .delivering, .handingOver: return actions + finishTask(at: now)
      case .idle, .stopping: break
      }
    }
    epochs.resetRetries()
    actions += sendDueEpochs(at: now)
    uploads.resetRetries()
    pendingRequest?.resetRetries()
    return actions + (task == .idle ? [.send(.heartbeat(status))] : deliver(at: now))
  }

  private mutating func sendHello(at now: Duration) -> [WorkerAction] {
    isRegistered = false
    nextHello = now + timing.retryBackoff.delay(forAttempt: helloAttempts, using: &random)
    helloAttempts += 1
    var hello = profile
    hello.name = hello.name.sanitized()
    hello.host = hello.host.sanitized()
    hello.status = status
    return [.send(.hello(hello))]
  }

  private mutating func stop(_ attempt: TrialAttempt, at now: Duration) -> [WorkerAction] {
    task = .stopping(attempt)
    stopDeadline = now + timing.stopTimeout
    return [.cancel(attempt)]
  }

  private mutating func beginDelivery(
    of message: WorkerMessage, for attempt: TrialAttempt, outputFiles: [FileOffer], at now: Duration
  ) -> [WorkerAction] {
    task = .delivering(message, attempt, outputFiles: outputFiles)
    pendingRequest = nil
    if let first = outputFiles.first { uploads.add(first) }
    deliveryTimer = RetryTimer()
    return isRegistered ? deliver(at: now) : []
  }

  mutating func deliver(at now: Duration) -> [WorkerAction] {
    guard case .delivering(let message, _, let outputFiles) = task else { return [] }
    guard outputFiles.isEmpty else { return sendDueTransfers(at: now) }
    deliveryTimer.didTry(at: now, timing, using: &random)
    return [.send(message)]
  }

  /// Finishes the current task, then exits or requests the next trial.
  private mutating func finishTask(at now: Duration) -> [WorkerAction] {
    uploads = UploadQueue()
    pendingRequest = nil
    if task != .idle {
      task = .idle
      requestNumber += 1
      idleDeadline = now + timing.suspectTimeout
      if now < yieldEnd { exitReason = exitReason ?? .yielded }
    }
    if exitReason != nil { return finishLeaving() }
    return isRegistered ? [.send(.heartbeat(status))] : []
  }

  private mutating func finishLeaving() -> [WorkerAction] {
    guard let exitReason else { return [] }
    hasExited = true
    let reason =
      switch exitReason {
      case .drained: "drained"
      case .yielded: "yielded"
      case .rejected: "rejected"
      case .coordinatorLost: "coordinator lost"
      case .fault(let reason): reason.sanitized()
      }
    return [.send(.bye(Reason(reason))), .exit(exitReason)]
  }
}

/// Actions for the worker process, executed in order.
package enum WorkerAction: Sendable, Equatable {
  case send(WorkerMessage)

  /// The trainer reports back with `didProgress`, `didFinish` or `didFail`.
  case start(Assignment)

  /// Asks the trainer to stop. It still reports back with `didStop`, `didFinish` or `didFail`.
  case cancel(TrialAttempt)

  /// Sends a chunk of a local file, or of the result's payload.
  case sendChunk(ChunkRequest, FileOffer)

  case sendPayloadChunk(ChunkRequest)
  case receivedChunk(FileChunk)
  case downloaded(digest: String)
  case fileNotFound(digest: String)
  case dataInfo(DataInfo)
  case queryResult(QueryResult)
  case sharedFileAdvice(SharedFileAdvice)

  /// The coordinator has the shared file that the trainer has computed, or does not need it.
  case sharedFileDelivered

  /// The coordinator has stored the result.
  case deleteResult(TrialAttempt)

  /// The coordinator has recorded the crash of the previous process.
  case clearCrashReport

  case log(String)
  case exit(WorkerExit)
}

package enum WorkerExit: Sendable, Equatable {
  case drained(reason: String)
  case rejected(reason: String)

  /// Another study needs the machine.
  case yielded

  /// The coordinator was silent for `Timing.coordinatorTimeout`.
  case coordinatorLost

  /// This machine has a problem, such as a full disk.
  case fault(reason: String)

  package static let complete = drained(reason: CoordinatorStateMachine.completionReason)
}
