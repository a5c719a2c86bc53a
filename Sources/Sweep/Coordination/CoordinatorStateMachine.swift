import Foundation

/// The coordinator's protocol logic as a pure state machine, without socket, clock and disk.
///
/// A trial is pending, leased (assigned to a worker), running (confirmed by the worker), then done.
/// - If its worker is lost, the trial is requeued.
/// - If the trial itself fails, crashes its worker or makes no progress, it is retried after a backoff, if possible on
///   another host (see `FailureDomain`). It fails for good after three failures, one of them on a host that finishes
///   other trials, or after nine. If only workers of this machine can connect, three are enough.
/// - A trial is cancelled on request or at a time limit (see `TimeLimits`). Its tokens become invalid.
///
/// If a trial makes no progress, or an idle worker would clearly finish it sooner, the idle worker also runs it, as a
/// backup. The first valid result counts.
///
/// Every message about a trial carries the secret token of its attempt. A token becomes invalid when its worker
/// abandons the attempt, but not if the coordinator only loses contact with the worker or sees no progress.
///
/// Invariants after every step:
/// 1. A trial is held by at most two workers, a worker holds at most one trial, and both agree.
/// 2. Only trials that are leased or running are held, and the tokens of their workers are valid.
/// 3. A worker that holds a trial does not wait for another trial.
/// 4. A trial is done if and only if it has a result, and a finished trial is never requeued.
/// 5. A cancelled trial has no valid token, and stays cancelled.
/// 6. A shared file is claimed by at most one worker, which holds a trial.
/// 7. The epochs of a trial are stored in order, each of them once.
package struct CoordinatorStateMachine: Sendable {
  package enum Input: Sendable {
    case start

    /// A tick of the clock, which is expected several times per second, to check timeouts and to send heartbeats.
    case tick

    /// `keyName` is the name of the key that authenticated the message, empty without authentication.
    case message(WorkerMessage, from: PeerIdentity, keyName: String = "")

    /// The temporary file of an upload contains `offset` bytes from an interrupted upload.
    case uploadOpened(Upload, from: PeerIdentity, offset: Int)

    /// An upload has ended. A damaged file is not stored, and the worker offers it again.
    case uploadFinished(Upload, from: PeerIdentity, isIntact: Bool)

    /// These workers wait for the coordinator, which is preparing their replies or waits for disk space.
    case repliesDelayed([PeerIdentity])

    /// `crash` describes a crash caused by the trial; `nil` if the process was killed or exited by itself.
    case workerExited(PeerIdentity, description: String = "its process exited", crash: String?)

    /// The process that had this name before the coordinator started is known to have ended.
    case previousRunWorkerExited(name: String)

    case accessRevoked(PeerIdentity, reason: String)

    /// The workers with these keys get no trials from now on, save their checkpoints and exit. Replaces earlier keys.
    case exclude(keyNames: Set<String>)

    /// No more trials are assigned, and workers save their checkpoints and exit.
    case drain(reason: String)

    /// No more trials are assigned. Workers exit once the running trials are finished.
    case drainWhenIdle(reason: String)

    case cancel(trial: Int)

    /// Appends trials, which are assigned after all others.
    case add(TrialAddition)

    /// Appends tasks, once all trials are finished; see `isTask`.
    case addTasks([PlannedTrial])

    /// No further tasks follow, and the unfinished ones are cancelled.
    case endTasks
  }

  package struct Configuration: Sendable {
    package var welcome: Welcome
    package var build: String

    /// Computes the `TrialAttempt.token` for workers with this key, with the same result after a restart. The default
    /// suits only simulations; a `Coordinator` sets a function that depends on the study's secret.
    package var token: @Sendable (_ trialNumber: Int, _ attempt: Int, _ keyName: String) -> String = { _, _, _ in "" }

    package var deviceMatching = DeviceMatching()
    package var timeLimits = TimeLimits()
    package var usedTime = UsedTime()
    package var fileSharing: FileSharing?

    /// What is known about the durations of trials before any has run.
    package var durations = DurationEstimator()

    /// Whether workers that are no longer needed exit before the study ends, since they occupy an allocation.
    package var dismissesIdleWorkers = false

    /// Whether workers stay after the last trial, until `endTasks`.
    package var expectsTasks = false

    /// A permutation of the first trial numbers, in which these trials are assigned. Any others follow by number.
    package var order: [Int] = []

    /// See `TrialAddition.upcomingCount`.
    package var upcomingCount = 0

    /// The names of the workers to which the previous coordinator has leased trials, by trial number.
    package var formerOwners: [Int: String] = [:]

    /// Returns the maximum size of a file in bytes. Larger files are not received.
    package var maxFileSize: @Sendable (_ trialNumber: Int, _ kind: FileOffer.Kind) -> Int = { _, _ in .max }

    /// Returns the trials that share their work with one. Only the first of them is assigned until one is done.
    package var peers: @Sendable (_ trialNumber: Int) -> [Int] = { _ in [] }

    /// Returns the number of epochs that a trial can report. Reports of further ones are dropped.
    package var maxEpochCount: @Sendable (_ trialNumber: Int) -> Int = { _ in .max }

    package init(welcome: Welcome, build: String) {
      self.welcome = welcome
      self.build = build
    }
  }

  let configuration: Configuration
  let timing: Timing

  /// The time that workers have to reconnect after a restart before their trials are requeued.
  let reattachmentTimeout: Duration

  package internal(set) var trials: [ScheduledTrial]
  package internal(set) var workers = WorkerTable()
  var uploads: [PeerIdentity: Upload] = [:]

  /// The time at which the latest chunk of an upload has arrived.
  package internal(set) var lastUploadTime: Duration = .zero

  /// The files that hosts share, by key.
  var sharedFiles: [String: SharedFile]

  var excludedKeyNames: Set<String> = []

  /// The numbers of the trials, in the order in which they are assigned.
  var order: [Int]

  /// Whether the workers are kept for tasks.
  package internal(set) var expectsTasks: Bool

  /// The number of the first task; `nil` before the first `addTasks`.
  package internal(set) var firstTaskNumber: Int?

  /// The latest time at which a worker was registered, or tasks were added.
  var lastTaskActivity: Duration = .zero

  /// See `TrialAddition.upcomingCount`.
  private(set) var upcomingCount: Int

  /// The number of finished trials at the start of `order`, which need not be searched.
  var finishedPrefixLength = 0

  /// The reason why workers are told to exit; `nil` unless they are.
  package private(set) var drainReason: String?

  /// Becomes the `drainReason` once no trial is running.
  private(set) var deferredDrainReason: String?

  private var hasAnnouncedCompletion = false

  /// The time at which the first trial was leased, as if no time had passed between coordinators; `nil` until then.
  private(set) var firstLeaseTime: Duration?

  /// The time at which `ScheduledTrial.heldTime` was last updated.
  var lastTimeCheck: Duration = .zero

  /// The end of the latest pause of this process, such as a suspension of the machine.
  private(set) var lastPauseEnd: Duration = .zero

  var nextBackupCheck: Duration = .zero

  /// The warnings about each machine that were passed on.
  var warnings: [FailureDomain: Set<String>] = [:]

  /// The refusals of which the user was warned.
  var refusals: Set<Refusal> = []

  var durations: DurationEstimator

  var now: Duration = .zero
  var seconds: Double { now / .seconds(1) }
  var actions = CoordinatorActions()

  /// Whether workers of other machines can connect, which may still be running when a coordinator starts.
  var acceptsRemoteWorkers: Bool { reattachmentTimeout > .zero }

  /// - Parameter reattachmentTimeout: zero if only workers of this machine can connect.
  package init(
    trials: [StoredTrial], sharedFiles: [SharedFile] = [], configuration: Configuration, timing: Timing,
    reattachmentTimeout: Duration
  ) {
    precondition(trials.indices.allSatisfy { trials[$0].number == $0 }, "trials are numbered 0, 1, 2, ...")
    order = configuration.order + trials.indices.dropFirst(configuration.order.count)
    upcomingCount = configuration.upcomingCount
    expectsTasks = configuration.expectsTasks
    precondition(order.sorted() == Array(trials.indices), "the order contains each trial once")
    self.trials = trials.map { ScheduledTrial(stored: $0) }
    self.sharedFiles = Dictionary(uniqueKeysWithValues: sharedFiles.map { ($0.file.name, $0) })
    self.configuration = configuration
    durations = configuration.durations
    self.timing = timing
    self.reattachmentTimeout = reattachmentTimeout
  }

  /// Whether no work is left, and none is expected.
  package var isComplete: Bool { !expectsTasks && areTrialsFinished }

  /// Whether every trial and task is finished, and no further trials are expected.
  package var areTrialsFinished: Bool {
    // Trials are accessed by index, since iterating would copy each of them.
    upcomingCount == 0 && order[finishedPrefixLength...].allSatisfy { trials[$0].state.isFinal }
  }

  /// - Parameter now: a monotonic time; only differences matter.
  package mutating func step(_ input: Input, at now: Duration) -> CoordinatorActions {
    // Messages may have been queued during a pause, so the silence of the workers is measured from now on.
    if now - self.now >= timing.suspectTimeout { lastPauseEnd = now }
    self.now = now
    workers.now = now
    checkStudyTime()
    switch input {
    case .start: recover()
    case .tick:
      checkTrialTimes()
      checkWorkers()
      checkTrials()
      checkUploads()
      dismissIdleWorkers()
      cancelTasksWithoutWorkers()
    case .message(.hello(let hello), let identity, let keyName): register(hello, from: identity, keyName: keyName)
    case .message(let message, let identity, _): receive(message, from: identity)
    case .uploadOpened(let upload, let identity, let offset): didOpen(upload, from: identity, offset: offset)
    case .uploadFinished(let upload, let identity, let isIntact):
      completeUpload(upload, from: identity, isIntact: isIntact)
    case .repliesDelayed(let identities):
      for identity in identities {
        recordTransfer(from: identity)
        durations.recordWait(of: identity, at: seconds)
      }
    case .workerExited(let identity, let description, let crash):
      guard let worker = workers[identity] else { break }
      recordExit(of: worker, description: description, crash: crash)
      deregister(lost: worker, reason: description)
    case .previousRunWorkerExited(let name): requeueTrials(awaiting: name)
    case .accessRevoked(let identity, let reason):
      guard let worker = workers[identity] else { break }
      send(.reject(Reason(reason)), to: identity)
      deregister(lost: worker, reason: reason)
      workers.recordDeparture(from: worker.domain)
    case .exclude(let keyNames):
      excludedKeyNames = keyNames
      for worker in workers where keyNames.contains(worker.domain.keyName) {
        dismiss(worker.identity)
      }
    case .drain(let reason): drain(reason)
    case .drainWhenIdle(let reason): deferredDrainReason = reason
    case .cancel(let number): cancel(number, because: .request)
    case .add(let addition): add(addition)
    case .addTasks(let tasks): add(tasks: tasks)
    case .endTasks:
      expectsTasks = false
      cancelTasks()
    }
    while finishedPrefixLength < order.count, trials[order[finishedPrefixLength]].state.isFinal {
      finishedPrefixLength += 1
    }
    assignTrials()
    if isComplete, !hasAnnouncedCompletion {
      hasAnnouncedCompletion = true
      emit(.complete)
      drain(Self.completionReason)
    }
    defer { actions = CoordinatorActions() }
    return actions
  }

  private mutating func recover() {
    firstLeaseTime = configuration.usedTime.study.map { now - $0 }
    for (number, time) in configuration.usedTime.trials where trials.indices.contains(number) {
      trials[number].heldTime = time
    }
    for (number, device) in configuration.deviceMatching.usedDevices {
      matchDevice(of: number, to: device)
    }
    for entry in trials {
      switch entry.state {
      case .pending, .failed, .cancelled: break
      case .done:
        // The previous coordinator may have been killed before it published the output files of the accepted result.
        if !entry.stored.outputFiles.isEmpty {
          actions.fileTasks.append(.publish(entry.stored.outputFiles, trial: entry.number))
        }
      // The end of the backoff is not stored.
      case .backoff: trials[entry.number].state = .pending
      case .leased, .running:
        trials[entry.number].state = .leased
        if acceptsRemoteWorkers {
          trials[entry.number].requeueTime = now + reattachmentTimeout
        } else {
          requeue(entry.stored.latestAttempt, reason: "the coordinator was restarted")
        }
      }
    }
  }

  private mutating func add(_ addition: TrialAddition) {
    var addition = addition
    // The next run continues the trials that the time limit has cancelled, and their results may call for other trials.
    if let reason = exceededStudyLimit.map(CancellationCause.studyTimeLimit)?.description,
      trials.contains(where: { $0.stored.failureReason == reason })
    {
      addition.trials = []
    }
    for plan in addition.trials {
      precondition(plan.number == trials.count, "trials are numbered 0, 1, 2, ...")
      var trial = ScheduledTrial(stored: StoredTrial(plan))
      let matches = configuration.deviceMatching.matches(plan.number)
      trial.requiredDevice = matches.compactMap { trials.find($0)?.requiredDevice }.first
      trials.append(trial)
      order.append(plan.number)
    }
    upcomingCount = addition.upcomingCount
    actions.changes.append(.added(addition))
    emit(.added(addition))
    checkStudyTime()
  }

  /// Stops waiting for a worker of the previous coordinator to reconnect.
  private mutating func requeueTrials(awaiting name: String) {
    for number in configuration.formerOwners.filter({ $0.value == name }).keys.sorted() {
      guard trials[number].state == .leased, trials[number].leases.isEmpty else { continue }
      requeue(trials[number].stored.latestAttempt, reason: "\(name) has ended")
    }
  }

  mutating func drain(_ reason: String) {
    drainReason = reason
    // A study that is stopped during its last trial is still complete once that is finished.
    if firstTaskNumber == nil { expectsTasks = false }
    for worker in workers {
      send(.drain(Reason(reason)), to: worker.identity)
    }
  }

  mutating func send(_ message: CoordinatorMessage, to identity: PeerIdentity) {
    actions.messages.append(OutgoingMessage(message, to: identity))
  }

  mutating func emit(_ event: Event) {
    durations.apply(event, at: seconds)
    actions.events.append(event)
  }

  /// Returns the form of an attempt that events use, which includes the ID of its trial.
  func eventAttempt(_ attempt: TrialAttempt) -> Event.Attempt {
    Event.Attempt(trialID: trials[attempt.trialNumber].id, trialNumber: attempt.trialNumber, number: attempt.number)
  }

  /// Whether the attempt was assigned to a worker with the sender's key, and has not ended.
  func hasValidToken(_ attempt: TrialAttempt, from identity: PeerIdentity) -> Bool {
    guard trials.find(attempt.trialNumber)?.stored.openAttempts.contains(attempt.number) == true,
      let domain = workers[identity]?.domain
    else { return false }
    return attempt.token == token(of: attempt.trialNumber, attempt: attempt.number, keyName: domain.keyName)
  }

  /// Leases an attempt to a worker. Only this method adds a lease, and only `remove` removes one.
  @discardableResult mutating func lease(_ attempt: TrialAttempt, to worker: WorkerEntry) -> Lease {
    let lease = Lease(
      attempt: attempt, owner: worker.identity, requestNumber: worker.requestNumber, startTime: now, lastSent: now)
    trials[attempt.trialNumber].leases.append(lease)
    actions.changes.append(.leased(attempt, worker: worker.hello.name))
    firstLeaseTime = firstLeaseTime ?? now
    workers.update(worker.identity) {
      $0.trialNumber = attempt.trialNumber
      $0.isWaiting = false
    }
    return lease
  }

  /// Takes a lease from its worker. The worker may still be training, so the attempt's token stays valid.
  mutating func remove(_ lease: Lease) {
    let number = lease.attempt.trialNumber
    trials[number].leases.removeAll { $0.attempt == lease.attempt }
    let isAccepted = trials[number].stored.acceptedAttempt == lease.attempt.number
    workers.update(lease.owner) { worker in
      worker.trialNumber = nil
      worker.claim = nil
      if !isAccepted { worker.formerAttempts.append(lease.attempt) }
    }
  }
}

/// The actions that result from a step, in order of execution. If one fails, no other one may be executed.
package struct CoordinatorActions: Sendable, Equatable {
  package var changes: [DurableChange] = []
  package var fileTasks: [FileTask] = []
  package var messages: [OutgoingMessage] = []
  package var events: [Event] = []

  package init() {}

  package static func += (left: inout CoordinatorActions, right: CoordinatorActions) {
    left.changes += right.changes
    left.fileTasks += right.fileTasks
    left.messages += right.messages
    left.events += right.events
  }
}

package struct OutgoingMessage: Sendable, Equatable {
  package let message: CoordinatorMessage
  package let recipient: PeerIdentity

  package init(_ message: CoordinatorMessage, to recipient: PeerIdentity) {
    self.message = message
    self.recipient = recipient
  }
}

/// A state change that must survive a crash of the coordinator.
package enum DurableChange: Sendable, Equatable {
  /// An attempt was assigned to a worker, or its worker has reconnected.
  case leased(TrialAttempt, worker: String)

  case requeued(trial: Int)

  case added(TrialAddition)

  /// A search has decided something about the trial; see `StoredTrial.searchState`.
  case decided(searchState: Data, trial: Int)

  /// The epochs follow those that are stored.
  case epochsFinished([ReportedEpoch], trial: Int)

  /// No attempt at the trial can deliver a result any more.
  case cancelled(trial: Int, reason: String)

  case sharedFileStored(SharedFile)

  /// The attempt has ended without a result and is no longer open, so its token is invalid.
  case closed(TrialAttempt)

  /// An attempt has failed. `domains` lists all domains in which the trial has failed so far. `state` is `leased` if
  /// another worker still trains it.
  case failed(TrialAttempt, failures: Int, reason: String, domains: [FailureDomain], state: TrialState)

  case accepted(ResultReport, worker: String)
  case fileStored(TrialAttempt, TrialFile, FileOffer.Kind)

  /// A result differs from the accepted result of its trial. One such result is kept per trial.
  case mismatched(ResultReport, worker: String)
}
